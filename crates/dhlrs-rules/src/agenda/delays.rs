//! The delays of matches. A jump of the clock does not change their length.

use dhlrs_bag::{Timestamp, Value};
use dhlrs_expr::{MismatchKind, Scope, TokenKind, convert, tokens};

use super::{Agenda, Manner, Now, SECOND_NS, State, Wait};
use crate::{FieldKind, Key, RecordState, network::Tuple};

impl Manner {
    pub(super) const fn waits(&self) -> bool {
        self.after_ns > 0 || self.after.is_some()
    }

    /// An unusable delay is a type mismatch, and counts as 0: an early alarm is better than none.
    pub(super) fn delay_ns(&self, tuple: &Tuple<'_>) -> i64 {
        let Some(after) = &self.after else {
            return self.after_ns;
        };
        let value = after.value(tuple);
        duration_ns(&value).unwrap_or_else(|| {
            tuple.type_mismatch(after, &value, MismatchKind::Delay);
            0
        })
    }
}

fn duration_ns(value: &Value) -> Option<i64> {
    if let Some(Value::Float(seconds)) = convert(value.clone(), FieldKind::Float) {
        return (seconds >= 0.0).then(|| (seconds * SECOND_NS as f64).round() as i64);
    }
    match &tokens(value.as_text()?, false).ok()?[..] {
        [word, _end] if let TokenKind::Duration(ns) = word.token => Some(ns),
        _ => None,
    }
}

impl Agenda {
    /// Makes the matches due whose delays have ended.
    pub(crate) fn ring_timers(&mut self, now: &Now<'_>) {
        let time = now.view.now.as_ns();
        while let Some((_, key)) = self.timers.first().copied().filter(|(at, _)| *at <= time) {
            self.timers.pop_first();
            self.set_due(now, key, State::Due);
        }
    }

    /// Lets a match without a timer react at its time `from`, and updates its record.
    pub(super) fn schedule(&mut self, now: &Now<'_>, key: Key) {
        let Some(group) = self.groups.get_mut(&key) else {
            return;
        };
        let manner = &self.rules[group.rule].manner;
        let from = Timestamp::from_ns(group.from);
        if from > now.view.now {
            group.state = State::Waiting;
            group.note(
                &mut self.changes,
                &manner.name,
                key,
                manner.has_records,
                RecordState::Waiting { from },
            );
            self.timers.insert((group.from, key));
            return;
        }
        // The match gets a new record when it reacts.
        if std::mem::take(&mut group.has_record) {
            self.changes.insert((manner.name.clone(), key), None);
        }
        self.set_due(now, key, State::Due);
    }

    /// Moves all timers with the clock. A logged call keeps its time, which is part of its key.
    pub(crate) fn shift(&mut self, now: &Now<'_>, jump_ns: i64) {
        let shift = |time: &mut i64| *time = time.saturating_add(jump_ns);
        for (_, key) in std::mem::take(&mut self.timers) {
            if let Some(group) = self.groups.get_mut(&key) {
                shift(&mut group.from);
                // The times of facts may be arrivals, which jump with the clock.
                group.fact_from = None;
            }
            self.schedule(now, key);
        }
        self.held.values_mut().for_each(shift);
        self.targets
            .values_mut()
            .for_each(|pause| shift(&mut pause.until));
        for rule in &mut self.rules {
            rule.recent.iter_mut().for_each(shift);
        }
        for debt in self.debts.values_mut() {
            shift(&mut debt.until);
            debt.saved.iter_mut().for_each(shift);
        }
        if let Some(Wait::Revision { until, .. }) = &mut self.waits {
            shift(until);
        }
        self.outbox.shift(jump_ns);
    }
}
