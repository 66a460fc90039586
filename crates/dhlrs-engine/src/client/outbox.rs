//! Writes to stores of other processes: one request session per target store.
//!
//! A write stays in the outbox until its store has answered, even if its caller no longer waits. It gets its counter when it
//! is first sent. If it fails on the way (no route, a lost link, a store that is still opening), it is sent again with the
//! same counter. So each write is applied at most once, and writes are applied in order. Writes that wait together leave in
//! one request.

mod entry;
mod sending;

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use dhlrs_clock::{RetryDelay, Time};
use dhlrs_path::StoreAddress;
use dhlrs_wire::{Refusal, RefusalKind, Reply, Request, Written};

use entry::{Entry, is_from_the_way, passes_by_itself};

use crate::CallId;
use crate::cluster::port::ANY;
use crate::requests::body::{Asked, OwnWrite};
use crate::requests::slow::SLOW_TIMEOUT_MS;

/// Maximum number of unanswered writes to one store. The store keeps as many answers per session.
pub const OUTBOX_WRITES_MAX: usize = 1_024;
/// Maximum number of stores that have unanswered writes at the same time.
pub const OUTBOX_STORES_MAX: usize = 1_024;
/// Delay in ms before the first retry of a failed write. Each further retry doubles it, up to [`RETRY_MS_MAX`].
pub const RETRY_MS_MIN: u64 = 20;
/// Maximum delay in ms before a retry.
pub const RETRY_MS_MAX: u64 = 2_000;
/// Time in ms, counted from the call, for which a write without a waiting caller is retried. Then the outbox gives up its
/// session.
pub const ORPHAN_MS_MAX: u64 = 600_000;
/// Timeout in ms of one attempt for which no caller waits.
const ATTEMPT_TIMEOUT_MS: u64 = 5_000;

/// A request of the outbox that is in flight. Its answer goes to [`Outbox::answered`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Attempt {
    target: StoreAddress,
    /// Counts the sessions of the outbox. An answer to an earlier session is ignored.
    generation: u64,
    what: What,
    /// Whether a caller waits for the answer.
    pub(crate) has_caller: bool,
}

