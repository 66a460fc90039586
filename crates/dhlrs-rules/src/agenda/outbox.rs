//! The outbox: function calls that have been recorded ("logged") for delivery. They are kept until they are delivered
//! or abandoned. A call outlives its match and its rule.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use dhlrs_bag::{Text, Timestamp};

use super::{PAUSE_NS_MAX, Pause, SECOND_NS};
use crate::{Fields, FunctionOptions, Key, label::encode_text};

/// Calls to a function are paused after this many different calls have failed in a row.
const FAILURES_BEFORE_REST: u32 = 5;
/// The minimum number of attempts within the lifetime of a call that expires, at one a second or fewer.
const ATTEMPTS_BEFORE_EXPIRY: i64 = 30;
const REST_NS_MAX: i64 = 60 * SECOND_NS;

/// A call, with the argument values captured from its match.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) rule: Text,
    /// The key of the match.
    pub(crate) of: Key,
    /// The timestamp that is part of the call's idempotency key.
    pub(crate) from: Timestamp,
    pub(crate) function: Text,
    pub(crate) arguments: Fields,
    /// Identifies the facts that the call is about.
    pub(crate) subject: Key,
    /// The position of the call among the logged calls of its store. 0: unknown.
    pub(crate) number: u64,
    /// Log lines, emitted only with the first attempt.
    pub(crate) logs: Vec<Text>,
    /// The chain of rules whose reactions caused the call, including the rule that makes the call.
    pub(crate) causes: Vec<Text>,
}

impl Call {
    /// Returns a key that is equal for the calls that must keep their order.
    fn sequence(&self, options: &FunctionOptions) -> Key {
        let Some(topic) = &options.topic else {
            return Key::of(&[&self.subject.as_bytes()[..], self.function.as_bytes()].concat());
        };
        let mut bytes = topic.shape.as_bytes().to_vec();
        for wanted in topic.arguments.iter().flatten() {
            let mut arguments = self.arguments.iter();
            if let Some((_, value)) =
                arguments.find(|(name, _)| Key::of(name.as_bytes()) == *wanted)
            {
                encode_text(&value.to_string(), &mut bytes);
            }
        }
        Key::of(&bytes)
    }
}

/// Pending calls, keyed by their record keys.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    calls: BTreeMap<Key, Entry>,
    /// The calls that are ready, in one queue (lane) per rule and function. No lane is empty.
    lanes: BTreeMap<(Text, Text), BTreeSet<(Turn, Key)>>,
    /// The record keys of all calls, keyed by sequence and number. Only the first call of a sequence may start.
    sequences: BTreeMap<(Key, u64), Key>,
    /// Calls that have failed, sorted by the time of their next attempt.
    retries: BTreeSet<(i64, Key)>,
    /// Functions whose last call has failed.
    troubled: BTreeMap<Text, Trouble>,
    counts: BTreeMap<Text, Counts>,
    functions: BTreeMap<Text, Callee>,
    added: u64,
}

/// The options and the pending calls of one function.
#[derive(Debug, Default)]
struct Callee {
    options: FunctionOptions,
    /// The record keys of the pending calls, keyed by call sequence number.
    pending: BTreeMap<u64, Key>,
    in_flight: usize,
}

/// The pending calls of one rule.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts {
    pub(super) pending: u64,
    pub(super) in_flight: u64,
}

#[derive(Debug)]
struct Entry {
    call: Call,
    turn: Turn,
    /// Identifies the calls among which this call keeps its order.
    sequence: Key,
    /// Whether the call has been started in this process.
    has_started: bool,
    /// The time in ns at which the previous call of the sequence was delivered. `None`: this call has not waited for that.
    freed_at: Option<i64>,
    place: CallStage,
    /// The time of the first failure in this process, and the last error. `None`: no attempt has failed.
    failing: Option<(i64, Text)>,
    /// The most recent backoff, in ns.
    pause_ns: i64,
}

/// The sort key of a call. Calls with fewer failed attempts come first, then older calls.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Turn {
    tries: u32,
    number: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CallStage {
    /// The call waits for an earlier call of its sequence.
    Behind,
    Lane,
    InFlight,
    /// The call waits until this time.
    Retry(i64),
}

#[derive(Debug, Default)]
struct Trouble {
    /// The number of consecutive calls whose first attempt failed.
    failures: u32,
    rest: Pause,
}

/// Derives a record key from a match's key and a timestamp.
pub(super) fn record_key(of: Key, at: Timestamp) -> Key {
    Key::of(&[&of.as_bytes()[..], &at.as_ns().to_le_bytes()].concat())
}

