//! The task that fetches all attached files of a replica.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

use dhlrs_bag::{Attributes, ChangeKind, Shown, Value};
use dhlrs_clock::RetryDelay;
use dhlrs_path::{NodeName, Path, StoreAddress, StoreName};
use dhlrs_wire::{ProblemKind, RefusalKind, WatchedChange, views};
use futures_util::FutureExt;
use tokio::time::{Instant, sleep, timeout_at};

use crate::api::attachments::missing::concurrent_files;
use crate::api::node_handle::NodeHandle;
use crate::api::read::watch::{Watch, WatchEvent};
use crate::api::request::RequestOptions;
use crate::api::store_handle::StoreHandle;
use crate::error::{Error, ErrorKind};

/// The initial pause in ms before failed fetches are retried. The pause doubles up to `RETRY_MS_MAX`.
const RETRY_MS_MIN: u64 = 500;
const RETRY_MS_MAX: u64 = 15_000;

/// The first and the longest pause before the same nodes are asked again by radio.
const RADIO_PAUSE: (Duration, Duration) =
    (Duration::from_secs(120), Duration::from_secs(6 * 3_600));

/// The maximum number of changed paths that are searched one by one. If there are more, the whole tree is searched.
const CHANGED_PATHS_MAX: usize = 4_096;

/// How long the node's own store may take for an answer.
const ANSWER_MS_MAX: u64 = 30_000;

/// The time between two checks for new conflicts. An attachment that loses a conflict on arrival
/// triggers no watch event.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The time in ms after which a missing file is reported as a problem. A file often arrives later than its bag node.
const MISSING_MS_MAX: u64 = 60_000;

struct FailedFetch {
    since: Instant,
    /// Whether a warning with the cause has been logged.
    has_warned: bool,
}

impl Default for FailedFetch {
    fn default() -> Self {
        Self {
            since: Instant::now(),
            has_warned: false,
        }
    }
}

/// Watches the changes of one store, and fetches the files that they refer to, one at a time.
pub struct Fetcher {
    node: NodeHandle,
    store: StoreHandle,
    /// Paths at and below which files may be missing.
    changed: BTreeSet<Path<'static>>,
    /// The bag nodes whose fetch has failed.
    failed: BTreeMap<Path<'static>, FailedFetch>,
    /// The number of failed fetches that the status shows.
    reported: usize,
    /// The value of [`views::FILE_CONFLICTS_VERSION`] before the last search for conflicts. `None`: no search has run
    /// yet.
    conflicts_version: Option<Value>,
    check_at: Instant,
    retry_delay: RetryDelay,
    retry_at: Instant,
    /// The nodes that were reachable at the last retry, and the time of that retry.
    last_retry: (Vec<NodeName>, Instant),
    /// The minimum time until the same nodes are asked again by radio.
    radio_pause: Duration,
}

impl Fetcher {
    /// Creates the fetcher of a local store.
    pub fn new(node: NodeHandle, store: StoreName) -> Self {
        Self {
            store: node.handle(&StoreAddress::new(node.name().clone(), store)),
            node,
            changed: BTreeSet::new(),
            failed: BTreeMap::new(),
            reported: 0,
            conflicts_version: None,
            check_at: Instant::now(),
            retry_delay: RetryDelay::new(RETRY_MS_MIN, RETRY_MS_MAX),
            retry_at: Instant::now(),
            last_retry: (Vec::new(), Instant::now()),
            radio_pause: RADIO_PAUSE.0,
        }
    }

