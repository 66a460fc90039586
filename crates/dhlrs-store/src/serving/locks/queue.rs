//! The waiters of one lock, in the order of their arrival.

use std::collections::VecDeque;
use std::sync::Arc;

use dhlrs_wire::access::Principal;
use dhlrs_wire::{LockRequest, Refusal};

use crate::port::{Output, Outputs};
use crate::request::{Caller, RequestId};

/// How long after answering a waiter the store reserves a free lock for that waiter's next request.
const RETURN_MS_MAX: u64 = 500;
/// How long an absent waiter keeps its queue position. Other waiters may overtake it meanwhile.
const ABSENCE_MS_MAX: u64 = 10_000;

/// A request for a lock that has no answer yet.
#[derive(Debug)]
pub(crate) struct Ask {
    pub(crate) id: RequestId,
    pub(crate) caller: Caller,
    pub(crate) principal: Option<Arc<Principal>>,
    pub(crate) request: Box<LockRequest>,
}

impl Ask {
    pub(super) fn refuse(&self, refusal: Refusal, out: &mut Outputs) {
        out.push(Output::Answer {
            id: self.id,
            result: Err(refusal),
        });
    }
}

#[derive(Debug, Default)]
pub(super) struct Queue {
    waiters: VecDeque<Waiter>,
}

#[derive(Debug)]
pub(super) struct Waiter {
    label: String,
    presence: Presence,
    /// Monotonic time in ms at which `presence` ends.
    until_ms: u64,
    /// Monotonic time in ms at which the waiter gives up.
    limit_ms: u64,
}

#[derive(Debug)]
enum Presence {
    Asking(Box<Ask>),
    /// The waiter has received an answer, and its next request is expected.
    Returning,
    /// The waiter's request was cancelled, and its absence begins at `until_ms`.
    Cancelled,
    Absent,
}

impl Queue {
    pub(super) fn len(&self) -> usize {
        self.waiters.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiters.is_empty()
    }

    /// Returns the number of waiters that are not absent.
    pub(super) fn present(&self) -> usize {
        self.waiters
            .iter()
            .filter(|waiter| waiter.is_present())
            .count()
    }

    pub(super) fn has_others_before(&self, label: &str) -> bool {
        let mut before = self
            .waiters
            .iter()
            .take_while(|waiter| waiter.label != label);
        before.any(Waiter::is_present)
    }

    pub(super) fn waiter_mut(&mut self, label: &str) -> Option<&mut Waiter> {
        self.waiters.iter_mut().find(|waiter| waiter.label == label)
    }

    /// Enqueues a waiter and answers immediately, so that the caller knows that it has reached the store. Returns the
    /// time at which the waiter's timer is due.
    pub(super) fn push_waiter(&mut self, now_ms: u64, ask: &Ask, out: &mut Outputs) -> u64 {
        ask.refuse(ask.request.busy(), out);
        let until_ms = now_ms + RETURN_MS_MAX.min(ask.request.wait_ms);
        self.waiters.push_back(Waiter {
            label: ask.request.label.clone(),
            presence: Presence::Returning,
            until_ms,
            limit_ms: now_ms.saturating_add(ask.request.wait_ms),
        });
        until_ms
    }

    pub(super) fn remove_waiter(&mut self, label: &str, out: &mut Outputs) {
        let index = self.waiters.iter().position(|waiter| waiter.label == label);
        if let Some(ask) = index.and_then(|index| self.waiters.remove(index)?.into_ask()) {
            ask.refuse(ask.request.busy(), out);
        }
    }

    pub(super) fn cancel(&mut self, id: RequestId) {
        for waiter in &mut self.waiters {
            if matches!(&waiter.presence, Presence::Asking(ask) if ask.id == id) {
                waiter.presence = Presence::Cancelled;
            }
        }
    }

    pub(super) fn into_asks(self) -> impl Iterator<Item = Ask> {
        self.waiters.into_iter().filter_map(Waiter::into_ask)
    }

    /// Handles the timers that are due, and returns the time of the next timer.
    pub(super) fn tick(&mut self, now_ms: u64, out: &mut Outputs) -> Option<u64> {
        self.waiters
            .retain_mut(|waiter| now_ms < waiter.until_ms || waiter.advance(now_ms, out));
        self.waiters.iter().map(|waiter| waiter.until_ms).min()
    }

    /// Removes and returns the request that gets the free lock. `None`: the lock stays free for now.
    pub(super) fn next_turn(&mut self) -> Option<Ask> {
        let index = self.waiters.iter().position(Waiter::is_present)?;
        if !matches!(self.waiters[index].presence, Presence::Asking(_)) {
            return None;
        }
        self.waiters.remove(index)?.into_ask()
    }
}

impl Waiter {
    const fn is_present(&self) -> bool {
        matches!(self.presence, Presence::Asking(_) | Presence::Returning)
    }

    fn into_ask(self) -> Option<Ask> {
        match self.presence {
            Presence::Asking(ask) => Some(*ask),
            Presence::Returning | Presence::Cancelled | Presence::Absent => None,
        }
    }

    /// Parks a request, and returns the time at which its answer is due.
    pub(super) fn hold(&mut self, now_ms: u64, ask: Ask, out: &mut Outputs) -> u64 {
        // A holder measures its TTL from the time of its request, so the grant must arrive before the first renewal is
        // due.
        let hold_ms = LockRequest::HOLD_MS_MAX.min(ask.request.ttl_ms / 5);
        self.limit_ms = now_ms.saturating_add(ask.request.wait_ms);
        self.until_ms = self.limit_ms.min(now_ms + hold_ms);
        let asking = Presence::Asking(Box::new(ask));
        if let Presence::Asking(earlier) = std::mem::replace(&mut self.presence, asking) {
            earlier.refuse(earlier.request.busy(), out);
        }
        self.until_ms
    }

    /// Ends the waiter's current state. Returns whether the waiter keeps its queue position.
    fn advance(&mut self, now_ms: u64, out: &mut Outputs) -> bool {
        (self.presence, self.until_ms) = match &self.presence {
            Presence::Asking(ask) => {
                ask.refuse(ask.request.busy(), out);
                (Presence::Returning, now_ms + RETURN_MS_MAX)
            }
            Presence::Returning | Presence::Cancelled => {
                (Presence::Absent, now_ms + ABSENCE_MS_MAX)
            }
            Presence::Absent => return false,
        };
        now_ms < self.limit_ms
    }
}