impl Outbox {
    pub(super) fn set_options(&mut self, function: &str, options: FunctionOptions) {
        self.callee(&Text::new(function)).options = options;
    }

    /// Returns how many attempts a call has left after the current one, or `None` if its function has no attempt limit.
    pub(super) fn tries_left(&self, key: Key) -> Option<u32> {
        let entry = self.calls.get(&key)?;
        let tries_max = self
            .functions
            .get(&entry.call.function)?
            .options
            .tries_max?;
        Some((tries_max - 1).saturating_sub(entry.turn.tries))
    }

    /// Returns the age in ms at which the calls of this call's function expire. `None`: they do not.
    pub(super) fn age_ms_max(&self, key: Key) -> Option<u64> {
        self.functions
            .get(&self.get(key)?.function)?
            .options
            .age_ms_max
    }

    pub(super) fn counts_tries(&self) -> bool {
        let mut callees = self.functions.values();
        callees.any(|callee| callee.options.tries_max.is_some() && !callee.pending.is_empty())
    }

    pub(super) fn options(&self, function: &str) -> FunctionOptions {
        let callee = self.functions.get(function);
        callee.map(|callee| callee.options).unwrap_or_default()
    }

    pub(super) fn pending_calls(&self) -> impl Iterator<Item = (&Text, usize)> {
        let all = self.functions.iter();
        let all = all.map(|(function, callee)| (function, callee.pending.len()));
        all.filter(|(_, calls)| *calls > 0)
    }

    pub(super) const fn next_number(&self) -> u64 {
        self.added.saturating_add(1)
    }

    /// Adds a call, unless it is already pending.
    pub(super) fn add(&mut self, call: Call) {
        let key = record_key(call.of, call.from);
        if self.calls.contains_key(&key) {
            return;
        }
        self.added = self.next_number().max(call.number);
        let number = self.added;
        let sequence = call.sequence(&self.options(&call.function));
        let place = match self.head(sequence) {
            Some(_) => CallStage::Behind,
            None => CallStage::Lane,
        };
        self.sequences.insert((sequence, number), key);
        self.callee(&call.function).pending.insert(number, key);
        self.counts.entry(call.rule.clone()).or_default().pending += 1;
        let entry = Entry {
            call,
            turn: Turn { tries: 0, number },
            sequence,
            has_started: false,
            freed_at: None,
            place,
            failing: None,
            pause_ns: 0,
        };
        self.enter(key, entry);
    }

    pub(super) fn get(&self, key: Key) -> Option<&Call> {
        self.calls.get(&key).map(|entry| &entry.call)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.calls.is_empty()
    }

    pub(super) fn counts(&self, rule: &str) -> Counts {
        self.counts.get(rule).copied().unwrap_or_default()
    }

    /// The rules that have pending calls.
    pub(super) fn rules(&self) -> impl Iterator<Item = &Text> {
        self.counts.keys()
    }

    /// Returns, for each failing function, the number of calls awaiting a retry and the newest call's error.
    pub(super) fn failing(&self) -> BTreeMap<Text, (u64, Text)> {
        let mut entries: Vec<&Entry> = self
            .calls
            .values()
            .filter(|entry| entry.failing.is_some())
            .collect();
        entries.sort_by_key(|entry| entry.turn.number);
        let mut found: BTreeMap<Text, (u64, Text)> = BTreeMap::new();
        for entry in entries {
            if let Some((_, why)) = &entry.failing {
                let own = found.entry(entry.call.function.clone()).or_default();
                *own = (own.0 + 1, why.clone());
            }
        }
        found
    }

    /// Returns the next call to make, and the salience of its rule.
    pub(super) fn first(
        &self,
        time: i64,
        has_token: impl Fn(&str) -> bool,
        salience: impl Fn(&str) -> i64,
    ) -> Option<(Key, i64)> {
        let lanes = self.lanes.iter();
        let free = lanes.filter(|((_, function), _)| self.rests_until(function) <= time);
        let firsts = free.filter_map(|((rule, function), lane)| {
            let callee = self.functions.get(function)?;
            // A retry needs no token.
            let tries = u32::from(!callee.options.is_fetched() && !has_token(rule));
            let (turn, key) = if callee.options.is_ordered {
                let oldest = *callee.pending.values().next()?;
                lane.get(&(self.calls.get(&oldest)?.turn, oldest))?
            } else {
                lane.range((Turn { tries, number: 0 }, Key::default())..)
                    .next()?
            };
            let may_start = callee.in_flight < callee.options.calls_max() && turn.tries >= tries;
            may_start.then(|| (turn.tries, Reverse(salience(rule)), turn.number, *key))
        });
        let (_, Reverse(salience), _, key) = firsts.min()?;
        Some((key, salience))
    }

