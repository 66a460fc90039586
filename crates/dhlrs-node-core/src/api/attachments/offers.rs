//! Offers the files that this node's replicas have attached to the peers that the node dials, except by radio.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_blob::BlobId;
use dhlrs_clock::{RetryDelay, Stamp};
use dhlrs_engine::Engine;
use dhlrs_path::{NodeName, StoreAddress};
use dhlrs_wire::RefusalKind;
use futures_util::future::join_all;
use tokio::sync::Mutex;
use tokio::time::{Duration, sleep};

use crate::api::attachments::copy::copy_blob;
use crate::api::node_handle::NodeHandle;
use crate::error::Error;

/// The first and the longest pause in ms before the next round. The first also gathers the files of a burst.
const PAUSE_MS_MIN: u64 = 100;
const PAUSE_MS_MAX: u64 = 30_000;
/// The maximum number of files that are offered at a time.
const FILES_IN_FLIGHT_MAX: usize = 8;

/// The offers of one node. Its task and its shutdown take turns.
#[derive(Clone, Debug)]
pub struct Offers {
    node: NodeHandle,
    progress: Arc<Mutex<BTreeMap<StoreAddress, Progress>>>,
}

/// The files of one store that one peer has got since this node started.
#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    /// The store's version of its own files at the last complete round. `None`: no round was complete.
    version: Option<u64>,
    /// The peer has the files that were attached up to this timestamp.
    upto: Stamp,
    has_warned: bool,
}

/// The files that a peer may lack, oldest first.
struct Offer {
    target: StoreAddress,
    version: u64,
    files: Vec<(Stamp, BlobId)>,
}

impl Offers {
    /// Assumes that the peers have no files yet.
    pub fn new(node: NodeHandle) -> Self {
        Self {
            node,
            progress: Arc::default(),
        }
    }

    /// Offers new files to the peers, until the node stops.
    pub async fn run(self) {
        let mut neighbours = self.node.shared.neighbours.clone();
        let mut stores = self.node.shared.published.subscribe();
        let mut retry = RetryDelay::new(PAUSE_MS_MIN, PAUSE_MS_MAX);
        loop {
            let is_done = self.round().await;
            tokio::select! {
                Ok(()) = neighbours.changed() => retry.reset(),
                Ok(()) = stores.changed() => retry.reset(),
                () = sleep(retry.advance()), if !is_done => continue,
                else => return,
            }
            sleep(Duration::from_millis(PAUSE_MS_MIN)).await;
        }
    }

    /// Sends each connected peer the files that it lacks. Returns `false` if a later round may send more: a transfer has
    /// failed, or a peer has not shown a replica yet.
    pub async fn round(&self) -> bool {
        let mut progress = self.progress.lock().await;
        let (dialled, known) = (
            self.node.shared.neighbours.borrow().dialled(),
            progress.clone(),
        );
        if dialled.is_empty() {
            return true;
        }
        let found = self
            .node
            .shared
            .with_engine(move |engine| due_offers(engine, &dialled, &known));
        let (offers, mut is_done) = found.await.unwrap_or_default();
        for offer in offers {
            let own = progress.entry(offer.target.clone()).or_default();
            if let Err(error) = self.send(&offer, own).await {
                is_done = false;
                if !error.is_outage() && !std::mem::replace(&mut own.has_warned, true) {
                    tracing::warn!(
                        "{} does not take the files of this replica: {error}",
                        offer.target
                    );
                }
            }
        }
        is_done
    }

    /// A file that the peer refuses does not hold back the others.
    async fn send(&self, offer: &Offer, progress: &mut Progress) -> Result<(), Error> {
        let own = StoreAddress::new(self.node.name().clone(), offer.target.store().clone());
        let (from, to) = (&self.node.handle(&own), &self.node.handle(&offer.target));
        let mut outcome = Ok(());
        for files in offer.files.chunks(FILES_IN_FLIGHT_MAX) {
            let blobs = BTreeSet::from_iter(files.iter().map(|(_, blob)| *blob));
            let sends = Vec::from_iter(blobs.into_iter().map(|blob| async move {
                if to.has_attachment(blob).await? || !from.has_attachment(blob).await? {
                    return Ok(());
                }
                copy_blob(from, to, blob).await
            }));
            match join_all(sends)
                .await
                .into_iter()
                .collect::<Result<(), Error>>()
            {
                Err(error) if error.is_outage() || error.refusal() == Some(RefusalKind::Denied) => {
                    return Err(error);
                }
                sent => outcome = outcome.and(sent),
            }
            if let Some((last, _)) = files.last().filter(|_| outcome.is_ok()) {
                progress.upto = *last;
            }
        }
        progress.version = outcome.is_ok().then_some(offer.version);
        outcome
    }
}

/// Also returns whether each dialled peer has shown whether it has the replicas.
fn due_offers(
    engine: &Engine,
    dialled: &BTreeSet<NodeName>,
    progress: &BTreeMap<StoreAddress, Progress>,
) -> (Vec<Offer>, bool) {
    let (mut offers, mut is_known) = (Vec::new(), true);
    for store in engine.stores() {
        let name = store.address().store();
        is_known &= dialled
            .iter()
            .all(|peer| store.replica().has_heard_from(peer));
        for (_, peer, is_slow) in engine.replica_links(name) {
            let target = StoreAddress::new(peer.name.clone(), name.clone());
            let (done, version) = (
                progress.get(&target).copied().unwrap_or_default(),
                store.replica().own_files_version(),
            );
            if dialled.contains(&peer.name) && !is_slow && done.version != Some(version) {
                let mut files = store.replica().own_files(done.upto);
                files.sort_unstable();
                offers.push(Offer {
                    target,
                    version,
                    files,
                });
            }
        }
    }
    (offers, is_known)
}
