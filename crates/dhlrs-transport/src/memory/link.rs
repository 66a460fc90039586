//! The simulated link that carries in-memory channels. A test can cut, stall and heal it.

use std::sync::{Arc, Mutex, PoisonError, Weak};

use tokio::sync::watch;

use super::channel::Core;

/// The simulated link between two endpoints of a [`MemoryBus`](super::MemoryBus), or between the two ends of a pair.
/// Tests use it to inject faults. Clones share the same link.
#[derive(Clone, Debug)]
pub struct MemoryLink {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    state: watch::Sender<LinkState>,
    channels: Mutex<Vec<Weak<Core>>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct LinkState {
    pub(super) cut: bool,
    pub(super) stalled: bool,
    // The number of cuts so far. A channel opened before a cut stays closed after the link is healed.
    pub(super) cuts: u64,
}

impl MemoryLink {
    pub(super) fn new() -> Self {
        let (state, _) = watch::channel(LinkState::default());
        Self {
            inner: Arc::new(Inner {
                state,
                channels: Mutex::default(),
            }),
        }
    }

    /// Closes every channel on this link. Queued frames are lost, and their receipts fail. Connecting fails with
    /// `Unavailable` until [`heal`](Self::heal).
    pub fn cut(&self) {
        self.inner.state.send_modify(|state| {
            state.cut = true;
            state.stalled = false;
            state.cuts += 1;
        });
        let channels = std::mem::take(&mut *self.channels());
        for core in channels.iter().filter_map(Weak::upgrade) {
            core.lose_queued();
        }
    }

    /// Blocks all traffic until [`heal`](Self::heal), without losing frames. Senders wait once the queue is full.
    /// Receivers and connection attempts also wait.
    pub fn stall(&self) {
        self.inner.state.send_modify(|state| state.stalled = true);
    }

    /// Restores a link that was cut or stalled. Channels that were closed by a cut stay closed.
    pub fn heal(&self) {
        self.inner.state.send_modify(|state| {
            state.cut = false;
            state.stalled = false;
        });
    }

    pub(super) fn watch(&self) -> watch::Receiver<LinkState> {
        self.inner.state.subscribe()
    }

    pub(super) fn track(&self, core: &Arc<Core>) {
        let mut channels = self.channels();
        channels.retain(|known| known.strong_count() > 0);
        channels.push(Arc::downgrade(core));
    }

    fn channels(&self) -> std::sync::MutexGuard<'_, Vec<Weak<Core>>> {
        self.inner
            .channels
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
