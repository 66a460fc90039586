//! Heartbeats for an idle subscription. They advance the last event id, so that the client can resume after many
//! unrelated changes.

use std::time::Duration;

use dhlrs_node_core::{StoreHandle, Watch, WatchEvent};
use dhlrs_wire::Revision;
use tokio::time::timeout;

/// The idle time after which a stream sends an event id or a keep-alive comment.
pub(super) const HEARTBEAT_PAUSE: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub(super) struct Heartbeat {
    store: StoreHandle,
    /// The newest revision that the subscription has passed.
    last: Option<Revision>,
}

pub(super) enum Heard {
    Watched(WatchEvent),
    /// The watch has no further event up to this revision.
    Progress(Revision),
}

impl Heartbeat {
    pub(super) const fn new(store: StoreHandle, last: Option<Revision>) -> Self {
        Self { store, last }
    }

    /// Returns `None` if the watch has ended.
    pub(super) async fn next(&mut self, watch: &mut Watch) -> Option<Heard> {
        loop {
            if let Ok(event) = timeout(HEARTBEAT_PAUSE, watch.next()).await {
                if let Some(WatchEvent::Changes(changes)) = &event {
                    self.last = Some(changes.revision);
                }
                return event.map(Heard::Watched);
            }
            // The streams of an idle store cost the driver nothing.
            let has_moved = self
                .store
                .published()
                .is_ok_and(|(_, now)| Some(now) != self.last);
            let name = self.store.address().store();
            if has_moved && let Some(now) = Box::pin(watch.progress(name.clone())).await {
                self.last = Some(now);
                return Some(Heard::Progress(now));
            }
        }
    }
}
