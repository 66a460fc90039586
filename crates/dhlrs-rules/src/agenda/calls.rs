//! Function calls made by rules. A due match first logs its call. The outcome is later reported to the match, if the
//! match still holds.

use std::collections::BTreeMap;
use std::time::Duration;

use dhlrs_bag::{Text, Timestamp};
use dhlrs_expr::is_unfit;

use super::{
    Agenda, Call, Chosen, Debt, FAILING_NS_MAX, Failure, Group, Now, Spelled, State,
    outbox::record_key,
};
use crate::{Key, Outcome, Record, RecordState, printing::cut, reaction::call_key};

/// The maximum size in bytes of an error message or an argument list, as shown in a record or a warning.
const SHOWN_BYTES_MAX: usize = 1_000;

impl Agenda {
    /// Dequeues a due match whose call has not been logged yet. Pass the call to [`log`](Self::log).
    pub(crate) fn next_unlogged(&mut self, now: &Now<'_>) -> Option<Chosen> {
        // By default, log no calls for a caller without a rate limit. That caller might never request a reaction, so
        // logged calls would accumulate without bound.
        if !self.has_calls || !self.reacts.unwrap_or(now.reactions_max < u64::MAX) {
            return None;
        }
        let rule = self.ready.iter().copied().find(|index| {
            let rule = &self.rules[*index];
            rule.manner.logs_calls()
                && self.may_react(rule)
                && !self.is_backlogged(&rule.manner.name)
        })?;
        let index = self.rules[rule].queue.first()?;
        let key = self.key(now, rule, index)?;
        self.set_due(now, key, State::Running);
        let (group, reacting) = (self.groups.get_mut(&key)?, &self.rules[rule]);
        if !group.has_record {
            // A match can begin several times at the same clock time, and each call needs a distinct key.
            group.from = group.from.max(self.newest_from.saturating_add(1));
            let from = Timestamp::from_ns(group.from);
            let waiting = RecordState::Waiting { from };
            group.note(&mut self.changes, &reacting.manner.name, key, true, waiting);
        }
        self.newest_from = self.newest_from.max(group.from);
        Some(Chosen {
            rule: reacting.manner.order,
            key,
            slots: reacting.matches.slots(index).to_vec(),
            from: Timestamp::from_ns(group.from),
        })
    }

    /// Adds a call to the outbox, and sets its number.
    pub(crate) fn log(&mut self, mut call: Call) {
        call.number = self.outbox.next_number();
        let pending = RecordState::Pending {
            of: call.of,
            from: call.from,
            function: call.function.clone(),
            arguments: call.arguments.clone(),
            subject: call.subject,
            number: call.number,
        };
        let place = (call.rule.clone(), record_key(call.of, call.from));
        self.changes.insert(place, Some(pending));
        self.outbox.add(call);
    }

    pub(crate) fn counts_tries(&self) -> bool {
        self.outbox.counts_tries()
    }

    /// Restores the reaction state of an earlier process. Records are paired with their matches in the next step.
    pub(crate) fn restore(&mut self, records: impl IntoIterator<Item = Record>) {
        let mut calls = Vec::new();
        for record in records {
            if let RecordState::Paced { until } = record.state {
                let (until, saved) = (until.as_ns(), Some(until.as_ns()));
                self.debts.insert(record.rule, Debt { until, saved });
                continue;
            }
            let RecordState::Pending {
                of,
                from,
                function,
                arguments,
                subject,
                number,
            } = record.state
            else {
                self.restored.insert(record.key, record);
                continue;
            };
            self.newest_from = self.newest_from.max(from.as_ns());
            calls.push(Call {
                causes: vec![record.rule.clone()],
                rule: record.rule,
                of,
                from,
                function,
                arguments,
                subject,
                number,
                logs: Vec::new(),
            });
        }
        calls.sort_by_key(|call| (call.number, call.from));
        calls.into_iter().for_each(|call| self.outbox.add(call));
    }

    /// Handles the outcome of a logged call. `key` is the key of the call's record.
    pub(super) fn settle_call(&mut self, now: &Now<'_>, key: Key, outcome: Outcome) {
        let Some(call) = self.outbox.get(key) else {
            return;
        };
        let (rule, function) = (call.rule.clone(), call.function.clone());
        let named = format!("the call {} of {function}", call_key(call.of, call.from));
        let (why, asked_ms) = match outcome {
            Outcome::Answered { answer } => {
                self.note_error(&rule, None);
                self.outbox.answered(&function);
                self.outbox.free_next(key, now.view.now.as_ns());
                return self.end_call(now, key, Some(answer));
            }
            Outcome::Refused { why } => {
                self.outbox.answered(&function);
                return self.give_up(now, key, &named, &why);
            }
            // The worker has gone before it took the call.
            Outcome::Unavailable if self.outbox.options(&function).is_fetched() => {
                return self.outbox.put_back(key, now.view.now.as_ns());
            }
            Outcome::NoAnswer { why } | Outcome::Full { why } => (why, 0),
            Outcome::RetryAfter { why, pause_ms } => (why, pause_ms),
            Outcome::Unreceived { why } => {
                self.outbox.answered(&function);
                (why, 0)
            }
            _ => (Text::new("the function is unavailable"), 0),
        };
        let (why, time) = (cut(&why, SHOWN_BYTES_MAX), now.view.now.as_ns());
        self.note_error(&rule, Some(why.clone()));
        let asked_ns = i64::try_from(asked_ms.saturating_mul(1_000_000)).unwrap_or(i64::MAX);
        let asked_ns = asked_ns.min(FAILING_NS_MAX);
        let tries_left = self.outbox.tries_left(key);
        let how_long = match tries_left {
            Some(0) => return self.give_up(now, key, &named, &why),
            Some(1) => "once".to_owned(),
            Some(left) => format!("up to {left} times"),
            None if self.outbox.age_ms_max(key).is_some() => "until it expires".to_owned(),
            None => "for a day".to_owned(),
        };
        match self.outbox.retry(key, time, why.clone(), asked_ns) {
            None => self.warn(format!(
                "rule {rule}: {named} has failed, and is retried {how_long} (see `pending.{rule}.{key}`): {why}"
            )),
            Some(since) if tries_left.is_none() && time.saturating_sub(since) >= FAILING_NS_MAX => {
                self.give_up(now, key, &named, &why);
            }
            Some(_) => {}
        }
    }

