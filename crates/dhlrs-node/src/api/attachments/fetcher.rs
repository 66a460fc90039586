//! The task that fetches all attached files of a replica.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

use dhlrs_bag::{ChangeKind, Shown};
use dhlrs_clock::RetryDelay;
use dhlrs_path::{NodeName, Path, StoreAddress, StoreName};
use dhlrs_wire::{RefusalKind, WatchedChange};
use futures_util::FutureExt;
use tokio::time::{Instant, sleep, timeout_at};

use crate::api::node_handle::NodeHandle;
use crate::api::read::watch::{Watch, WatchEvent};
use crate::api::store_handle::StoreHandle;
use crate::error::{Error, ErrorKind};

/// The pause in ms before files are tried again. It doubles from the first to the second value.
const RETRY_MS_MIN: u64 = 500;
const RETRY_MS_MAX: u64 = 15_000;

/// The first and the longest pause before the same nodes are asked again by radio.
const RADIO_PAUSE: (Duration, Duration) =
    (Duration::from_secs(120), Duration::from_secs(6 * 3_600));

/// Changed paths that are searched one by one. If there are more, the whole tree is searched.
const CHANGED_PATHS_MAX: usize = 4_096;

/// How long the node's own store may take for an answer.
const ANSWER_MS_MAX: u64 = 30_000;

/// Follows the changes of one store, and fetches the files that they name, one at a time.
pub(crate) struct Fetcher {
    node: NodeHandle,
    store: StoreHandle,
    /// Paths at and below which files may be missing.
    changed: BTreeSet<Path<'static>>,
    /// The bag nodes whose fetch has failed, each with whether the log has a warning for it.
    failed: BTreeMap<Path<'static>, bool>,
    retry_delay: RetryDelay,
    retry_at: Instant,
    /// The nodes that were reachable at the last retry, and its time.
    last_retry: (Vec<NodeName>, Instant),
    /// The least time until the same nodes are asked again by radio.
    radio_pause: Duration,
}

impl Fetcher {
    pub(crate) fn new(node: NodeHandle, store: StoreName) -> Self {
        Self {
            store: node.handle(&StoreAddress::new(node.name().clone(), store)),
            node,
            changed: BTreeSet::new(),
            failed: BTreeMap::new(),
            retry_delay: RetryDelay::new(RETRY_MS_MIN, RETRY_MS_MAX),
            retry_at: Instant::now(),
            last_retry: (Vec::new(), Instant::now()),
            radio_pause: RADIO_PAUSE.0,
        }
    }

    pub(crate) async fn run(mut self) {
        loop {
            let Err(cause) = self.follow().await;
            // The node is being shut down.
            if cause.kind() == ErrorKind::Closed {
                return;
            }
            sleep(Duration::from_millis(RETRY_MS_MAX)).await;
            tracing::warn!(
                "{}: the search for attachments failed, and begins again: {cause}",
                self.store.address()
            );
        }
    }

    async fn follow(&mut self) -> Result<Infallible, Error> {
        let mut watch = self.store.watch(Path::ROOT).await?;
        self.changed = BTreeSet::from([Path::ROOT]);
        loop {
            while let Some(path) = self.changed.pop_first() {
                self.fetch_below(&path).await?;
            }
            if !self.failed.is_empty() && Instant::now() >= self.retry_at {
                self.retry().await?;
                self.retry_at = Instant::now() + self.retry_delay.advance();
            }
            self.wait(&mut watch).await?;
        }
    }

    /// Asks all reachable nodes for the files whose fetch has failed. By radio, the same nodes are asked ever more rarely.
    async fn retry(&mut self) -> Result<(), Error> {
        let report = self.node.report_of(None, false).await?;
        let reachable: Vec<_> = report
            .status
            .routes
            .iter()
            .map(|route| route.node.clone())
            .collect();
        let (asked, asked_at) = &self.last_retry;
        if reachable != *asked || report.lines.iter().all(|line| !line.is_slow) {
            self.radio_pause = RADIO_PAUSE.0;
        } else if asked_at.elapsed() >= self.radio_pause {
            self.radio_pause = RADIO_PAUSE.1.min(2 * self.radio_pause);
        } else {
            return Ok(());
        }
        self.last_retry = (reachable, Instant::now());
        for path in self.failed.keys().cloned().collect::<Vec<_>>() {
            self.fetch_below(&path).await?;
        }
        Ok(())
    }

    /// Waits for changes, or for the time of the next retry.
    async fn wait(&mut self, watch: &mut Watch) -> Result<(), Error> {
        let mut next = match self.failed.is_empty() {
            true => Some(watch.next().await),
            false => timeout_at(self.retry_at, watch.next()).await.ok(),
        };
        while let Some(event) = next {
            match event {
                Some(WatchEvent::Changes(revision)) => {
                    let changes = revision.changes.into_iter().filter(may_name_files);
                    self.changed.extend(changes.map(|change| change.path));
                }
                Some(WatchEvent::Lagged { .. }) => _ = self.changed.insert(Path::ROOT),
                Some(WatchEvent::Ended(refusal)) => return Err(refusal.into()),
                None => return Err(Error::closed()),
            }
            if self.changed.len() > CHANGED_PATHS_MAX || self.changed.contains(&Path::ROOT) {
                self.changed = BTreeSet::from([Path::ROOT]);
            }
            next = watch.next().now_or_never();
        }
        Ok(())
    }

    async fn fetch_below(&mut self, top: &Path<'static>) -> Result<(), Error> {
        let missing = self
            .store
            .missing_attachments(top)
            .timeout(Duration::from_millis(ANSWER_MS_MAX))
            .await?;
        if !missing.iter().any(|(path, _)| path == top) {
            self.failed.remove(top);
        }
        for (path, _) in missing {
            // The node keeps a copy of each file that it passes on.
            let Err(cause) = self.store.fetch(path.clone(), tokio::io::sink()).await else {
                self.failed.remove(&path);
                continue;
            };
            if !self.failed.contains_key(&path) {
                self.retry_delay.reset();
                self.radio_pause = RADIO_PAUSE.0;
                self.retry_at = Instant::now() + self.retry_delay.advance();
            }
            // It is usual that the node with the file is away.
            let is_usual = matches!(
                cause.refusal(),
                Some(RefusalKind::NoBlob | RefusalKind::Missing)
            );
            let has_warned = self.failed.entry(path.clone()).or_default();
            if !is_usual && !std::mem::replace(has_warned, true) {
                tracing::warn!(
                    "{}/{path}: the attachment cannot be fetched yet: {cause}",
                    self.store.address()
                );
            }
        }
        Ok(())
    }
}

fn may_name_files(change: &WatchedChange) -> bool {
    let mut attributes = change.attributes.iter();
    match change.kind {
        ChangeKind::Remove | ChangeKind::Sort | ChangeKind::Resolve => false,
        // A missing file has a new path now.
        ChangeKind::Move | ChangeKind::Rename | ChangeKind::Conflict => true,
        _ if matches!(change.new, Shown::Branch { nodes: 1.. }) => true,
        _ => attributes.any(|attribute| ["blob", "size"].contains(&attribute.name.as_str())),
    }
}