    /// The rules with a call that needs a token, and is neither in flight nor in its backoff.
    pub(super) fn paced_rules(&self) -> impl Iterator<Item = &Text> {
        let lanes = self.lanes.keys();
        let paced = lanes.filter(|(_, function)| !self.options(function).is_fetched());
        paced.map(|(rule, _)| rule)
    }

    /// Moves all backoffs with the clock.
    pub(super) fn shift(&mut self, jump_ns: i64) {
        self.retries.clear();
        for (key, entry) in &mut self.calls {
            if let CallStage::Retry(at) = &mut entry.place {
                *at = at.saturating_add(jump_ns);
                self.retries.insert((*at, *key));
            }
            if let Some((since, _)) = &mut entry.failing {
                *since = since.saturating_add(jump_ns);
            }
        }
        for Trouble { rest, .. } in self.troubled.values_mut() {
            rest.until = rest.until.saturating_add(jump_ns);
        }
    }

    /// Requeues the calls whose backoff has expired.
    pub(super) fn ring(&mut self, time: i64) {
        while let Some((_, key)) = self.retries.first().copied().filter(|(at, _)| *at <= time) {
            self.retries.pop_first();
            self.move_to(key, CallStage::Lane);
        }
    }

    /// Marks a call as in flight. Returns the call, and whether this is its first attempt.
    pub(super) fn start(&mut self, key: Key) -> Option<(Call, bool)> {
        let mut entry = self.leave(key)?;
        let started = (entry.call.clone(), !entry.has_started);
        entry.has_started = true;
        entry.call.logs.clear();
        entry.place = CallStage::InFlight;
        self.enter(key, entry);
        Some(started)
    }

    /// Records the delivery of a call in the next call of its sequence.
    pub(super) fn free_next(&mut self, key: Key, time: i64) -> Option<()> {
        let sequence = self.calls.get(&key)?.sequence;
        let next = self.calls_of(sequence).nth(1)?;
        self.calls.get_mut(&next)?.freed_at = Some(time);
        Some(())
    }

    pub(super) fn last_error(&self, key: Key) -> Option<&Text> {
        Some(&self.calls.get(&key)?.failing.as_ref()?.1)
    }

    pub(super) fn freed_at(&self, key: Key) -> Option<i64> {
        self.calls.get(&key)?.freed_at
    }

    /// Requeues a call after a short pause, without counting an attempt.
    pub(super) fn put_back(&mut self, key: Key, time: i64) {
        self.move_to(key, CallStage::Retry(time.saturating_add(SECOND_NS)));
    }

    /// Records that a function has responded, so that calls to it are not paused.
    pub(super) fn answered(&mut self, function: &str) {
        self.troubled.remove(function);
    }

    /// Schedules a retry after at least `asked_ns`. Returns the time of the call's first failure, or `None` if the call
    /// has not failed before.
    pub(super) fn retry(&mut self, key: Key, time: i64, why: Text, asked_ns: i64) -> Option<i64> {
        // A call that expires is attempted until shortly before that.
        let pause_ns_max = self.age_ms_max(key).map_or(PAUSE_NS_MAX, |age_ms| {
            let age_ns = i64::try_from(age_ms.saturating_mul(1_000_000)).unwrap_or(i64::MAX);
            (age_ns / ATTEMPTS_BEFORE_EXPIRY).clamp(SECOND_NS, PAUSE_NS_MAX)
        });
        let mut entry = self.leave(key)?;
        let since = entry.failing.take().map(|(since, _)| since);
        let is_fetched = self.options(&entry.call.function).is_fetched();
        // Only first attempts count. Otherwise a few calls that always fail would keep pausing their function. Workers
        // set their own rate.
        if since.is_none() && !is_fetched {
            let trouble = self.troubled.entry(entry.call.function.clone());
            let trouble = trouble.or_default();
            trouble.failures = trouble.failures.saturating_add(1);
            // Calls that were in flight together cause only one pause.
            if trouble.failures >= FAILURES_BEFORE_REST && trouble.rest.until <= time {
                trouble.rest.double(time, REST_NS_MAX.min(pause_ns_max));
                trouble.rest.until = trouble.rest.until.max(time.saturating_add(asked_ns));
            }
        }
        entry.failing = Some((since.unwrap_or(time), why));
        entry.turn.tries = entry.turn.tries.saturating_add(1);
        entry.pause_ns = (2 * entry.pause_ns).clamp(SECOND_NS, pause_ns_max);
        entry.place = CallStage::Retry(time.saturating_add(entry.pause_ns.max(asked_ns)));
        // Only backoffs count as failing time, not the wait for a worker.
        let backoffs_ns = i64::from(entry.turn.tries).saturating_mul(PAUSE_NS_MAX);
        let earliest = if is_fetched {
            time.saturating_sub(backoffs_ns)
        } else {
            i64::MIN
        };
        self.enter(key, entry);
        since.map(|since| since.max(earliest))
    }

