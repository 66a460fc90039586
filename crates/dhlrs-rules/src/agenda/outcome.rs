//! Handles the outcomes of reactions.

use std::collections::BTreeSet;

use dhlrs_bag::{Text, Timestamp, VALUE_BYTES_MAX};

use super::{
    Agenda, FAILING_NS_MAX, Now, PAUSE_NS_MAX, SECOND_NS, State, Target, Wait, outbox::record_key,
};
use crate::{
    Key, Outcome, RecordState,
    reaction::{call_key, call_time},
};

/// The maximum time in ns that the next reaction waits for the rules to evaluate the previous write.
const SEEN_NS_MAX: i64 = 5 * SECOND_NS;

impl Agenda {
    /// Handles the outcome of a reaction. For a write, the caller passes the last evaluated revision, and for a call,
    /// the call's key. If the match has ended and the reaction is not a logged call, only the target's backoff is
    /// updated.
    pub(crate) fn settle(
        &mut self,
        now: &Now<'_>,
        key: Key,
        rule: &str,
        outcome: Outcome,
        (seen, call): (Option<u64>, Option<&Text>),
    ) {
        if matches!(&self.waits, Some(Wait::Outcome(waiting)) if *waiting == key) {
            self.waits = None;
        }
        if call.is_some() {
            self.calls = self.calls.saturating_sub(1);
        }
        let logged = call.and_then(|call| Some(record_key(key, call_time(call)?)));
        if let Some(logged) = logged.filter(|logged| self.outbox.get(*logged).is_some()) {
            return self.settle_call(now, logged, outcome);
        }
        let Some(index) = self.by_name.get(rule).copied() else {
            return;
        };
        // The record of the call was removed while the call was in flight.
        if call.is_some() && self.rules[index].manner.has_records {
            return;
        }
        let time = now.view.now.as_ns();
        let target = self.rules[index].manner.target.clone();
        let answers = matches!(
            outcome,
            Outcome::Written { .. } | Outcome::Changed | Outcome::Answered { .. }
        );
        self.rules[index].refused_at = matches!(outcome, Outcome::Full { .. }).then_some(time);
        if answers {
            self.targets.remove(&target);
            self.rules[index].status.last_error = None;
        }
        if let Outcome::NoAnswer { why }
        | Outcome::RetryAfter { why, .. }
        | Outcome::Unreceived { why }
        | Outcome::Full { why }
        | Outcome::Refused { why } = &outcome
        {
            self.rules[index].status.last_error = Some(why.clone());
        }
        let wait = |revision| match &target {
            Target::Store(store) => Some(Wait::Revision {
                store: store.clone(),
                revision,
                until: time.saturating_add(SEEN_NS_MAX),
            }),
            _ => None,
        };
        // The match may have ended and begun again, in which case its new call has a different key.
        let from = self.groups.get(&key).map(|group| group.from);
        let own = from.map(|from| call_key(key, Timestamp::from_ns(from)));
        if call.is_some_and(|call| own.as_ref() != Some(call)) {
            if !answers && !matches!(outcome, Outcome::Refused { .. }) {
                self.pause(target, time);
            }
            return;
        }
        match outcome {
            Outcome::Written { revision } => {
                if seen.is_none_or(|seen| seen < revision) {
                    self.waits = wait(revision);
                }
                self.conclude(now, key, State::Fired, None);
            }
            Outcome::Changed => {
                if !self
                    .groups
                    .get(&key)
                    .is_some_and(|group| group.state == State::Running)
                {
                    self.note_unwritten(index, 1, Some(key));
                }
                self.waits = wait(seen.unwrap_or(0).saturating_add(1));
                self.try_again(now, key, None);
            }
            Outcome::Answered { answer } => self.conclude(now, key, State::Fired, Some(answer)),
            // The store is not paused as a whole, because the removals of other rules may make room.
            Outcome::Full { .. } => {
                // A refused write does not count towards the rate limit.
                self.rules[index].recent.pop_back();
                self.try_again(now, key, None);
            }
            Outcome::NoAnswer { why }
            | Outcome::RetryAfter { why, .. }
            | Outcome::Unreceived { why } => {
                self.pause(target, time);
                self.try_again(now, key, Some(why));
            }
            Outcome::Refused { why } => self.refused(now, key, rule, why),
            // The store is unavailable.
            _ => {
                self.pause(target, time);
                self.try_again(now, key, None);
            }
        }
    }

