//! One `--publish`: keeps a retained message at the broker for each match of a pattern.
//!
//! The broker keeps the name of a message's sender. So its replay shows which topics the node has published, and the node saves
//! no list of them.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Tree;
use dhlrs_node_core::{NodeHandle, Watch, WatchEvent};
use dhlrs_path::{Path, Pattern, StoreAddress};
use dhlrs_transport::{
    IncomingMessage, MessagePurpose, OutgoingMessage, PublishOutcome, TransportError,
    TransportErrorKind,
};
use dhlrs_wire::PartPhase;
use futures_util::FutureExt;
use tokio::sync::mpsc;
use tokio::time::{Duration, Instant, sleep, sleep_until, timeout};

use super::filters::covers;
use super::levels::TopicMap;
use super::payload;
use super::port::Link;
use super::row::Row;
use crate::task::{End, Ended, TopicTask};

/// The maximum number of messages that wait for the broker's answer together.
const BATCH_MESSAGES_MAX: usize = 64;
/// A batch is sent once its payloads have this size, so that a slow link answers it in time.
const BATCH_BYTES_MAX: usize = 64 << 10;
/// The maximum number of events of the store that are gathered before their records are compared.
const EVENTS_MAX: usize = 4_096;
/// The pause before a postponed record or an ended watch is tried again.
const RETRY_TIME: Duration = Duration::from_secs(1);
/// The interval at which an idle publication lets old problems end.
const IDLE_TIME: Duration = Duration::from_secs(60);
/// A broker with a full queue drops its answers. After this time without them, the node connects again.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(60);

/// The retained messages of a publication's topics, by the paths of their records.
pub(super) type AtBroker = BTreeMap<String, Retained>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Retained {
    /// `None`: the node may have replaced the message since the broker has read it.
    payload: Option<blake3::Hash>,
    /// Whether this node has published the message.
    is_own: bool,
}

/// Collects the replay for a publication.
pub(super) struct ReadBack {
    map: TopicMap,
    client: String,
    found: AtBroker,
    publisher: mpsc::Sender<AtBroker>,
}

impl ReadBack {
    pub(super) fn note(&mut self, replay: &IncomingMessage) {
        if covers(&self.map.filter, &replay.topic)
            && let Ok(path) = self.map.path_of(&replay.topic, str::to_owned)
        {
            let retained = Retained {
                payload: Some(blake3::hash(&replay.payload)),
                is_own: replay.source.as_ref() == Some(&self.client),
            };
            self.found.insert(path.to_string(), retained);
        }
    }

    /// Passes the messages since the last call to the publisher. The first call lets it begin.
    pub(super) fn deliver(&mut self) {
        // A connection calls this twice, and the channel has room for that.
        _ = self.publisher.try_send(std::mem::take(&mut self.found));
    }
}

pub(super) struct Publisher {
    pub(super) row: Row,
    pub(super) map: TopicMap,
    /// The records that were in flight when a connection ended. Each is sent alone.
    suspects: BTreeSet<String>,
    /// The payloads because of which the broker has closed a connection. They are not sent again.
    fatal: BTreeMap<String, blake3::Hash>,
    /// The records that the broker has declined, or that an incomplete store lacks.
    postponed: BTreeSet<String>,
}

/// The state of a publisher that lasts for one connection.
struct Connection<'a> {
    link: &'a Link,
    client: &'a str,
    known: AtBroker,
    replays: mpsc::Receiver<AtBroker>,
}

impl Publisher {
    pub(super) fn new(task: TopicTask, map: TopicMap) -> Self {
        Self {
            row: Row::new(task),
            map,
            suspects: BTreeSet::new(),
            fatal: BTreeMap::new(),
            postponed: BTreeSet::new(),
        }
    }

    pub(super) fn read_back(&self, client: &str) -> (ReadBack, mpsc::Receiver<AtBroker>) {
        let (publisher, replays) = mpsc::channel(2);
        let read_back = ReadBack {
            map: self.map.clone(),
            client: client.to_owned(),
            found: AtBroker::new(),
            publisher,
        };
        (read_back, replays)
    }

