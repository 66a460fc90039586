//! The request session with one store: its answers, retries and timeouts.

use std::collections::VecDeque;
use std::ops::Range;

use dhlrs_clock::{RetryDelay, Time};
use dhlrs_path::StoreAddress;
use dhlrs_wire::{Answer, Refusal, RefusalKind, Reply, WriteOutcome};

use super::entry::{Entry, is_transient, leaves_counter_unused};
use super::{Effect, ORPHAN_MS_MAX, RETRY_MS_MAX, RETRY_MS_MIN, Session, Setback, State};
use crate::port::member::ANY;
use crate::requests::origin::{Attempt, AttemptKind};

impl Session {
    pub(super) fn new(generations: &mut u64) -> Self {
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

    pub(super) fn attempt(&self, target: &StoreAddress, kind: AttemptKind) -> Attempt {
        Attempt {
            target: target.clone(),
            generation: self.generation,
            kind,
        }
    }

    pub(super) fn opened(
        &mut self,
        now: Time,
        target: &StoreAddress,
        result: Answer,
        effects: &mut Vec<Effect>,
    ) {
        match result {
            Ok(Reply::Session { session }) => {
                self.state = State::Open(session);
                self.retry_delay.reset();
                self.last_refusal = None;
                self.send(now, target, effects);
            }
            // The members of a cluster announce the cluster's name only while they have a leader.
            Err(refusal)
                if is_transient(refusal.kind())
                    || refusal.kind() == RefusalKind::NoRoute && target.node().process() == ANY =>
            {
                self.state = State::Closed;
                self.pause(now, &refusal);
            }
            // No write was sent in this session yet, so the refusal answers all queued writes.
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

    /// Records the outcome of one write. Returns a setback if the write has not used its counter.
    pub(super) fn note_outcome(
        &mut self,
        counter: u64,
        result: Answer,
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
            Err(refusal) if leaves_counter_unused(refusal.kind()) => {
                entry.take_back(refusal.outcome_unknown());
                return Some(Setback::Refused(refusal));
            }
            Err(refusal) if let RefusalKind::AlreadyApplied { revision } = refusal.kind() => {
                Ok(Reply::Written(WriteOutcome::at(revision)))
            }
            answer => answer,
        };
        self.retry_delay.reset();
        self.last_refusal = None;
        self.entries.remove(place)?.answer(answer, effects);
        None
    }

    pub(super) fn recover(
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

    /// Records that the attempt with these counters has ended without their outcomes.
    pub(super) fn take_back(&mut self, counters: Range<u64>, may_be_applied: bool) {
        let entries = self.entries.iter_mut();
        for entry in entries.filter(|entry| counters.contains(&entry.counter())) {
            entry.take_back(may_be_applied);
        }
    }

    /// Moves to a new session, because the store has forgotten the current session. Only writes that were certainly not
    /// applied are sent again. The outcome of the other writes is unknown, and their callers are told so.
    fn begin_again(
        &mut self,
        generations: &mut u64,
        target: &StoreAddress,
        effects: &mut Vec<Effect>,
    ) {
        self.renumber(generations);
        let mut kept = VecDeque::new();
        for mut entry in self.entries.drain(..) {
            // The refused attempt has already been subtracted from `attempts`. Earlier or later attempts may have
            // applied the write.
            if entry.attempts == 0 {
                entry.write.intent.msg_id.counter = 0;
                entry.is_in_flight = false;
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
        self.last_refusal = Some(refusal.clone());
        if self.retry_at_ms.is_none() {
            self.retry_at_ms = Some(now.monotonic_ms + self.retry_delay.advance_ms());
        }
    }

    pub(super) fn expire(&mut self, now: Time, target: &StoreAddress, effects: &mut Vec<Effect>) {
        for entry in &mut self.entries {
            if entry.deadline_ms > now.monotonic_ms {
                continue;
            }
            if let Some(caller) = entry.caller.take() {
                let waited_ms = entry.deadline_ms - entry.since_ms;
                let mut message = format!("no answer from {target} in {waited_ms} ms");
                if let Some(why) = &self.last_refusal {
                    message.push_str("; the last refusal was: ");
                    message.push_str(why.message());
                }
                let cause = self.last_refusal.as_ref().and_then(Refusal::specific_cause);
                let refusal = Refusal::new(RefusalKind::Timeout, message).with_cause(cause);
                let result = Err(entry.mark(refusal));
                effects.push(Effect::Answer { caller, result });
                if entry.never_left() {
                    // The caller was told that the write was not applied, so its edits must not be sent any more. Only
                    // its counter may still be sent.
                    entry.clear();
                }
            }
        }
        self.entries
            .retain(|entry| entry.counter() != 0 || !entry.is_undone());
        // An unapplied write at the end of the queue can be dropped, because the next write can reuse its counter.
        while self.entries.back().is_some_and(Entry::is_undone) {
            if let Some(entry) = self.entries.pop_back()
                && entry.counter() != 0
            {
                self.next_counter = entry.counter();
            }
        }
    }

    /// Returns the monotonic time in ms at which the session is abandoned. `None`: its first write has a caller, or is
    /// in flight.
    pub(super) fn orphan_deadline_ms(&self) -> Option<u64> {
        let first = self.entries.front()?;
        (first.caller.is_none() && !first.is_in_flight).then(|| first.since_ms + self.orphan_ms_max)
    }

    pub(super) fn fail_all(self, refusal: &Refusal, effects: &mut Vec<Effect>) {
        for entry in self.entries {
            entry.answer(Err(refusal.clone()), effects);
        }
    }
}