    pub(crate) fn waiting_for_room(&self) -> impl Iterator<Item = &str> {
        let is_writing = matches!(self.waits, Some(Wait::Outcome(_)));
        let refused = self.rules.iter().filter(|rule| rule.refused_at.is_some());
        let waiting = refused.filter(move |rule| is_writing || rule.status.due > 0);
        waiting.map(|rule| rule.manner.name.as_str())
    }

    fn pause(&mut self, target: Target, time: i64) {
        let pause = self.targets.entry(target).or_default();
        pause.double(time, PAUSE_NS_MAX);
    }

    /// Marks the match that [`fire_own`](Self::fire_own) has returned as failed instead.
    pub(crate) fn fail_own(&mut self, now: &Now<'_>, key: Key, rule: &str, why: Text) {
        self.set_due(now, key, State::Running);
        self.refused(now, key, rule, why);
    }

    fn refused(&mut self, now: &Now<'_>, key: Key, rule: &str, why: Text) {
        self.warn(format!(
            "rule {rule}: a reaction has failed and is given up: {why}"
        ));
        self.conclude(now, key, State::Failed, Some(why));
    }

    fn try_again(&mut self, now: &Now<'_>, key: Key, why: Option<Text>) {
        let time = now.view.now.as_ns();
        let Some(group) = self
            .groups
            .get_mut(&key)
            .filter(|group| group.state == State::Running)
        else {
            return;
        };
        if let Some(why) = why {
            // Lower this match's priority, so that another match makes the next call.
            group.tries += 1;
            let since = *group.failing_since.get_or_insert(time);
            if time.saturating_sub(since) >= FAILING_NS_MAX {
                return self.conclude(now, key, State::Failed, Some(why));
            }
        }
        self.set_due(now, key, State::Due);
    }

    pub(super) fn conclude(&mut self, now: &Now<'_>, key: Key, state: State, text: Option<Text>) {
        let Some(group) = self
            .groups
            .get_mut(&key)
            .filter(|group| group.state == State::Running)
        else {
            return;
        };
        let rule = &mut self.rules[group.rule];
        let (name, at) = (rule.manner.name.clone(), now.view.now);
        let record = match state {
            State::Failed => {
                rule.status.failed += 1;
                let why = text.unwrap_or_default();
                RecordState::Failed { at, why }
            }
            _ => {
                // Keep the answer only if the rule derives conclusions from it.
                let mut answer = text.filter(|_| rule.manner.keeps_answer);
                // Limit the answer's size. A store would refuse a record with an oversized answer, and the call would
                // then be made again.
                if let Some(long) = answer.as_mut().filter(|own| own.len() > VALUE_BYTES_MAX) {
                    *long = Text::new(&long[..long.floor_char_boundary(VALUE_BYTES_MAX)]);
                    let line = format!(
                        "rule {name}: the answer to a call was truncated at {VALUE_BYTES_MAX} bytes"
                    );
                    self.warnings.push(line.into());
                }
                group.answer.clone_from(&answer);
                if answer.is_some() {
                    self.answers.push((name.clone(), key, answer.clone()));
                }
                RecordState::Fired { at, answer }
            }
        };
        group.note(
            &mut self.changes,
            &name,
            key,
            rule.manner.has_records,
            record,
        );
        self.set_due(now, key, state);
    }

    /// Records that the rules have evaluated a revision of a store.
    pub(crate) fn seen(&mut self, store: &str, revision: u64) {
        let is_seen = |wait: &Wait| match wait {
            Wait::Revision {
                store: waiting,
                revision: wanted,
                ..
            } => *waiting == *store && *wanted <= revision,
            Wait::Outcome(_) => false,
        };
        if self.waits.as_ref().is_some_and(is_seen) {
            self.waits = None;
        }
    }