impl Attempt {
    /// The number of writes in the request.
    pub(crate) const fn writes(&self) -> usize {
        match self.what {
            What::Writes { count, .. } => count,
            What::Open | What::Close => 0,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum What {
    Open,
    /// Writes with consecutive counters, from `first` on.
    Writes {
        first: u64,
        count: usize,
    },
    Close,
}

/// An instruction of the outbox to the engine.
#[derive(Debug)]
pub(crate) enum Effect {
    Send {
        attempt: Attempt,
        target: StoreAddress,
        request: Asked,
        timeout_ms: u64,
    },
    Answer {
        call: CallId,
        result: Result<Reply, Refusal>,
    },
}

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    sessions: BTreeMap<StoreAddress, Session>,
    generations: u64,
    /// Whether writes were accepted since the last [`send_gathered`](Self::send_gathered).
    has_gathered: bool,
}

#[derive(Debug)]
struct Session {
    generation: u64,
    state: State,
    next_counter: u64,
    entries: VecDeque<Entry>,
    /// Monotonic time in ms of the next retry. `None`: no retry is pending.
    retry_at_ms: Option<u64>,
    retry_delay: RetryDelay,
    /// The message of the last refusal that left the session's writes undone, from the store or a process on the way.
    /// `None`: there was none since the store's last answer.
    last_refusal: Option<String>,
    /// Time in ms, counted from the call, after which a write without a caller is given up.
    orphan_ms_max: u64,
    /// Whether several writes may leave in one request. `false` after a process has refused such a request as such.
    sends_bulk: bool,
}

/// Why a write has to be sent again.
#[derive(Debug)]
enum Setback {
    /// It has failed, and only its counter is sent.
    Withdrawn,
    Refused(Refusal),
}

#[derive(Debug, PartialEq, Eq)]
enum State {
    /// Not open, and no request to open it is in flight.
    Closed,
    Opening,
    Open([u8; 16]),
}

impl Outbox {
    /// Accepts a write, which leaves with [`send_gathered`](Self::send_gathered). It gets exactly one [`Effect::Answer`], unless its caller [abandons](Self::abandon) it.
    pub(crate) fn write(
        &mut self,
        now: Time,
        target: &StoreAddress,
        call: CallId,
        write: OwnWrite,
        timeout_ms: u64,
        effects: &mut Vec<Effect>,
    ) {
        let full = !self.sessions.contains_key(target) && self.sessions.len() >= OUTBOX_STORES_MAX;
        if full && !self.forget_an_idle_session() {
            let message =
                format!("writing to {OUTBOX_STORES_MAX} stores already: wait for answers");
            let result = Err(Refusal::new(RefusalKind::Overloaded, message));
            effects.push(Effect::Answer { call, result });
            return;
        }
        let generations = &mut self.generations;
        let session = self
            .sessions
            .entry(target.clone())
            .or_insert_with(|| Session::new(generations));
        if session.entries.len() >= OUTBOX_WRITES_MAX {
            let message =
                format!("{OUTBOX_WRITES_MAX} writes to {target} wait for answers: wait for some");
            let result = Err(Refusal::new(RefusalKind::Overloaded, message));
            effects.push(Effect::Answer { call, result });
            return;
        }
        session.entries.push_back(Entry {
            bytes: dhlrs_codec::encoded_bytes(&write.intent, usize::MAX).unwrap_or(usize::MAX),
            write,
            call: Some(call),
            deadline_ms: now.monotonic_ms.saturating_add(timeout_ms),
            since_ms: now.monotonic_ms,
            attempts: 0,
            under_way: false,
        });
        self.has_gathered = true;
    }

    /// Sends the writes that were accepted since the last call.
    pub(crate) fn send_gathered(&mut self, now: Time, effects: &mut Vec<Effect>) {
        if !std::mem::take(&mut self.has_gathered) {
            return;
        }
        for (target, session) in &mut self.sessions {
            // A session keeps its writes in order, so a new write waits until the pending retry. Without one, the earlier
            // writes of an open session are all in flight.
            let unsent = session
                .entries
                .iter()
                .rev()
                .take_while(|entry| !entry.under_way)
                .count();
            if unsent > 0 && session.retry_at_ms.is_none() {
                session.send_from(session.entries.len() - unsent, now, target, effects);
            }
        }
    }

    /// The caller no longer waits for the answer. The write stays in the outbox.
    pub(crate) fn abandon(&mut self, call: CallId) {
        for entry in self
            .sessions
            .values_mut()
            .flat_map(|session| &mut session.entries)
        {
            if entry.call == Some(call) {
                entry.call = None;
            }
        }
    }

    /// Notes that an attempt leaves over a slow link. Its session then keeps writes without a caller for longer.
    pub(crate) fn set_slow(&mut self, attempt: &Attempt) {
        if let Some(session) = self.sessions.get_mut(&attempt.target) {
            session.orphan_ms_max = SLOW_TIMEOUT_MS;
        }
    }

    /// Takes the answer to an attempt, from the target store or from a process on the way.
    pub(crate) fn answered(
        &mut self,
        now: Time,
        attempt: &Attempt,
        result: Result<Reply, Refusal>,
        effects: &mut Vec<Effect>,
    ) {
        let Some(session) = Self::session_of(&mut self.sessions, attempt) else {
            return;
        };
        match (&attempt.what, result) {
            (What::Open, result) => session.opened(now, &attempt.target, result, effects),
            (What::Close, _) => {}
            (
                &What::Writes {
                    first,
                    count: count @ 2..,
                },
                result,
            ) => match result {
                Err(refusal)
                    if is_from_the_way(refusal.kind())
                        && refusal.kind() != RefusalKind::Unsupported =>
                {
                    self.written(
                        now,
                        attempt,
                        std::iter::repeat_n(Err(refusal), count),
                        effects,
                    );
                }
                // A process of an earlier release cannot decode the request, or a link cannot carry it.
                result => {
                    let may_be_applied =
                        result.err().is_none_or(|refusal| refusal.outcome_unknown());
                    session.take_back(first..first + count as u64, may_be_applied);
                    session.sends_bulk = false;
                    session.send(now, &attempt.target, effects);
                }
            },
            (What::Writes { .. }, result) => self.written(now, attempt, [result], effects),
        }
        self.forget_if_over(&attempt.target);
    }

    /// Takes the outcome of each write of an attempt.
    pub(crate) fn written(
        &mut self,
        now: Time,
        attempt: &Attempt,
        results: impl IntoIterator<Item = Result<Reply, Refusal>>,
        effects: &mut Vec<Effect>,
    ) {
        let (Some(session), &What::Writes { first, .. }) =
            (Self::session_of(&mut self.sessions, attempt), &attempt.what)
        else {
            return;
        };
        // All refusals count before any write is sent again, because a new session keeps only the writes that are known to
        // be undone.
        let mut refusals = Vec::new();
        for (counter, result) in (first..).zip(results) {
            refusals.extend(session.note_outcome(counter, result, effects));
        }
        for setback in refusals {
            if session.generation == attempt.generation {
                session.recover(
                    now,
                    &attempt.target,
                    setback,
                    &mut self.generations,
                    effects,
                );
            }
        }
        self.forget_if_over(&attempt.target);
    }

    /// `None`: the attempt belongs to an earlier session.
    fn session_of<'a>(
        sessions: &'a mut BTreeMap<StoreAddress, Session>,
        attempt: &Attempt,
    ) -> Option<&'a mut Session> {
        let session = sessions.get_mut(&attempt.target);
        session.filter(|session| session.generation == attempt.generation)
    }

