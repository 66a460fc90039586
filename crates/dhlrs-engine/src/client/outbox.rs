//! Writes to stores of other processes: one request session per target store.
//!
//! A write stays in the outbox until its store has answered, even if its caller no longer waits. The write gets its
//! counter when it is first sent. If it fails in transit (no route, a lost link, a store that is still opening), it is
//! sent again with the same counter. So each write is applied at most once, and writes are applied in order. Writes
//! that wait together are sent in one request.

mod entry;
mod sending;
mod session;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use dhlrs_clock::{RetryDelay, Time};
use dhlrs_path::StoreAddress;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{Answer, Intent, Refusal, RefusalKind, Reply, Request};

use entry::{Entry, leaves_counter_unused};

use crate::port::CallId;
use crate::requests::origin::{Attempt, AttemptKind, Origin};

/// Maximum number of unanswered writes to one store. The store keeps as many answers per session.
pub const OUTBOX_WRITES_MAX: usize = 1_024;
/// Maximum number of stores that have unanswered writes at the same time.
pub const OUTBOX_STORES_MAX: usize = 1_024;
/// Delay in ms before the first retry of a failed write. Each further retry doubles the delay, up to [`RETRY_MS_MAX`].
pub const RETRY_MS_MIN: u64 = 20;
/// Maximum delay in ms before a retry.
pub const RETRY_MS_MAX: u64 = 2_000;
/// A write whose caller no longer waits is retried until this many ms after the call. Then the outbox abandons the
/// write's session.
pub const ORPHAN_MS_MAX: u64 = 600_000;
/// Replaces [`ORPHAN_MS_MAX`] if the first hop is a radio, which is often out of range.
const SLOW_ORPHAN_MS_MAX: u64 = 3_600_000;
/// Timeout in ms of one attempt for which no caller waits.
const ATTEMPT_TIMEOUT_MS: u64 = 5_000;

/// A write by this process.
#[derive(Clone, Debug)]
pub(crate) struct OwnWrite {
    pub(crate) intent: Intent,

    /// The caller for whom this process writes. Only the members of this process's cluster receive the principal.
    pub(crate) principal: Option<Arc<Principal>>,
}

impl From<OwnWrite> for Request {
    fn from(write: OwnWrite) -> Self {
        Self::write(write.intent)
    }
}

/// An instruction from the outbox to the engine.
#[derive(Debug)]
pub(crate) enum Effect {
    Send {
        attempt: Attempt,
        request: Request,
        principal: Option<Arc<Principal>>,
        timeout_ms: u64,
    },
    Answer {
        caller: Origin,
        result: Answer,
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
    /// The last refusal that left the session's writes unapplied. It may come from the store or a relay.
    /// `None`: no such refusal since the store's last answer.
    last_refusal: Option<Refusal>,
    /// Time in ms, counted from the call, after which a write without a caller is abandoned.
    orphan_ms_max: u64,
    /// Whether several writes may share one request. `false` once a batched request has failed as a whole.
    sends_bulk: bool,
}

/// Why a write has to be sent again.
#[derive(Debug)]
enum Setback {
    /// The write has failed, and is resent without content to consume its counter.
    Withdrawn,
    Refused(Refusal),
}

#[derive(Debug, PartialEq, Eq)]
enum State {
    /// The session is not open, and no request to open it is in flight.
    Closed,
    Opening,
    Open([u8; 16]),
}

impl Outbox {
    /// Accepts a write, which is sent by [`send_gathered`](Self::send_gathered). The write gets exactly one
    /// [`Effect::Answer`], unless its caller [abandons](Self::abandon) it.
    pub(crate) fn write(
        &mut self,
        now: Time,
        target: &StoreAddress,
        caller: Origin,
        write: OwnWrite,
        timeout_ms: u64,
        effects: &mut Vec<Effect>,
    ) {
        let full = !self.sessions.contains_key(target) && self.sessions.len() >= OUTBOX_STORES_MAX;
        if full && !self.forget_an_idle_session() {
            let message = format!(
                "cannot write to more than {OUTBOX_STORES_MAX} stores at once: wait for answers"
            );
            let result = Err(Refusal::new(RefusalKind::Overloaded, message));
            effects.push(Effect::Answer { caller, result });
            return;
        }
        let generations = &mut self.generations;
        let session = self
            .sessions
            .entry(target.clone())
            .or_insert_with(|| Session::new(generations));
        if session.entries.len() >= OUTBOX_WRITES_MAX {
            let message = format!(
                "{OUTBOX_WRITES_MAX} writes to {target} are already in flight: wait for some to finish"
            );
            let result = Err(Refusal::new(RefusalKind::Overloaded, message));
            effects.push(Effect::Answer { caller, result });
            return;
        }
        session.entries.push_back(Entry {
            bytes: dhlrs_codec::encoded_bytes(&write.intent, usize::MAX).unwrap_or(usize::MAX),
            write,
            caller: Some(caller),
            deadline_ms: now.monotonic_ms.saturating_add(timeout_ms),
            since_ms: now.monotonic_ms,
            attempts: 0,
            is_in_flight: false,
        });
        self.has_gathered = true;
    }

