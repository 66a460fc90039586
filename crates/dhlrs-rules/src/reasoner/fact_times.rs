//! The times of facts that have the clause `time`.

use std::collections::BTreeMap;

use dhlrs_bag::{Text, Timestamp, Value};
use dhlrs_expr::{MismatchKind, device_time};

use super::{Changed, Reasoner};
use crate::{Changes, changes::Change};

/// The latest time that a fact has had from its device.
#[derive(Clone, Copy, Debug)]
pub(super) struct DeviceClock {
    time: Timestamp,
    /// The first arrival of `time`.
    arrival: Timestamp,
    /// Whether the fact's last reading had a valid time that did not run backwards.
    is_usable: bool,
}

/// The times of one reading.
struct ReadTime {
    /// `None`: the reading has no valid time.
    device: Option<Timestamp>,
    arrival: Timestamp,
    for_delays: Timestamp,
}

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
            let time = self.read_time(change, fact)?.for_delays;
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

    /// Remembers the time of a changed fact. Returns the index of its field `time`, that field's value, and its time for delays.
    pub(super) fn note_time(
        &mut self,
        change: &Change,
        fact: usize,
    ) -> Option<(usize, Timestamp, Timestamp)> {
        let field = self.rules.types[fact].source()?.time?;
        let key = (change.fact.clone(), change.id.clone());
        let Some(read) = self.read_time(change, fact) else {
            self.clocks.remove(&key);
            return None;
        };
        let last = self.clocks.get_mut(&key);
        let is_usable = read.device.is_some() && read.device >= last.as_ref().map(|last| last.time);
        // After one reading without a usable time, the next one is a better start for a count than an estimate.
        if last.is_none_or(|last| !std::mem::replace(&mut last.is_usable, is_usable)) || is_usable {
            self.agenda.fact_times.insert(read.for_delays);
        }
        if is_usable {
            let clock = DeviceClock {
                time: read.for_delays,
                arrival: read.arrival,
                is_usable,
            };
            let last = self.clocks.entry(key).or_insert(clock);
            if read.device > Some(last.time) {
                *last = clock;
            }
        } else if change
            .values
            .as_ref()?
            .get(field)
            .is_some_and(|value| !value.is_null())
        {
            self.note_type_mismatch(change, (fact, field), MismatchKind::Time);
        }
        Some((field, read.device.unwrap_or(read.arrival), read.for_delays))
    }

    /// `None`: the fact is removed, or has no field `time`.
    fn read_time(&self, change: &Change, fact: usize) -> Option<ReadTime> {
        let declared = &self.rules.types[fact];
        let source = declared.source()?;
        let (field, values) = (source.time?, change.values.as_ref()?);
        let arrival = match values.get(declared.fields.len()) {
            Some(Value::Timestamp(arrival)) => *arrival,
            _ => self.network.now,
        };
        let value = values.get(field);
        let device = value.and_then(|value| device_time(value, source.zone.as_deref(), arrival));
        let for_delays = match self.clocks.get(&(change.fact.clone(), change.id.clone())) {
            // In a backlog, the arrival itself is far ahead of the device's times, and would end every delay.
            Some(last) if device <= Some(last.time) => {
                let ns = arrival.as_ns().saturating_sub(last.arrival.as_ns());
                Timestamp::from_ns(last.time.as_ns().saturating_add(ns.max(0)))
            }
            _ => device.unwrap_or(arrival),
        };
        Some(ReadTime {
            device,
            arrival,
            for_delays,
        })
    }
}
