//! Writes own facts. Each write is evaluated like a revision, so the result does not depend on the pace of the source.

use std::collections::BTreeMap;

use dhlrs_bag::Text;

use super::{Changed, Reasoner, fields};
use crate::{Fields, changes::Change};

impl Reasoner {
    /// Lets a step end between two writes of own facts once it has this many changes, so that it fits one atomic write.
    /// While [`has_own_writes`](Self::has_own_writes) is true, the caller must then step without changes.
    #[doc(hidden)]
    pub const fn limit_steps(&mut self, changes_max: usize) {
        self.step_changes_max = changes_max;
    }

    /// Whether a write of own facts is due.
    #[doc(hidden)]
    #[must_use]
    pub fn has_own_writes(&self) -> bool {
        self.agenda.has_own_writes()
    }

    /// Whether a match that writes own facts has ended since the last call, while its rule was halted or on hold.
    #[doc(hidden)]
    pub fn take_lost_own_writes(&mut self) -> bool {
        std::mem::take(&mut self.agenda.has_lost_own)
    }

    /// Returns each source store to which a write was lost since the last call, with the rule of that write. A write is
    /// lost if its match ends before it runs, and no later write replaces it. A function whose call was lost in a backlog is
    /// listed like a store.
    #[doc(hidden)]
    pub fn take_lost_writes(&mut self) -> BTreeMap<Text, Text> {
        std::mem::take(&mut self.agenda.lost_writes)
    }

    /// Returns the lines that the rules have logged.
    pub(super) fn write_own_facts(&mut self, changed: &mut Changed) -> Vec<Text> {
        let mut logs = Vec::new();
        if self.agenda.writes_own() {
            let (agenda, now) = self.agenda_now(&[]);
            agenda.ring_timers(&now);
            agenda.halt_over_rate_limit(&now);
            self.log_calls();
        }
        while changed.len() + self.agenda.changed_records() < self.step_changes_max {
            let (agenda, now) = self.agenda_now(&[]);
            let Some((chosen, causes)) = agenda.fire_own(&now) else {
                break;
            };
            if let Err(why) = self.check_erasures(&chosen) {
                let rule = self.rules.rules[chosen.rule].name.clone();
                let (agenda, now) = self.agenda_now(&[]);
                agenda.fail_own(&now, chosen.key, &rule, why);
                continue;
            }
            for change in self.written(&chosen, &mut logs) {
                let old = self.own_fields(&change);
                self.apply(std::slice::from_ref(&change));
                let new = self.own_fields(&change);
                changed.entry(change.id).or_insert((old, None)).1 = new;
            }
            self.evaluate(Some(changed), &causes);
            self.agenda
                .limit_effort(&self.rules.rules[chosen.rule].name);
        }
        if !self.has_own_writes() {
            let (agenda, now) = self.agenda_now(&[]);
            agenda.end_revision(&now);
            self.log_calls();
        }
        logs
    }

    fn own_fields(&self, change: &Change) -> Option<Fields> {
        let fact = *self.types.get(&change.fact)?;
        let node = self.planned.types[fact];
        let table = &self.network.tables[self.network.table_of(node) as usize];
        Some(fields(
            &self.rules.types[fact],
            table.values(self.network.fact(node, &change.id)?),
        ))
    }
}