    /// Publishes over one connection.
    pub(super) async fn run(
        &mut self,
        link: &Link,
        client: &str,
        mut replays: mpsc::Receiver<AtBroker>,
    ) -> Ended {
        let known = replays.recv().await.ok_or(End::Again)?;
        let mut connection = Connection {
            link,
            client,
            known,
            replays,
        };
        let task = &self.row.task;
        let address = StoreAddress::new(task.shared.node.clone(), task.store.clone());
        let store = NodeHandle::new(task.shared.clone()).handle(&address);
        let top = self.map.pattern.literal_prefix().into_owned();
        loop {
            match store.watch(top.clone()).covering_positions(true).await {
                Ok(watch) => self.follow(watch, &top, &mut connection).await?,
                // Other options go on using the connection.
                Err(error) => {
                    self.row
                        .report(
                            PartPhase::Waiting,
                            &format!("waiting for the store: {error}"),
                        )
                        .await?
                }
            }
            sleep(RETRY_TIME).await;
        }
    }

    /// Publishes all records below `top`, and then the changed ones until the watch ends.
    async fn follow(
        &mut self,
        mut watch: Watch,
        top: &Path<'static>,
        connection: &mut Connection<'_>,
    ) -> Result<(), End> {
        let mut changed = Some(BTreeSet::from([top.clone()]));
        let mut wake_at = Instant::now() + IDLE_TIME;
        while let Some(paths) = changed {
            self.publish(&paths, connection).await?;
            self.row.report_running().await?;
            if !self.postponed.is_empty() {
                wake_at = wake_at.min(Instant::now() + RETRY_TIME);
            }
            changed = tokio::select! {
                paths = next_changes(&mut watch, top, self.map.depth()) => paths,
                Some(late) = connection.replays.recv() => Some(connection.add_late(late)),
                () = sleep_until(wake_at) => {
                    wake_at = Instant::now() + IDLE_TIME;
                    Some(paths_of(&std::mem::take(&mut self.postponed)))
                }
            };
        }
        Ok(())
    }

    /// Returns the paths of the stored and the published records at or below a path.
    fn records_at(&self, path: &Path<'static>, tree: &Tree, known: &AtBroker) -> Vec<String> {
        if path.depth() >= self.map.depth() || !self.map.pattern.intersects_subtree(path) {
            return Vec::from_iter(
                self.map
                    .pattern
                    .matches_path(path)
                    .then(|| path.to_string()),
            );
        }
        let steps = path
            .step_texts()
            .chain(self.map.pattern.step_texts().skip(path.depth()));
        let narrowed = Pattern::parse(&Vec::from_iter(steps).join("."));
        let stored = tree.query(narrowed.as_ref().unwrap_or(&self.map.pattern));
        let later = known.range(path.to_string()..).map(|(known, _)| known);
        let published = later.take_while(|known| known.starts_with(path.as_str()));
        stored
            .map(|record| record.path().to_string())
            .chain(published.cloned())
            .collect()
    }

    /// Sends the records at or below these paths that differ from the broker.
    async fn publish(
        &mut self,
        paths: &BTreeSet<Path<'static>>,
        connection: &mut Connection<'_>,
    ) -> Result<(), End> {
        let is_complete = self
            .row
            .task
            .with_store(|store| Some(!store.is_incomplete()))
            .await?
            == Some(true);
        let tree = self.row.tree().await?;
        let records = paths
            .iter()
            .flat_map(|path| self.records_at(path, &tree, &connection.known));
        let mut batch = Vec::new();
        for record in BTreeSet::from_iter(records) {
            match self.message_of(&record, &tree, connection) {
                Ok(Some(message)) if message.payload.is_empty() && !is_complete => {
                    _ = self.postponed.insert(record)
                }
                Ok(Some(message)) if self.suspects.remove(&record) => {
                    self.send(vec![(record, message)], connection).await?
                }
                Ok(Some(message)) => batch.push((record, message)),
                Ok(None) => tokio::task::coop::consume_budget().await,
                Err(why) => self.row.refuse(&record, "sent", &why).await,
            }
            let bytes: usize = batch.iter().map(|(_, message)| message.payload.len()).sum();
            if batch.len() == BATCH_MESSAGES_MAX || bytes >= BATCH_BYTES_MAX {
                self.send(std::mem::take(&mut batch), connection).await?;
            }
        }
        self.send(batch, connection).await
    }

