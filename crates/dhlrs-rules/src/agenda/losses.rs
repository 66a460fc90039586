//! Counts the reactions that did not happen, because their matches ended first.

use std::collections::BTreeSet;

use super::{Agenda, Now, Source, Target, Wait};
use crate::{
    Key,
    network::{Delta, Slot},
    rules::Drops,
};

impl Agenda {
    /// Records the ending matches whose facts match again, and write to the same paths. Call it before they end.
    pub(super) fn note_replaced(&mut self, now: &Now<'_>, source: &Source, delta: &Delta) {
        let rule = &self.rules[source.rule];
        let Drops::Replaceable(labels) = &rule.manner.drops else {
            return;
        };
        // The slots of an earlier rule set belong to other tables.
        if self.is_deliberate || delta.plus.is_empty() || rule.status.matches == 0 {
            return;
        }
        let target = |slots: &[Slot], bytes: &mut Vec<u8>| {
            let tuple = now.view.tuple(slots);
            let labels = labels.iter().map(|label| label.value(&tuple).to_string());
            let labels = Vec::from_iter(labels);
            (source.parts.facts_key(&tuple, bytes), labels)
        };
        let begun = delta.plus.chunks(source.width);
        let begun = BTreeSet::from_iter(begun.map(|slots| target(slots, &mut self.bytes)));
        let cleared = delta.clears.then(|| rule.matches.all()).into_iter();
        let cleared = cleared.flatten().map(|(at, _)| rule.matches.slots(at));
        for slots in cleared.chain(delta.minus.chunks(source.width)) {
            if begun.contains(&target(slots, &mut self.bytes)) {
                let key = source.parts.key(&now.view.tuple(slots), &mut self.bytes);
                self.replaced.insert(key);
            }
        }
    }

    /// Keeps only the write in flight, whose precondition may still fail.
    pub(super) fn forget_replaced(&mut self) {
        let waits = &self.waits;
        self.replaced
            .retain(|key| matches!(waits, Some(Wait::Outcome(running)) if running == key));
    }

    /// Records that due matches of a rule have ended. `key` is `None` for plain matches.
    pub(super) fn note_unwritten(&mut self, rule: usize, count: u64, key: Option<Key>) {
        let manner = &self.rules[rule].manner;
        if let Target::Function(function) = &manner.target
            && count > 0
            && !self.is_deliberate
            && !self.is_restore
            && self.is_backlogged(&manner.name)
        {
            self.lost_writes
                .insert(function.clone(), manner.name.clone());
            return self.note_uncalled_because(rule, "the rule had too many pending calls");
        }
        let is_blocked_own =
            self.rules[rule].manner.target == Target::Own && !self.may_react(&self.rules[rule]);
        let rule = &mut self.rules[rule];
        let is_drop = count > 0
            && rule.manner.has_records
            && self.reacts == Some(true)
            && !self.is_deliberate
            && !self.is_restore;
        self.has_lost_own |= is_drop && is_blocked_own;
        let (Target::Store(store), true) = (&rule.manner.target, is_drop) else {
            return;
        };
        if !matches!(rule.manner.drops, Drops::Harmless)
            && !self.is_history
            && key.is_none_or(|key| !self.replaced.contains(&key))
        {
            self.lost_writes
                .insert(store.clone(), rule.manner.name.clone());
        }
        rule.status.dropped_writes += count;
        if rule.status.dropped_writes == count {
            let line = format!(
                "rule {}: a write to {store} is dropped, because the facts changed before it could run. To avoid \
                 such losses, write to a fact type with a `key` and no `at`, which the rule store holds itself. \
                 `dhlrs rules status` counts further drops",
                rule.manner.name
            );
            self.warn(line);
        }
    }

    /// Records that a match has ended while its call waited for a catch-up.
    pub(super) fn note_uncalled(&mut self, rule: usize) {
        self.note_uncalled_because(rule, "a replica was catching up");
    }

    fn note_uncalled_because(&mut self, rule: usize, why: &str) {
        let rule = &mut self.rules[rule];
        rule.status.missed_calls += 1;
        if rule.status.missed_calls == 1 {
            let line = format!(
                "rule {}: a call was skipped, because its match began and ended while {why}. `dhlrs \
                 rules status` counts further cases",
                rule.manner.name
            );
            self.warn(line);
        }
    }
}