    /// Sends the writes that were accepted since the last call.
    pub(crate) fn send_gathered(&mut self, now: Time, effects: &mut Vec<Effect>) {
        if !std::mem::take(&mut self.has_gathered) {
            return;
        }
        for (target, session) in &mut self.sessions {
            // A session keeps its writes in order, so a new write waits until the pending retry. If no retry is
            // pending, the earlier writes of an open session are all in flight.
            let unsent = session
                .entries
                .iter()
                .rev()
                .take_while(|entry| !entry.is_in_flight)
                .count();
            if unsent > 0 && session.retry_at_ms.is_none() {
                session.send_from(session.entries.len() - unsent, now, target, effects);
            }
        }
    }

    /// Records that the caller no longer waits for the answer. The write stays in the outbox.
    pub(crate) fn abandon(&mut self, call: CallId) {
        for entry in self
            .sessions
            .values_mut()
            .flat_map(|session| &mut session.entries)
        {
            if entry.caller.as_ref().and_then(Origin::call) == Some(call) {
                entry.caller = None;
            }
        }
    }

    /// Records that an attempt is sent over a slow link. The session then retries writes without a waiting caller for
    /// longer.
    pub(crate) fn set_slow(&mut self, attempt: &Attempt) {
        if let Some(session) = self.sessions.get_mut(&attempt.target) {
            session.orphan_ms_max = SLOW_ORPHAN_MS_MAX;
        }
    }

    /// Handles the answer to an attempt, from the target store or from a relay.
    pub(crate) fn answered(
        &mut self,
        now: Time,
        attempt: &Attempt,
        result: Answer,
        effects: &mut Vec<Effect>,
    ) {
        let Some(session) = Self::session_of(&mut self.sessions, attempt) else {
            return;
        };
        match (&attempt.kind, result) {
            (AttemptKind::Open, result) => session.opened(now, &attempt.target, result, effects),
            (AttemptKind::Close, _) => {}
            (&AttemptKind::Writes { count, .. }, Ok(Reply::Outcomes(outcomes)))
                if outcomes.len() == count =>
            {
                let results = outcomes
                    .into_iter()
                    .map(|outcome| outcome.map(Reply::Written));
                self.written(now, attempt, results, effects);
            }
            (
                &AttemptKind::Writes {
                    first,
                    count: count @ 2..,
                },
                result,
            ) => match result {
                Err(refusal)
                    if leaves_counter_unused(refusal.kind())
                        && !matches!(
                            refusal.kind(),
                            RefusalKind::Unsupported | RefusalKind::Denied
                        ) =>
                {
                    self.written(
                        now,
                        attempt,
                        std::iter::repeat_n(Err(refusal), count),
                        effects,
                    );
                }
                // The batch failed as a whole: a link cannot carry it, or one write is denied or cannot be decoded.
                result => {
                    let may_be_applied =
                        result.err().is_none_or(|refusal| refusal.outcome_unknown());
                    session.take_back(first..first + count as u64, may_be_applied);
                    session.sends_bulk = false;
                    session.send(now, &attempt.target, effects);
                }
            },
            (AttemptKind::Writes { .. }, result) => self.written(now, attempt, [result], effects),
        }
        self.forget_if_over(&attempt.target);
    }