    pub(super) fn remove(&mut self, key: Key) -> Option<Call> {
        let Entry {
            call,
            failing,
            turn,
            sequence,
            place,
            ..
        } = self.leave(key)?;
        self.sequences.remove(&(sequence, turn.number));
        if let Some(next) = self.head(sequence).filter(|_| place != CallStage::Behind) {
            self.move_to(next, CallStage::Lane);
        }
        self.callee(&call.function).pending.remove(&turn.number);
        // End a function's pause when its last failed call is removed. The status lists only failed calls, so a
        // remaining pause would be invisible.
        let fails = |other: &Entry| other.failing.is_some() && other.call.function == call.function;
        if failing.is_some()
            && self.troubled.contains_key(&call.function)
            && !self.calls.values().any(fails)
        {
            self.troubled.remove(&call.function);
        }
        if let Some(counts) = self.counts.get_mut(&call.rule) {
            counts.pending -= 1;
            if counts.pending == 0 {
                self.counts.remove(&call.rule);
            }
        }
        Some(call)
    }

    /// The next time after `time` at which the backoff of a call or a function expires.
    pub(super) fn next_wake(&self, time: i64) -> Option<i64> {
        let rests = self.lanes.keys();
        let rests = rests.map(|(_, function)| self.rests_until(function));
        let retry = self.retries.first().map(|(at, _)| *at);
        rests.filter(|until| *until > time).chain(retry).min()
    }

    /// Returns the calls of a sequence, the oldest first.
    fn calls_of(&self, sequence: Key) -> impl Iterator<Item = Key> {
        let calls = self.sequences.range((sequence, 0)..=(sequence, u64::MAX));
        calls.map(|(_, key)| *key)
    }

    fn head(&self, sequence: Key) -> Option<Key> {
        self.calls_of(sequence).next()
    }

    fn move_to(&mut self, key: Key, place: CallStage) {
        if let Some(entry) = self.leave(key) {
            self.enter(key, Entry { place, ..entry });
        }
    }

    fn callee(&mut self, function: &Text) -> &mut Callee {
        self.functions.entry(function.clone()).or_default()
    }

    fn rests_until(&self, function: &str) -> i64 {
        let trouble = self.troubled.get(function);
        trouble.map_or(i64::MIN, |trouble| trouble.rest.until)
    }

    // Inserts an entry into the queue that corresponds to its state.
    fn enter(&mut self, key: Key, entry: Entry) {
        let Call { rule, function, .. } = &entry.call;
        match entry.place {
            CallStage::Behind => {}
            CallStage::Lane => {
                let lane = self.lanes.entry((rule.clone(), function.clone()));
                lane.or_default().insert((entry.turn, key));
            }
            CallStage::InFlight => {
                self.counts.entry(rule.clone()).or_default().in_flight += 1;
                self.callee(function).in_flight += 1;
            }
            CallStage::Retry(at) => _ = self.retries.insert((at, key)),
        }
        self.calls.insert(key, entry);
    }

    // Removes an entry from its queue. The call still counts as pending.
    fn leave(&mut self, key: Key) -> Option<Entry> {
        let entry = self.calls.remove(&key)?;
        let Call { rule, function, .. } = &entry.call;
        match entry.place {
            CallStage::Behind => {}
            CallStage::Lane => {
                let name = (rule.clone(), function.clone());
                if let Some(lane) = self.lanes.get_mut(&name) {
                    lane.remove(&(entry.turn, key));
                    if lane.is_empty() {
                        self.lanes.remove(&name);
                    }
                }
            }
            CallStage::InFlight => {
                self.counts.entry(rule.clone()).or_default().in_flight -= 1;
                self.callee(function).in_flight -= 1;
            }
            CallStage::Retry(at) => _ = self.retries.remove(&(at, key)),
        }
        Some(entry)
    }
}

/// Displays a call in rule syntax, such as `sms(to: "nurse")`.
pub(crate) struct Spelled<'a>(pub(crate) &'a str, pub(crate) &'a Fields);

impl fmt::Display for Spelled<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let arguments = self.1.iter();
        let arguments =
            arguments.map(|(name, value)| format!("{name}: {}", crate::argument_to_json(value)));
        write!(
            f,
            "{}({})",
            self.0,
            arguments.collect::<Vec<_>>().join(", ")
        )
    }
}