    /// `None`: the broker needs no message. The error says why the record cannot be one.
    fn message_of(
        &self,
        record: &str,
        tree: &Tree,
        connection: &Connection<'_>,
    ) -> Result<Option<OutgoingMessage>, String> {
        let known = connection.known.get(record);
        let path = Path::parse(record).map_err(|cause| cause.to_string())?;
        let payload = match tree.node(&path) {
            Some(node) => payload::of_node(node)?,
            None if known.is_some_and(|known| known.is_own) => Vec::new(),
            None => return Ok(None),
        };
        let hash = blake3::hash(&payload);
        if known.is_some_and(|known| known.payload == Some(hash)) {
            return Ok(None);
        }
        if self.fatal.get(record) == Some(&hash) {
            return Err("the broker has closed a connection because of it".to_owned());
        }
        Ok(Some(OutgoingMessage {
            topic: self.map.topic_of(&path, |label| label)?,
            payload: payload.into(),
            source: connection.client.to_owned(),
            purpose: MessagePurpose::State,
        }))
    }

    async fn send(
        &mut self,
        batch: Vec<(String, OutgoingMessage)>,
        connection: &mut Connection<'_>,
    ) -> Result<(), End> {
        if batch.is_empty() {
            return Ok(());
        }
        // The end of the connection may drop this future.
        self.suspects
            .extend(batch.iter().map(|(record, _)| record.clone()));
        let messages = batch.iter().map(|(_, message)| message.clone());
        let silence = || {
            TransportError::new(
                TransportErrorKind::Closed,
                "the broker does not answer published messages",
            )
        };
        let outcomes = timeout(ANSWER_TIME_MAX, connection.link.publish(messages.collect())).await;
        let outcomes = outcomes.map_err(|_| silence())?.inspect_err(|error| {
            if let ([(record, message)], TransportErrorKind::BadRecord) = (&batch[..], error.kind())
            {
                self.fatal
                    .insert(record.clone(), blake3::hash(&message.payload));
            }
        });
        for ((record, message), outcome) in batch.into_iter().zip(outcomes?) {
            self.suspects.remove(&record);
            if let PublishOutcome::Declined(_) = outcome {
                self.postponed.insert(record.clone());
            }
            if let PublishOutcome::Refused(why) | PublishOutcome::Declined(why) = outcome {
                self.row.refuse(&record, "sent", &why).await;
                continue;
            }
            self.row.count(true);
            connection.note_sent(record, &message.payload);
        }
        Ok(())
    }
}

impl Connection<'_> {
    fn note_sent(&mut self, record: String, payload: &[u8]) {
        if payload.is_empty() {
            self.known.remove(&record);
            return;
        }
        let retained = Retained {
            payload: Some(blake3::hash(payload)),
            is_own: true,
        };
        self.known.insert(record, retained);
    }

    /// Adds the messages that were replayed after the publisher had begun, and returns their records.
    fn add_late(&mut self, late: AtBroker) -> BTreeSet<Path<'static>> {
        let paths = paths_of(late.keys());
        for (record, retained) in late {
            let unsure = Retained {
                payload: None,
                ..retained
            };
            self.known.entry(record).or_insert(unsure);
        }
        paths
    }
}

fn paths_of<'a>(records: impl IntoIterator<Item = &'a String>) -> BTreeSet<Path<'static>> {
    records
        .into_iter()
        .filter_map(|record| record.parse().ok())
        .collect()
}

/// Waits for changes, and returns their paths, cut at the depth of the records. `None`: the watch has ended.
async fn next_changes(
    watch: &mut Watch,
    top: &Path<'static>,
    depth: usize,
) -> Option<BTreeSet<Path<'static>>> {
    let first = watch.next().await?;
    let ready = std::iter::from_fn(|| watch.next().now_or_never().flatten());
    let mut paths = BTreeSet::new();
    for event in [first].into_iter().chain(ready.take(EVENTS_MAX)) {
        match event {
            WatchEvent::Changes(revision) => {
                let touched = revision
                    .changes
                    .iter()
                    .flat_map(|change| change.old_path.iter().chain([&change.path]));
                paths.extend(touched.map(|path| path.head(depth).into_owned()));
            }
            WatchEvent::Lagged { .. } => _ = paths.insert(top.clone()),
            WatchEvent::Ended(_) => return None,
        }
    }
    Some(paths)
}