    /// Handles the outcome of each write of an attempt.
    fn written(
        &mut self,
        now: Time,
        attempt: &Attempt,
        results: impl IntoIterator<Item = Answer>,
        effects: &mut Vec<Effect>,
    ) {
        let (Some(session), &AttemptKind::Writes { first, .. }) =
            (Self::session_of(&mut self.sessions, attempt), &attempt.kind)
        else {
            return;
        };
        // Process all refusals before any write is sent again, because a new session keeps only the writes that are
        // known to be unapplied.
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

    /// Returns an attempt's session, or `None` if the attempt belongs to an earlier session.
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
    pub(crate) fn retry_now(&mut self, now: Time, effects: &mut Vec<Effect>) {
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
            let orphaned = session
                .orphan_deadline_ms()
                .is_some_and(|at| at <= now.monotonic_ms);
            if !orphaned && session.retry_at_ms.is_some_and(|at| at <= now.monotonic_ms) {
                session.retry_at_ms = None;
                session.send(now, target, effects);
            }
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

    /// Returns each store with unanswered writes, and their number.
    pub(crate) fn unanswered(&self) -> impl Iterator<Item = (&StoreAddress, usize)> {
        let counts = self.sessions.iter().map(|(target, session)| {
            (
                target,
                session
                    .entries
                    .iter()
                    .filter(|entry| !entry.is_empty())
                    .count(),
            )
        });
        counts.filter(|(_, count)| *count > 0)
    }

    /// Postpones the deadlines of the writes in flight. Returns whether there are any.
    pub(crate) fn prolong(&mut self, until_ms: u64) -> bool {
        let mut has_any = false;
        for session in self.sessions.values_mut() {
            let is_opening = session.state == State::Opening;
            for entry in &mut session.entries {
                if entry.caller.is_some() && (entry.is_in_flight || is_opening) {
                    let until_ms =
                        until_ms.min(entry.since_ms + crate::requests::dispatch::PROLONGED_MS_MAX);
                    entry.deadline_ms = entry.deadline_ms.max(until_ms);
                    has_any = true;
                }
            }
        }
        has_any
    }

    /// Returns the monotonic time in ms at which [`tick`](Self::tick) is due. `None`: no tick is due.
    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        if self.has_gathered {
            return Some(0);
        }
        self.sessions
            .values()
            .flat_map(|session| {
                let awaited = session
                    .entries
                    .iter()
                    .filter(|entry| entry.caller.is_some());
                awaited
                    .map(|entry| entry.deadline_ms)
                    .chain(session.retry_at_ms)
                    .chain(session.orphan_deadline_ms())
            })
            .min()
    }

    /// Closes the sessions without unanswered writes, so that the target stores can free those sessions.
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
                principal: None,
                attempt: session.attempt(target, AttemptKind::Close),
                request: Request::CloseSession { session: id },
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
        let write = crate::port::Write {
            edits: Vec::new(),
            atomic: true,
            incarnation: None,
            reason: None,
            emitted: Vec::new(),
            extras: Vec::new(),
        };
        OwnWrite {
            intent: write.into_intent(dhlrs_clock::Stamp::ZERO, Vec::new()),

            principal: None,
        }
    }

    #[test]
    fn an_orphan_behind_a_patient_write_does_not_wake_the_process_without_end() {
        let mut outbox = Outbox::default();
        let target: StoreAddress = "c/main/orders".parse().unwrap();
        let mut effects = Vec::new();
        outbox.write(
            at(0),
            &target,
            Origin::Call(CallId(1)),
            write(),
            3_600_000,
            &mut effects,
        );
        outbox.write(
            at(0),
            &target,
            Origin::Call(CallId(2)),
            write(),
            1_000,
            &mut effects,
        );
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

    /// Otherwise a full disk would look like a lost network.
    #[test]
    fn a_timeout_names_the_last_refusal() {
        let mut outbox = Outbox::default();
        let target: StoreAddress = "c/main/orders".parse().unwrap();
        let mut effects = Vec::new();
        outbox.write(
            at(0),
            &target,
            Origin::Call(CallId(1)),
            write(),
            1_000,
            &mut effects,
        );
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
        let messages: Vec<&str> = answers.map(Refusal::message).collect();
        assert!(
            matches!(messages.as_slice(), [one] if one.contains("the disk is full")),
            "{messages:?}"
        );
    }
}