    fn forget_if_over(&mut self, target: &StoreAddress) {
        let is_over =
            |session: &Session| session.entries.is_empty() && session.state == State::Closed;
        if self.sessions.get(target).is_some_and(is_over) {
            self.sessions.remove(target);
        }
    }

    /// Retries all failed requests now, because a route has changed.
    pub(crate) fn hurry(&mut self, now: Time, effects: &mut Vec<Effect>) {
        for (target, session) in &mut self.sessions {
            if session.retry_at_ms.take().is_some() {
                session.retry_delay.reset();
                session.send(now, target, effects);
            }
        }
    }

    /// Retries the requests that are due, and answers callers whose timeout has passed.
    pub(crate) fn tick(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let mut gone = Vec::new();
        for (target, session) in &mut self.sessions {
            session.expire(now, target, effects);
            if session.retry_at_ms.is_some_and(|at| at <= now.monotonic_ms) {
                session.retry_at_ms = None;
                session.send(now, target, effects);
            }
            let orphaned = session.entries.front().is_some_and(|entry| {
                entry.call.is_none() && now.monotonic_ms >= entry.since_ms + session.orphan_ms_max
            });
            if orphaned || (session.entries.is_empty() && session.state == State::Closed) {
                gone.push(target.clone());
            }
        }
        for target in gone {
            if let Some(session) = self.sessions.remove(&target) {
                let seconds = session.orphan_ms_max / 1_000;
                let message = format!("{target} has not answered for {seconds} s");
                session.fail_all(&Refusal::new(RefusalKind::Timeout, message), effects);
            }
        }
    }

    /// Monotonic time in ms at which [`tick`](Self::tick) is due. `None`: no tick is due.
    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        if self.has_gathered {
            return Some(0);
        }
        self.sessions
            .values()
            .flat_map(|session| {
                // A write without a caller is given up only at the front of its session. Behind a write with a caller it has
                // no deadline of its own, so a wake-up for it would do nothing.
                let deadlines = session
                    .entries
                    .iter()
                    .enumerate()
                    .filter_map(|(place, entry)| match entry.call {
                        Some(_) => Some(entry.deadline_ms),
                        None => (place == 0).then(|| entry.since_ms + session.orphan_ms_max),
                    });
                session.retry_at_ms.into_iter().chain(deadlines)
            })
            .min()
    }

    /// Closes the sessions without unanswered writes, so that their stores can forget them.
    pub(crate) fn close_idle(&mut self, effects: &mut Vec<Effect>) {
        for (target, session) in &mut self.sessions {
            let State::Open(id) = session.state else {
                continue;
            };
            if !session.entries.is_empty() {
                continue;
            }
            session.state = State::Closed;
            effects.push(Effect::Send {
                attempt: session.attempt(target, What::Close),
                target: target.clone(),
                request: Request::CloseSession { session: id }.into(),
                timeout_ms: ATTEMPT_TIMEOUT_MS,
            });
        }
    }

    fn forget_an_idle_session(&mut self) -> bool {
        let idle = self
            .sessions
            .iter()
            .find(|(_, session)| session.entries.is_empty());
        let Some(target) = idle.map(|(target, _)| target.clone()) else {
            return false;
        };
        self.sessions.remove(&target).is_some()
    }
}

impl Session {
    fn new(generations: &mut u64) -> Self {
        *generations += 1;
        Self {
            generation: *generations,
            state: State::Closed,
            next_counter: 1,
            entries: VecDeque::new(),
            retry_at_ms: None,
            retry_delay: RetryDelay::new(RETRY_MS_MIN, RETRY_MS_MAX),
            last_refusal: None,
            orphan_ms_max: ORPHAN_MS_MAX,
            sends_bulk: true,
        }
    }

