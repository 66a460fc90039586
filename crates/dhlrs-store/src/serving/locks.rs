//! The queues of all locks of a store. They only order the waiters; the tree records the holder of a lock.

mod queue;

use std::collections::BTreeMap;

use dhlrs_bag::Tree;
use dhlrs_path::Path;
use dhlrs_wire::{Refusal, RefusalKind};

pub(crate) use self::queue::Ask;
use self::queue::Queue;
use crate::port::Outputs;
use crate::request::RequestId;

/// The maximum number of locks with waiters per store. Every turn that changes the store looks up all of these locks.
const LOCK_QUEUES_MAX: usize = 1_024;
/// The maximum number of waiters in all lock queues of a store.
const LOCK_WAITERS_MAX: usize = 4_096;
/// Timers are rounded up to a multiple of this interval, so that one pass over the queues handles many timers.
const TIMER_MS: u64 = 50;

#[derive(Debug, Default)]
pub(crate) struct LockQueues {
    by_path: BTreeMap<Path<'static>, Queue>,
    /// The revision at which no lock could be granted to a waiter. `None`: a queue has changed since then.
    settled_at: Option<u64>,
    /// Monotonic time in ms before which no timer of a queue is due. `None`: there is no timer.
    due_ms: Option<u64>,
}

impl LockQueues {
    pub(crate) fn is_empty(&self) -> bool {
        self.by_path.is_empty()
    }

    pub(crate) fn waiters(&self) -> usize {
        self.by_path.values().map(Queue::present).sum()
    }

    /// Whether a free lock is reserved for a waiter other than the sender of `ask`.
    pub(crate) fn is_reserved(&self, ask: &Ask) -> bool {
        let queue = self.by_path.get(&ask.request.path);
        queue.is_some_and(|queue| queue.has_others_before(&ask.request.label))
    }

    /// Enqueues a new waiter, or parks the request of a waiter that is already queued.
    pub(crate) fn wait(&mut self, now_ms: u64, ask: Ask, out: &mut Outputs) {
        let known = self.by_path.get_mut(&ask.request.path);
        let due_ms = match known.and_then(|queue| queue.waiter_mut(&ask.request.label)) {
            Some(waiter) => waiter.hold(now_ms, ask, out),
            None => match self.with_room(&ask.request.path) {
                Ok(queue) => queue.push_waiter(now_ms, &ask, out),
                Err(refusal) => return ask.refuse(refusal, out),
            },
        };
        self.due_ms = self.due_ms.into_iter().chain([due_ms]).min();
    }

    /// Removes the waiter with this label from the queue.
    pub(crate) fn leave(&mut self, path: &Path<'static>, label: &str, out: &mut Outputs) {
        if let Some(queue) = self.by_path.get_mut(path) {
            queue.remove_waiter(label, out);
            self.settled_at = None;
        }
    }

    /// Cancels a waiting request. Costs `O(waiters)`.
    pub(crate) fn cancel(&mut self, id: RequestId) {
        for queue in self.by_path.values_mut() {
            queue.cancel(id);
        }
    }

    /// Refuses all waiting requests, and removes all queues.
    pub(crate) fn refuse_all(&mut self, refusal: &Refusal, out: &mut Outputs) {
        let queues = std::mem::take(self).by_path.into_values();
        for ask in queues.flat_map(Queue::into_asks) {
            ask.refuse(refusal.clone(), out);
        }
    }

    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        self.due_ms.map(|ms| ms.next_multiple_of(TIMER_MS))
    }

    pub(crate) fn tick(&mut self, now_ms: u64, out: &mut Outputs) {
        if self.next_wake_ms().is_some_and(|ms| ms <= now_ms) {
            let queues = self.by_path.values_mut();
            self.due_ms = queues.filter_map(|queue| queue.tick(now_ms, out)).min();
            self.settled_at = None;
        }
    }

    /// Removes and returns a request that is next in line for a free lock. Costs `O(queues)` after a change.
    pub(crate) fn next_turn(&mut self, tree: &Tree, revision: u64) -> Option<Ask> {
        if self.settled_at == Some(revision) {
            return None;
        }
        for (path, queue) in &mut self.by_path {
            if tree.stored_node(path).is_none()
                && let Some(ask) = queue.next_turn()
            {
                return Some(ask);
            }
        }
        self.by_path.retain(|_, queue| !queue.is_empty());
        self.settled_at = Some(revision);
        None
    }

    fn with_room(&mut self, path: &Path<'static>) -> Result<&mut Queue, Refusal> {
        if self.by_path.values().map(Queue::len).sum::<usize>() >= LOCK_WAITERS_MAX
            || self.by_path.len() >= LOCK_QUEUES_MAX && !self.by_path.contains_key(path)
        {
            let message = format!(
                "too many waiters: a store queues at most {LOCK_WAITERS_MAX} waiters, for at most {LOCK_QUEUES_MAX} locks"
            );
            return Err(Refusal::new(RefusalKind::Overloaded, message));
        }
        Ok(self.by_path.entry(path.clone()).or_default())
    }
}
