//! Keeps the order of writes to a store, although some of them wait for room before they are sent.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use dhlrs_path::StoreAddress;
use tokio::sync::oneshot::{self, error::TryRecvError};

/// For each store with unsent writes, a signal that fires when the last write's turn ends.
#[derive(Debug, Default)]
pub(crate) struct Turns(Mutex<BTreeMap<StoreAddress, oneshot::Receiver<()>>>);

/// The position of a write in the queue. Drop the turn once the write is sent, and only after [`wait`](Self::wait).
#[derive(Debug)]
pub(crate) struct Turn {
    previous: Option<oneshot::Receiver<()>>,
    _end: oneshot::Sender<()>,
}

impl Turns {
    /// Queues a write. Returns `None` if no queueing is needed: the write is ready, and all earlier writes are sent.
    pub(crate) fn take(&self, store: &StoreAddress, is_ready: bool) -> Option<Turn> {
        let mut tails = self.lock();
        tails.retain(|_, tail| tail.try_recv() == Err(TryRecvError::Empty));
        if is_ready && !tails.contains_key(store) {
            return None;
        }
        let (end, tail) = oneshot::channel();
        Some(Turn {
            previous: tails.insert(store.clone(), tail),
            _end: end,
        })
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<StoreAddress, oneshot::Receiver<()>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Turn {
    /// Waits until all earlier writes are sent.
    pub(crate) async fn wait(&mut self) {
        if let Some(previous) = &mut self.previous {
            // Nothing is ever sent on this channel, so this completes when the previous turn is dropped.
            let _ = previous.await;
        }
        self.previous = None;
    }
}