    fn attempt(&self, target: &StoreAddress, what: What) -> Attempt {
        Attempt {
            target: target.clone(),
            generation: self.generation,
            what,
            has_caller: self.entries.iter().any(|entry| entry.call.is_some()),
        }
    }

    fn opened(
        &mut self,
        now: Time,
        target: &StoreAddress,
        result: Result<Reply, Refusal>,
        effects: &mut Vec<Effect>,
    ) {
        match result {
            Ok(Reply::Session { session }) => {
                self.state = State::Open(session);
                self.retry_delay.reset();
                self.last_refusal = None;
                self.send(now, target, effects);
            }
            // The members of a cluster announce its name only while they have a leader.
            Err(refusal)
                if passes_by_itself(refusal.kind())
                    || refusal.kind() == RefusalKind::NoRoute && target.node().process() == ANY =>
            {
                self.state = State::Closed;
                self.pause(now, &refusal);
            }
            // No write was sent in this session yet, so the refusal answers all of them.
            Err(refusal) => {
                self.state = State::Closed;
                for entry in self.entries.drain(..) {
                    entry.answer(Err(refusal.clone()), effects);
                }
            }
            Ok(_) => {
                self.state = State::Closed;
                let refusal = Refusal::new(
                    RefusalKind::Unsupported,
                    format!("{target} did not open a session"),
                );
                for entry in self.entries.drain(..) {
                    entry.answer(Err(refusal.clone()), effects);
                }
            }
        }
    }

    /// Takes the outcome of one write. Returns a setback if the write has not used its counter.
    fn note_outcome(
        &mut self,
        counter: u64,
        result: Result<Reply, Refusal>,
        effects: &mut Vec<Effect>,
    ) -> Option<Setback> {
        let place = self
            .entries
            .iter()
            .position(|entry| entry.counter() == counter)?;
        let entry = self.entries.get_mut(place)?;
        let answer = match result {
            Err(refusal) if entry.withdraw_if_undeliverable(&refusal, effects) => {
                return Some(Setback::Withdrawn);
            }
            Err(refusal) if is_from_the_way(refusal.kind()) => {
                entry.take_back(refusal.outcome_unknown());
                return Some(Setback::Refused(refusal));
            }
            Err(refusal) if let RefusalKind::AlreadyApplied { revision } = refusal.kind() => {
                Ok(Reply::Written(Written {
                    revision,
                    skipped: 0,
                    first_skipped: Vec::new(),
                }))
            }
            answer => answer,
        };
        self.retry_delay.reset();
        self.last_refusal = None;
        self.entries.remove(place)?.answer(answer, effects);
        None
    }

    fn recover(
        &mut self,
        now: Time,
        target: &StoreAddress,
        setback: Setback,
        generations: &mut u64,
        effects: &mut Vec<Effect>,
    ) {
        let Setback::Refused(refusal) = setback else {
            return self.send(now, target, effects);
        };
        match refusal.kind() {
            RefusalKind::UnknownSession => {
                self.begin_again(generations, target, effects);
                self.send(now, target, effects);
            }
            RefusalKind::Denied
            | RefusalKind::NoStore
            | RefusalKind::HopLimit
            | RefusalKind::Unsupported => {
                self.renumber(generations);
                for entry in self.entries.drain(..) {
                    entry.answer(Err(refusal.clone()), effects);
                }
            }
            _ => self.pause(now, &refusal),
        }
    }

    /// Notes that the attempt with these counters has ended without their outcomes.
    fn take_back(&mut self, counters: Range<u64>, may_be_applied: bool) {
        let entries = self.entries.iter_mut();
        for entry in entries.filter(|entry| counters.contains(&entry.counter())) {
            entry.take_back(may_be_applied);
        }
    }

    /// Moves to a new session, because the store has forgotten this one. Only writes that were certainly not applied are
    /// sent again. The outcome of the others is unknown, and their callers are told so.
    fn begin_again(
        &mut self,
        generations: &mut u64,
        target: &StoreAddress,
        effects: &mut Vec<Effect>,
    ) {
        self.renumber(generations);
        let mut kept = VecDeque::new();
        for mut entry in self.entries.drain(..) {
            // The refused attempt is no longer counted here. Earlier or later attempts may have applied the write.
            if entry.attempts == 0 {
                entry.write.intent.msg_id.counter = 0;
                entry.under_way = false;
                kept.push_back(entry);
            } else {
                let message = format!("{target} no longer knows the session of this write");
                entry.answer(Err(Refusal::new(RefusalKind::Timeout, message)), effects);
            }
        }
        self.entries = kept;
    }