    /// Gives up on a pending call if it has expired, or lacks an object that is too large. Returns whether it gave up.
    pub(super) fn expire_call(&mut self, now: &Now<'_>, key: Key) -> bool {
        if let Some(call) = self.outbox.get(key)
            && let Some((name, _)) = call.arguments.iter().find(|(_, value)| is_unfit(value))
        {
            let named = format!("a call of {}", call.function);
            let why = format!("the object in {name} exceeds 256 KiB as JSON, or has a resolver");
            self.give_up(now, key, &named, &why);
            return true;
        }
        let (Some(call), Some(age_ms_max)) = (self.outbox.get(key), self.outbox.age_ms_max(key))
        else {
            return false;
        };
        // The default expiry is meant for an outage, and must not cut a burst short.
        let token = self.token_time(&call.rule).max(self.outbox.freed_at(key));
        let token = token.filter(|_| self.outbox.options(&call.function).has_default_expiry);
        let since = call.from.as_ns().max(token.unwrap_or(i64::MIN));
        let age_ms = now.view.now.as_ns().saturating_sub(since) / 1_000_000;
        if !u64::try_from(age_ms).is_ok_and(|age_ms| age_ms > age_ms_max) {
            return false;
        }
        let named = format!(
            "the call {} of {}",
            call_key(call.of, call.from),
            call.function
        );
        let cause = self.outbox.last_error(key).map(|why| format!(": {why}"));
        let why = format!(
            "it has expired, because it was not delivered within {:?}{}",
            Duration::from_millis(age_ms_max),
            cause.unwrap_or_default()
        );
        self.give_up(now, key, &named, &why);
        true
    }

    /// Removes a pending call, if there is one. A match that still holds counts as having reacted.
    pub(super) fn end_call(&mut self, now: &Now<'_>, key: Key, answer: Option<Text>) {
        let Some(call) = self.outbox.remove(key) else {
            return;
        };
        if self.match_of(&call).is_some() {
            self.conclude(now, self.heir_of(&call), State::Fired, answer);
        }
        self.changes.insert((call.rule, key), None);
    }

    fn give_up(&mut self, now: &Now<'_>, key: Key, named: &str, why: &str) {
        let Some(call) = self.outbox.remove(key) else {
            return;
        };
        let (rule, why) = (call.rule.clone(), cut(why, SHOWN_BYTES_MAX));
        self.note_error(&rule, Some(why.clone()));
        self.warn(format!(
            "rule {rule}: {named} is given up (no more retries), and recorded in `failed`: {why}"
        ));
        let spelled = Spelled(&call.function, &call.arguments).to_string();
        let mut failure = Failure {
            rule: rule.clone(),
            at: now.view.now,
            why: Text::from(format!("{}: {why}", cut(&spelled, SHOWN_BYTES_MAX))),
        };
        let Some(group) = self.match_of(&call) else {
            return self.keep_failure(key, failure);
        };
        failure.rule = self.rules[group.rule].manner.name.clone();
        let of = self.heir_of(&call);
        self.changes.insert((rule, key), None);
        self.conclude(now, of, State::Failed, Some(failure.why.clone()));
        self.failures.add(of, failure);
    }

    /// Records a failed call whose match has ended.
    pub(super) fn keep_failure(&mut self, key: Key, failure: Failure) {
        let Failure { rule, at, why } = failure.clone();
        let failed = RecordState::Failed { at, why };
        self.changes.insert((rule, key), Some(failed));
        self.failures.add(key, failure);
        self.failures.end(key);
    }

    /// Returns the match that is waiting for this call. A match that ended and began again waits for a different call.
    pub(super) fn match_of(&self, call: &Call) -> Option<&Group> {
        let group = self.groups.get(&self.heir_of(call));
        group.filter(|group| group.state == State::Running && group.from == call.from.as_ns())
    }

    fn note_error(&mut self, rule: &str, why: Option<Text>) {
        if let Some(index) = self.by_name.get(rule) {
            self.rules[*index].status.last_error = why;
        }
    }

    pub(super) fn warn(&mut self, line: String) {
        self.warnings.push(Text::from(line));
    }

    /// Releases the matches that were waiting for a replica to catch up, so that they can react.
    pub(crate) fn caught_up(&mut self, now: &Now<'_>) {
        let time = now.view.now.as_ns();
        for (key, earliest) in std::mem::take(&mut self.held) {
            let group = self.groups.get_mut(&key);
            let Some(group) = group.filter(|group| group.state == State::Waiting) else {
                continue;
            };
            self.timers.remove(&(group.from, key));
            group.from = earliest.max(time);
            self.schedule(now, key);
        }
    }

    /// Returns, for each failing function, the number of calls awaiting a retry and one error message.
    pub(crate) fn failing(&self) -> BTreeMap<Text, (u64, Text)> {
        self.outbox.failing()
    }
}