    /// Runs until the node stops, or the store is removed.
    pub async fn run(mut self) {
        loop {
            let Err(cause) = self.follow().await;
            // The node is being shut down, or the store was removed.
            if cause.kind() == ErrorKind::Closed || cause.refusal() == Some(RefusalKind::NoStore) {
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
        self.conflicts_version = self.read_conflicts_version().await;
        loop {
            if Instant::now() >= self.check_at {
                self.check_conflicts().await?;
                self.report_missing().await;
                self.check_at = Instant::now() + CHECK_EVERY;
            }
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

    async fn report_missing(&mut self) {
        let limit = Duration::from_millis(MISSING_MS_MAX);
        let count = self
            .failed
            .values()
            .filter(|failed| failed.since.elapsed() >= limit)
            .count();
        if std::mem::replace(&mut self.reported, count) == count {
            return;
        }
        let store = self.store.address().store().to_string();
        let message = (count > 0)
            .then(|| format!("store {store}: attachments that this node cannot fetch: {count}"));
        self.node
            .shared
            .report_problem(ProblemKind::AttachmentsMissing, store, message)
            .await;
    }

    async fn check_conflicts(&mut self) -> Result<(), Error> {
        let version = self.read_conflicts_version().await;
        if version.is_none() || version == self.conflicts_version {
            return Ok(());
        }
        self.conflicts_version = version;
        let timeout = Duration::from_millis(ANSWER_MS_MAX);
        let files = concurrent_files(&self.store, Path::ROOT, timeout).await?;
        self.changed.extend(files.into_iter().map(|(path, _)| path));
        Ok(())
    }

    /// Returns `None` if the store does not answer. If the store has closed, the watch reports that.
    async fn read_conflicts_version(&self) -> Option<Value> {
        let options = RequestOptions::of(&self.store);
        let rows = options.view(views::FILE_CONFLICTS_VERSION, Path::ROOT, Attributes::new());
        rows.await.ok()?.pop()?.value
    }

    /// Asks all reachable nodes for the files whose fetch has failed. Over radio, repeated requests to the same nodes
    /// back off.
    async fn retry(&mut self) -> Result<(), Error> {
        let report = self.node.report_of(None, false).await?;
        let reachable: Vec<_> = report
            .routes
            .iter()
            .map(|route| route.node.clone())
            .collect();
        let (asked, asked_at) = &self.last_retry;
        if reachable != *asked || report.peers.iter().all(|peer| !peer.traffic.is_slow) {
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

    /// Waits for changes, or for the time of the next check or retry.
    async fn wait(&mut self, watch: &mut Watch) -> Result<(), Error> {
        let until = match self.failed.is_empty() {
            true => self.check_at,
            false => self.check_at.min(self.retry_at),
        };
        let mut next = timeout_at(until, watch.next()).await.ok();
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
        // A bag node with several files is done only when all its files have arrived.
        let mut done = BTreeSet::from_iter(missing.iter().map(|(path, _)| path.clone()));
        for (path, blob) in missing {
            // The node keeps a copy of each file that it passes on.
            let fetch = self.store.fetch(path.clone(), tokio::io::sink());
            let Err(cause) = fetch.transfer(blob).await else {
                continue;
            };
            done.remove(&path);
            if !self.failed.contains_key(&path) {
                self.retry_delay.reset();
                self.radio_pause = RADIO_PAUSE.0;
                self.retry_at = Instant::now() + self.retry_delay.advance();
            }
            // The node that has the file is often offline.
            let is_usual = cause.refusal() == Some(RefusalKind::NoBlob);
            let has_warned = &mut self.failed.entry(path.clone()).or_default().has_warned;
            if !is_usual && !std::mem::replace(has_warned, true) {
                tracing::warn!(
                    "{}/{path}: the attachment cannot be fetched yet: {cause}",
                    self.store.address()
                );
            }
        }
        for path in &done {
            self.failed.remove(path);
        }
        Ok(())
    }
}

fn may_name_files(change: &WatchedChange) -> bool {
    let mut attributes = change.attributes.iter();
    match change.kind {
        ChangeKind::Remove | ChangeKind::Sort | ChangeKind::Resolve => false,
        // A missing file may now be at a different path.
        ChangeKind::Move | ChangeKind::Rename | ChangeKind::Conflict => true,
        _ if matches!(change.new, Shown::Branch { nodes: 1.. }) => true,
        _ => attributes.any(|attribute| ["blob", "size"].contains(&attribute.name.as_str())),
    }
}