    fn renumber(&mut self, generations: &mut u64) {
        *generations += 1;
        self.generation = *generations;
        self.state = State::Closed;
        self.next_counter = 1;
        self.retry_at_ms = None;
    }

    fn pause(&mut self, now: Time, refusal: &Refusal) {
        self.last_refusal = Some(refusal.message().to_owned());
        if self.retry_at_ms.is_none() {
            self.retry_at_ms = Some(now.monotonic_ms + self.retry_delay.advance_ms());
        }
    }

    fn expire(&mut self, now: Time, target: &StoreAddress, effects: &mut Vec<Effect>) {
        for entry in &mut self.entries {
            if entry.deadline_ms > now.monotonic_ms {
                continue;
            }
            if let Some(call) = entry.call.take() {
                let waited_ms = entry.deadline_ms - entry.since_ms;
                let mut message = format!("no answer from {target} in {waited_ms} ms");
                if let Some(why) = &self.last_refusal {
                    message.push_str("; the last refusal was: ");
                    message.push_str(why);
                }
                let refusal = Refusal::new(RefusalKind::Timeout, message);
                let result = Err(entry.mark(refusal));
                effects.push(Effect::Answer { call, result });
                if entry.never_left() {
                    // The caller was told that the write was not done, so its edits must not be sent any more. Only its
                    // counter may be.
                    entry.clear();
                }
            }
        }
        self.entries
            .retain(|entry| entry.counter() != 0 || !entry.is_undone());
        // An undone write at the end needs no counter: the next write can use it.
        while self.entries.back().is_some_and(Entry::is_undone) {
            if let Some(entry) = self.entries.pop_back()
                && entry.counter() != 0
            {
                self.next_counter = entry.counter();
            }
        }
    }

    fn fail_all(self, refusal: &Refusal, effects: &mut Vec<Effect>) {
        for entry in self.entries {
            entry.answer(Err(refusal.clone()), effects);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Time {
        Time {
            wall_ms: ms,
            monotonic_ms: ms,
        }
    }

    fn write() -> OwnWrite {
        let write = crate::Write {
            edits: Vec::new(),
            atomic: true,
            incarnation: None,
            reason: None,
            emitted: Vec::new(),
        };
        write
            .into_intent(dhlrs_clock::Stamp::ZERO, Vec::new())
            .into()
    }

    #[test]
    fn an_orphan_behind_a_patient_write_does_not_wake_the_process_without_end() {
        let mut outbox = Outbox::default();
        let target: StoreAddress = "c/main/orders".parse().unwrap();
        let mut effects = Vec::new();
        outbox.write(at(0), &target, CallId(1), write(), 3_600_000, &mut effects);
        outbox.write(at(0), &target, CallId(2), write(), 1_000, &mut effects);
        outbox.send_gathered(at(0), &mut effects);
        let Some(Effect::Send { attempt, .. }) = effects.pop() else {
            panic!("a session is opened first");
        };
        let opened = Ok(Reply::Session { session: [1; 16] });
        outbox.answered(at(10), &attempt, opened, &mut effects);
        outbox.tick(at(1_000), &mut effects);
        let now = at(ORPHAN_MS_MAX + 1);
        outbox.tick(now, &mut effects);
        assert!(outbox.next_wake_ms().unwrap() > now.monotonic_ms);
    }

    /// A timeout used to hide the cause: a full disk looked like a lost network.
    #[test]
    fn who_waits_in_vain_hears_what_the_store_said_last() {
        let mut outbox = Outbox::default();
        let target: StoreAddress = "c/main/orders".parse().unwrap();
        let mut effects = Vec::new();
        outbox.write(at(0), &target, CallId(1), write(), 1_000, &mut effects);
        outbox.send_gathered(at(0), &mut effects);
        let Some(Effect::Send { attempt, .. }) = effects.pop() else {
            panic!("a session is opened first");
        };
        let refusal = Refusal::new(RefusalKind::Unavailable, "the disk is full");
        outbox.answered(at(10), &attempt, Err(refusal), &mut effects);
        effects.clear();
        outbox.tick(at(1_000), &mut effects);
        let answers = effects.iter().filter_map(|effect| match effect {
            Effect::Answer { result, .. } => result.as_ref().err(),
            Effect::Send { .. } => None,
        });
        let told: Vec<&str> = answers.map(Refusal::message).collect();
        assert!(
            matches!(told.as_slice(), [one] if one.contains("the disk is full")),
            "{told:?}"
        );
    }
}