    /// Resets a match that has reacted or failed, so that it reacts again. If `key` identifies a pending call, drops
    /// that call.
    pub(crate) fn forget(&mut self, now: &Now<'_>, key: Key) {
        self.end_call(now, key, None);
        self.unknown.remove(&key);
        if let Some(failure) = self.failures.remove(key) {
            self.changes.insert((failure.rule, key), None);
        }
        let Some(group) = self.groups.get_mut(&key) else {
            return;
        };
        let is_over = matches!(group.state, State::Fired | State::Failed | State::Old);
        if !is_over || !group.has_record {
            return;
        }
        let rule = &mut self.rules[group.rule];
        if group.state == State::Failed {
            rule.status.failed = rule.status.failed.saturating_sub(1);
        }
        if group.state == State::Old {
            rule.exempt += 1;
            // The delay of the match still applies.
            group.from = group.from.max(now.view.now.as_ns());
            return self.schedule(now, key);
        }
        // The new call must get a different idempotency key.
        group.from = now.view.now.as_ns().max(group.from.saturating_add(1));
        (group.has_record, group.tries, group.failing_since) = (false, 0, None);
        (group.answer, group.is_cut) = (None, false);
        let name = rule.manner.name.clone();
        self.changes.insert((name.clone(), key), None);
        if rule.manner.keeps_answer {
            self.answers.push((name, key, None));
        }
        self.set_due(now, key, State::Due);
    }

    /// Resumes a rule that the rate limit has halted. Matches that are already due do not count towards the rate limit.
    pub(crate) fn resume(&mut self, rule: &str) {
        if let Some(index) = self.by_name.get(rule) {
            let rule = &mut self.rules[*index];
            rule.status.halted = None;
            rule.exempt = rule.status.due + self.outbox.counts(&rule.manner.name).pending;
            rule.recent.clear();
        }
    }

    /// Marks all matches that may still react as having reacted.
    pub(crate) fn skip_all(&mut self, now: &Now<'_>) {
        for rule in 0..self.rules.len() {
            let all: Vec<u32> = self.rules[rule]
                .matches
                .all()
                .map(|(index, _)| index)
                .collect();
            all.into_iter()
                .for_each(|index| _ = self.key(now, rule, index));
        }
        // If reactions are on, the running calls belong to the matches being skipped. Otherwise they are earlier calls,
        // and are kept.
        let called = self.groups.iter().filter(|_| self.reacts != Some(false));
        let called = called.filter(|(_, group)| group.state == State::Running);
        let called = called.map(|(key, group)| record_key(*key, Timestamp::from_ns(group.from)));
        for key in called.collect::<BTreeSet<Key>>() {
            self.end_call(now, key, None);
        }
        let open = self.groups.iter().filter(|(_, group)| {
            matches!(group.state, State::Waiting | State::Due | State::Old)
                && !self.rules[group.rule].manner.is_never_skipped
        });
        let open: BTreeSet<Key> = open.map(|(key, _)| *key).collect();
        for key in open {
            if let Some(group) = self.groups.get(&key) {
                self.timers.remove(&(group.from, key));
            }
            self.set_due(now, key, State::Running);
            self.conclude(now, key, State::Fired, None);
        }
    }

    /// Returns the rules that caused the match, followed by the rule that reacts to it.
    pub(crate) fn causes(&self, key: Key, rule: &Text) -> Vec<Text> {
        let known = self
            .groups
            .get(&key)
            .and_then(|group| group.causes.as_deref());
        let known = known.into_iter().flatten().filter(|cause| *cause != rule);
        known.chain([rule]).cloned().collect()
    }

    pub(crate) fn fail(&mut self, now: &Now<'_>, key: Key, rule: &str, why: Text) {
        self.waits = None;
        self.refused(now, key, rule, why);
    }

    /// Records that a reaction in a reasoner without a store has been executed.
    pub(crate) fn fire(&mut self, now: &Now<'_>, key: Key) {
        self.waits = None;
        self.conclude(now, key, State::Fired, None);
    }
}
