//! The times of facts that have the clause `time`.

use std::collections::BTreeMap;

use dhlrs_bag::{Text, Timestamp, Value};

use super::{Changed, Reasoner};
use crate::{Changes, changes::Change, type_mismatch::Problem, value::device_time};

impl Reasoner {
    /// Lets the old facts last until the times of their changes, so that a change which ends a match comes after the
    /// delays that have ended before it. No condition sees this state. Returns the lines that the rules have logged.
    pub(super) fn advance_fact_times(
        &mut self,
        changes: &Changes,
        changed: &mut Changed,
    ) -> Vec<Text> {
        if changes.is_restore || !self.agenda.awaits_fact_times() {
            return Vec::new();
        }
        let lasting = changes.list.iter().filter_map(|change| {
            let fact = *self.types.get(&change.fact)?;
            let (_, time) = self.time_of(change, fact, false)?;
            let node = self.planned.types[fact];
            let slot = self.network.fact(node, &change.id)?;
            let table = &self.network.tables[self.network.table_of(node) as usize];
            let mut values = table.values(slot).to_vec();
            *values.last_mut()? = time.into();
            Some(((node, &change.id), (values, table.stamp(slot))))
        });
        let lasting: BTreeMap<_, _> = lasting.collect();
        if lasting.is_empty() {
            return Vec::new();
        }
        for ((node, id), (values, stamp)) in lasting {
            self.network.set_fact(node, id, Some(values), stamp);
        }
        self.evaluate(Some(changed), &[]);
        // A write that is left to a later step would have lost its match.
        let changes_max = std::mem::replace(&mut self.step_changes_max, usize::MAX);
        let logs = self.write_own_facts(changed);
        self.step_changes_max = changes_max;
        self.agenda.is_history |= changes.is_history;
        logs
    }

    /// Returns the index and the value of a changed fact's field `time`. `None`: the fact is removed, or has no such field.
    pub(super) fn time_of(
        &self,
        change: &Change,
        fact: usize,
        counts_mismatch: bool,
    ) -> Option<(usize, Timestamp)> {
        let declared = &self.rules.types[fact];
        let source = declared.source()?;
        let (field, values) = (source.time?, change.values.as_ref()?);
        let arrival = match values.get(declared.fields.len()) {
            Some(Value::Timestamp(arrival)) => *arrival,
            _ => self.network.now,
        };
        let time = values.get(field).map_or(Some(arrival), |value| {
            device_time(value, source.zone.as_deref(), arrival)
        });
        if time.is_none() && counts_mismatch {
            self.note_misfit(change, (fact, field), Problem::Time);
        }
        Some((field, time.unwrap_or(arrival)))
    }
}
