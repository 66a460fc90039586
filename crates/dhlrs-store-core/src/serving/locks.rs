//! The open requests of the waiters for locks. The tree has the order of the waiters.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::Tree;
use dhlrs_path::Path;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{LockRequest, Refusal, RefusalKind};

use crate::port::{Output, Outputs};
use crate::request::{Caller, RequestId};

/// The maximum number of locks with open requests per store. Every turn that changes the store looks up all of these locks.
const LOCK_QUEUES_MAX: usize = 1_024;
/// The maximum number of open requests per store, and of waiters for one lock.
const LOCK_WAITERS_MAX: usize = 4_096;
/// Timers are rounded up to a multiple of this interval, so that one pass over the requests handles many timers.
const TIMER_MS: u64 = 50;

/// A request for a lock that has no answer yet.
#[derive(Debug)]
pub struct Ask {
    pub id: RequestId,
    pub caller: Caller,
    pub principal: Option<Arc<Principal>>,
    pub request: Box<LockRequest>,
}

impl Ask {
    pub fn refuse(&self, refusal: Refusal, out: &mut Outputs) {
        let (id, result) = (self.id, Err(refusal));
        out.push(Output::Answer { id, result });
    }
}

/// A request that is no longer open, and the reason.
#[derive(Debug)]
pub enum Woken {
    /// Its claim is the first.
    Holds(Ask),
    /// Its time is up, or the lock was removed.
    Waits(Ask),
    Cancelled(Ask),
}

#[derive(Debug)]
struct Parked {
    ask: Ask,
    /// Monotonic time in ms at which the request gets an answer. `None`: it was cancelled.
    due_ms: Option<u64>,
}

#[derive(Debug, Default)]
pub struct LockWaiters {
    /// The requests for each lock, by the labels of their claims. Invariant: each lock has a request.
    by_lock: BTreeMap<Path<'static>, BTreeMap<String, Parked>>,
    /// The revision at which no request had its turn.
    settled_at: Option<u64>,
    /// Monotonic time in ms before which no request is due. `None`: there is no request.
    due_ms: Option<u64>,
}

impl LockWaiters {
    pub fn is_empty(&self) -> bool {
        self.by_lock.is_empty()
    }

    pub fn len(&self) -> usize {
        self.by_lock.values().map(BTreeMap::len).sum()
    }

    pub fn check_room(&self, tree: &Tree, request: &LockRequest) -> Result<(), Refusal> {
        let is_queue_full = tree.stored_node(&request.path).is_some_and(|lock| {
            lock.len() > LOCK_WAITERS_MAX as u64 && lock.child(&request.label).is_none()
        });
        if is_queue_full
            || self.len() >= LOCK_WAITERS_MAX
            || self.by_lock.len() >= LOCK_QUEUES_MAX && !self.by_lock.contains_key(&request.path)
        {
            let message = format!(
                "too many waiters: a store queues at most {LOCK_WAITERS_MAX} waiters, for at most {LOCK_QUEUES_MAX} locks"
            );
            return Err(Refusal::new(RefusalKind::Overloaded, message));
        }
        Ok(())
    }

    pub fn park(&mut self, now_ms: u64, ask: Ask) {
        let request = &ask.request;
        // A holder measures its TTL from the time of its request, so the grant must arrive before the first renewal is
        // due.
        let hold_ms = LockRequest::HOLD_MS_MAX.min(request.ttl_ms / 5);
        let due_ms = Some((now_ms + hold_ms.min(request.wait_ms)).next_multiple_of(TIMER_MS));
        self.due_ms = self.due_ms.into_iter().chain(due_ms).min();
        let requests = self.by_lock.entry(request.path.clone()).or_default();
        requests.insert(request.label.clone(), Parked { ask, due_ms });
    }

    /// Removes the open request of the same claim.
    pub fn take(&mut self, request: &LockRequest) -> Option<Ask> {
        let requests = self.by_lock.get_mut(&request.path)?;
        let parked = requests.remove(&request.label)?;
        if requests.is_empty() {
            self.by_lock.remove(&request.path);
        }
        parked.due_ms.map(|_| parked.ask)
    }

    /// Costs `O(requests)`.
    pub fn cancel(&mut self, id: RequestId) {
        let mut all = self.by_lock.values_mut().flat_map(BTreeMap::values_mut);
        if let Some(parked) = all.find(|parked| parked.ask.id == id) {
            (parked.due_ms, self.due_ms) = (None, Some(0));
        }
    }

    pub fn refuse_all(&mut self, refusal: &Refusal, out: &mut Outputs) {
        let locks = std::mem::take(self).by_lock.into_values();
        for parked in locks.flat_map(BTreeMap::into_values) {
            parked.ask.refuse(refusal.clone(), out);
        }
    }

    pub fn next_wake_ms(&self) -> Option<u64> {
        self.due_ms.filter(|_| !self.is_empty())
    }

    /// Removes and returns the requests whose wait is over. Costs `O(locks)` after a change, and `O(requests)` for a timer.
    pub fn wake(&mut self, now_ms: u64, tree: &Tree, revision: u64) -> Vec<Woken> {
        let has_due = self.due_ms.is_some_and(|due_ms| due_ms <= now_ms);
        let mut woken = Vec::new();
        if self.settled_at.replace(revision) == Some(revision) && !has_due {
            return woken;
        }
        let mut wake = |parked: Parked, reason: fn(Ask) -> Woken| {
            woken.push(match parked.due_ms {
                Some(_) => reason(parked.ask),
                None => Woken::Cancelled(parked.ask),
            });
        };
        self.by_lock.retain(|lock, requests| {
            let first = tree.stored_node(lock).and_then(|lock| lock.child_at(0));
            if let Some(holder) = first.and_then(|first| requests.remove(first.label().as_str())) {
                wake(holder, Woken::Holds);
            }
            if has_due || first.is_none() {
                let is_over =
                    |_: &_, own: &mut Parked| first.is_none() || own.due_ms <= Some(now_ms);
                for (_, waiter) in requests.extract_if(.., is_over) {
                    wake(waiter, Woken::Waits);
                }
            }
            !requests.is_empty()
        });
        if has_due {
            let all = self.by_lock.values().flat_map(BTreeMap::values);
            self.due_ms = all.filter_map(|parked| parked.due_ms).min();
        }
        woken
    }
}
