//! Counts the reactions that did not happen, because their matches ended first.

use super::{Agenda, Target};

impl Agenda {
    /// Records that due matches of a rule have ended.
    pub(super) fn note_unwritten(&mut self, rule: usize, count: u64) {
        if count > 0 && !self.is_deliberate && self.is_backlogged(&self.rules[rule].manner.name) {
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
