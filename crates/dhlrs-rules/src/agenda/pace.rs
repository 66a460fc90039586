//! Slows a rule down to its pace, and keeps a new rule from reacting to old matches.

use std::{collections::BTreeSet, num::NonZeroU64};

use dhlrs_bag::{Text, Timestamp};

use super::{Agenda, Now, SECOND_NS, State, Target, outbox::record_key};
use crate::{Key, PACED_CALLS_MAX, RecordState};

const MINUTE_NS: i64 = 60 * SECOND_NS;

/// A token bucket: this many reactions at once, and then this many a minute.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pace(i64);

/// The debt of a rule whose bucket is not full.
#[derive(Clone, Copy, Debug)]
pub(super) struct Debt {
    /// The time in ns at which the bucket is full again.
    pub(super) until: i64,
    /// The time in the rule's [`RecordState::Paced`]. `None`: there is no record.
    pub(super) saved: Option<i64>,
}

impl Pace {
    const fn interval_ns(self) -> i64 {
        MINUTE_NS / self.0
    }
}

impl Agenda {
    pub(crate) fn set_pace(&mut self, pace: Option<NonZeroU64>) {
        self.pace = pace.map(|pace| Pace(i64::try_from(pace.get()).unwrap_or(i64::MAX)));
    }

    /// Counts a reaction towards the rate limit, or takes a token if the reaction is paced.
    pub(super) fn count_reaction(&mut self, now: &Now<'_>, rule: &Text, is_paced: bool) {
        let time = now.view.now.as_ns();
        let Some(pace) = self.pace else {
            if let Some(index) = self.by_name.get(rule)
                && now.reactions_max < u64::MAX
            {
                self.rules[*index].recent.push_back(time);
            }
            return;
        };
        if !is_paced {
            return;
        }
        let debt = self.debts.entry(rule.clone()).or_insert(Debt {
            until: time,
            saved: None,
        });
        debt.until = debt.until.max(time).saturating_add(pace.interval_ns());
        // A record for each reaction would cost a sync each. So a restart forgives less than a second.
        let known = debt.saved.unwrap_or(time).max(time);
        if debt.until.saturating_sub(known) >= SECOND_NS {
            debt.saved = Some(debt.until);
            let until = Timestamp::from_ns(debt.until);
            let place = (rule.clone(), Key::of(rule.as_bytes()));
            self.changes
                .insert(place, Some(RecordState::Paced { until }));
        }
    }

    /// Whether the pace applies to the reaction of a match that has no logged call.
    pub(super) fn is_paced(&mut self, now: &Now<'_>, rule: usize, index: u32, key: Key) -> bool {
        let rule = &mut self.rules[rule];
        if self.pace.is_none() || !matches!(rule.manner.target, Target::Store(_)) {
            return matches!(rule.manner.target, Target::Function(_));
        }
        let causes = self.groups.get(&key).and_then(|own| own.causes.as_ref());
        if causes.is_some_and(|causes| causes.contains(&rule.manner.name)) {
            return true;
        }
        // A change from another node has no causes, so a cycle shows only as repeated writes for the same facts.
        let Some(parts) = rule.parts.as_ref().filter(|_| self.has_remote_sources) else {
            return false;
        };
        let subject = parts.subject(&now.view.tuple(rule.matches.slots(index)));
        let second = now.view.now.as_ns() / SECOND_NS;
        if std::mem::replace(&mut rule.written_in, second) != second {
            rule.written.clear();
        }
        !rule.written.insert(subject)
    }

    /// Forgets the debts that are paid.
    pub(super) fn refill(&mut self, time: i64) {
        self.debts.retain(|rule, debt| {
            // The clock of an earlier process or leader may have been ahead.
            let latest = time.saturating_add(MINUTE_NS);
            debt.until = debt.until.min(latest);
            debt.saved = debt.saved.map(|saved| saved.min(latest));
            if debt.until <= time && debt.saved.is_some() {
                self.changes
                    .insert((rule.clone(), Key::of(rule.as_bytes())), None);
            }
            debt.until > time
        });
    }

    /// Returns the time from which a rule has a token. `None`: its bucket is full.
    pub(super) fn token_time(&self, rule: &str) -> Option<i64> {
        let (pace, debt) = (self.pace?, self.debts.get(rule)?);
        Some(debt.until.saturating_sub(MINUTE_NS - pace.interval_ns()))
    }

    /// Returns the time of a rule's next token. `None`: the rule may react at `time`.
    pub(super) fn paced_until(&self, rule: &str, time: i64) -> Option<i64> {
        self.token_time(rule).filter(|until| *until > time)
    }

    /// Whether a paced rule has so many pending calls that its further matches must wait.
    pub(super) fn is_backlogged(&self, rule: &str) -> bool {
        self.pace.is_some() && self.outbox.counts(rule).pending >= PACED_CALLS_MAX
    }

    /// Returns the rules whose reactions wait for a token, each with the time of that token.
    pub(crate) fn slowed(&self, time: i64) -> impl Iterator<Item = (&str, i64)> {
        let ready = self.ready.iter().map(|index| &self.rules[*index].manner);
        let writing = ready.filter(|manner| !manner.logs_calls());
        let rules = writing.map(|manner| &manner.name);
        let rules = rules.chain(self.outbox.paced_rules());
        rules.filter_map(move |rule| Some((rule.as_str(), self.paced_until(rule, time)?)))
    }

    /// Lists the matches of the next revision as old. `beginners` are the rules that have never reacted.
    pub(crate) fn list_old(&mut self, beginners: BTreeSet<Text>) {
        self.old = (self.pace.is_some() || !beginners.is_empty()).then(Default::default);
        self.beginners = beginners;
    }

    /// Turns the restored delays that have ended without a reaction into old matches.
    pub(crate) fn hold_overdue(&mut self, at: Timestamp) {
        for (key, record) in &mut self.restored {
            if let RecordState::Waiting { from } | RecordState::Timed { from, .. } = record.state
                && from <= at
                && self.outbox.get(record_key(*key, from)).is_none()
                && (self.by_name.get(&record.rule))
                    .is_some_and(|index| self.rules[*index].manner.target != Target::Own)
            {
                record.state = RecordState::Old { at };
                let place = (record.rule.clone(), *key);
                self.changes.insert(place, Some(record.state.clone()));
            }
        }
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

    /// Lets the old matches of each rule react, unless the rule is new or they exceed the pace.
    pub(super) fn release_few_old(&mut self, now: &Now<'_>) {
        let Some(old) = self.old.take() else {
            return;
        };
        for (rule, mut keys) in old {
            keys.retain(|key| {
                self.groups
                    .get(key)
                    .is_some_and(|group| group.state == State::Old)
            });
            let name = &self.rules[rule].manner.name;
            let is_few = self.pace.is_none_or(|Pace(pace)| keys.len() as i64 <= pace);
            if keys.is_empty() || is_few && !self.beginners.contains(name) {
                keys.into_iter().for_each(|key| self.schedule(now, key));
                continue;
            }
            self.warn(format!(
                "rule {name}: {} matches existed before it began to react here, so they are held in `old`; `dhlrs rules \
                 status` shows how to run or skip them",
                keys.len()
            ));
        }
    }
}
