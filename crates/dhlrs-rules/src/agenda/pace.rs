//! Slows a rule down to its pace, and keeps a new rule from reacting to many old matches.

use std::num::NonZeroU64;

use super::{Agenda, Now, Reacting, SECOND_NS, State};

/// A token bucket: this many reactions at once, and then this many a minute.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pace(i64);

impl Pace {
    const fn interval_ns(self) -> i64 {
        60 * SECOND_NS / self.0
    }

    pub(super) fn charge(self, rule: &mut Reacting, time: i64) {
        rule.paid_at = Some(
            rule.paid_at
                .unwrap_or(time)
                .max(time)
                .saturating_add(self.interval_ns()),
        );
    }
}

impl Agenda {
    pub(crate) fn set_pace(&mut self, pace: Option<NonZeroU64>) {
        self.pace = pace.map(|pace| Pace(i64::try_from(pace.get()).unwrap_or(i64::MAX)));
    }

    /// Returns the time of a rule's next token. `None`: the rule may react at `time`.
    pub(super) fn paced_until(&self, rule: &Reacting, time: i64) -> Option<i64> {
        let pace = self.pace?;
        let until = rule
            .paid_at?
            .saturating_sub(pace.interval_ns() * (pace.0 - 1));
        (until > time).then_some(until)
    }

    /// Returns the rules whose reactions wait for a token, each with the time of that token.
    pub(crate) fn slowed(&self, time: i64) -> impl Iterator<Item = (&str, i64)> {
        let calling = self
            .outbox
            .ready_rules()
            .filter_map(|rule| self.by_name.get(rule));
        let rules = self
            .ready
            .iter()
            .chain(calling)
            .map(|index| &self.rules[*index]);
        rules.filter_map(move |rule| {
            Some((rule.manner.name.as_str(), self.paced_until(rule, time)?))
        })
    }

    /// Lists the matches of the next revision as old.
    pub(crate) fn list_old(&mut self) {
        self.old = self.pace.map(|_| Default::default());
    }

    pub(crate) fn skip_old(&mut self, now: &Now<'_>) {
        let old = self
            .groups
            .iter()
            .filter(|(_, group)| group.state == State::Old);
        for key in Vec::from_iter(old.map(|(key, _)| *key)) {
            self.set_due(now, key, State::Running);
            self.conclude(now, key, State::Fired, None);
        }
    }

    /// Lets the old matches of each rule react, unless they exceed the pace.
    pub(super) fn release_few_old(&mut self, now: &Now<'_>) {
        let (Some(old), Some(Pace(pace))) = (self.old.take(), self.pace) else {
            return;
        };
        for (rule, mut keys) in old {
            keys.retain(|key| {
                self.groups
                    .get(key)
                    .is_some_and(|group| group.state == State::Old)
            });
            if keys.len() as i64 <= pace {
                keys.into_iter().for_each(|key| self.schedule(now, key));
                continue;
            }
            let name = &self.rules[rule].manner.name;
            self.warn(format!(
                "rule {name}: {} matches are older than the rule, so their calls are held in `old`; `dhlrs rules \
                 status` shows how to run or skip them",
                keys.len()
            ));
        }
    }
}
