//! The bridge, which synchronises the mesh and the store through a local event log.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use dhlrs_node_core::{Identity, StoreHandle};
use dhlrs_path::Path;
use dhlrs_transport_reticulum::{
    ANNOUNCE_EVERY, Mesh, MeshAddress, MeshListener, MeshService, ReticulumTransport,
};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::sync::{Notify, mpsc};

use crate::bag_sync::Showing;
use crate::dialing::dial_heard;
use crate::event::author_of;
use crate::exchange::exchange;
use crate::file::EVENTS_FILE;
use crate::json::inside;
use crate::log::Log;
use crate::{BridgeError, BridgeErrorKind};

/// The timeout of each request to the store. A request that times out is retried.
const STORE_TIMEOUT: Duration = Duration::from_secs(60);

/// An open bridge, which has loaded its event log and watches the bridged path. See the crate documentation for an
/// example.
#[derive(Debug)]
pub struct Bridge {
    shared: Shared,
    showing: Showing,
    listener: MeshListener,
}

/// The state shared by the peer exchanges and the task that updates the store.
#[derive(Debug)]
pub(crate) struct Shared {
    log: Mutex<Log>,
    /// Notified when events have been added to the log.
    pub(crate) arrival: Notify,
}

impl Bridge {
    /// Opens the bridge for `path`. Run only one bridge per path.
    ///
    /// `directory` holds the bridge's key and `events.jsonl`, and is created if missing. The bridge reads and syncs
    /// `events.jsonl` on the calling task. If `rnsd` is unreachable, or the store becomes unreachable after opening,
    /// the bridge logs a warning and retries.
    ///
    /// # Errors
    ///
    /// Can fail with any [`BridgeErrorKind`].
    pub async fn open(
        store: StoreHandle,
        path: Path<'static>,
        mesh: Mesh,
        directory: impl AsRef<std::path::Path>,
    ) -> Result<Self, BridgeError> {
        if !path.labels_only() || path.query().is_some() {
            let message = format!(
                "{path}: the bridged path must consist of labels, without a position or an attribute"
            );
            return Err(BridgeError::new(BridgeErrorKind::BadPath, message));
        }
        let showing = Showing::open(store, path, STORE_TIMEOUT).await;
        let showing =
            showing.map_err(|cause| BridgeError::caused_by(BridgeErrorKind::Store, cause))?;
        let directory = directory.as_ref();
        let key_file = directory.join("bridge.key");
        if key_file.exists() && !directory.join(EVENTS_FILE).exists() {
            let message = format!(
                "{} has a key but no {EVENTS_FILE}, so the bridge would reuse event numbers: remove bridge.key too",
                directory.display()
            );
            return Err(BridgeError::new(BridgeErrorKind::Directory, message));
        }
        let log = Log::open(directory, || {
            let key = Identity::load_or_create(key_file);
            let key =
                key.map_err(|cause| BridgeError::caused_by(BridgeErrorKind::Directory, cause))?;
            Ok(ReticulumTransport::new(&key.secret_bytes())
                .identity()
                .clone())
        })?;
        let identity = log.identity().clone();
        Ok(Self {
            listener: MeshListener::open(mesh, MeshService::MESHLOG, identity, ANNOUNCE_EVERY)
                .await,
            showing,
            shared: Shared {
                log: Mutex::new(log),
                arrival: Notify::new(),
            },
        })
    }

    /// Sets the timeout of each request to the store. The minimum is 60 s. A store reached by radio needs minutes.
    #[must_use]
    pub fn store_timeout(mut self, timeout: Duration) -> Self {
        self.showing.timeout = timeout.max(STORE_TIMEOUT);
        self
    }

    /// The name under which the bridge writes events: its identity hash in hex.
    #[must_use]
    pub fn author(&self) -> String {
        inside(&author_of(self.shared.log().identity())).to_owned()
    }

    /// The address that the bridge announces.
    #[must_use]
    pub fn address(&self) -> MeshAddress {
        self.listener.address()
    }

    /// Returns the number of events in the bridge's log file.
    #[must_use]
    pub fn events(&self) -> usize {
        self.shared.log().events()
    }

    /// Runs the bridge until the log file cannot be read or written. Dropping the future at any time loses nothing.
    pub async fn run(self) -> BridgeError {
        let Self {
            shared,
            showing,
            listener,
        } = self;
        let (to_serve, mut dialled) = mpsc::channel(1);
        let dial = async {
            dial_heard(&listener, to_serve).await;
            std::future::pending().await
        };
        let serve = async {
            let mut exchanges = FuturesUnordered::new();
            loop {
                tokio::select! {
                    Some(link) = listener.accept() => exchanges.push(exchange(&shared, link, false)),
                    Some(link) = dialled.recv() => exchanges.push(exchange(&shared, link, true)),
                    Some(ended) = exchanges.next() => if let Err(error) = ended {
                        return error;
                    },
                    else => std::future::pending().await,
                }
            }
        };
        tokio::select! {
            error = serve => error,
            never = dial => never,
            Err(error) = showing.run(&shared) => error,
        }
    }
}

impl Shared {
    pub(crate) fn log(&self) -> MutexGuard<'_, Log> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
