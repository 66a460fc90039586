//! The state of one topic, and its entry in the status.

pub(crate) mod losses;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use dhlrs_node_core::internal::{Shared, TopicUse};
use dhlrs_path::{NodeName, Pattern, PatternStep, StoreName};
use dhlrs_store::Store;
use dhlrs_transport::{Keeps, Registry, Topic, TransportError, TransportErrorKind, TransportUrl};
use dhlrs_wire::MessageCounts;
use dhlrs_wire::{PartPhase, TopicStatus};
use tokio::time::{Duration, Instant, sleep, timeout};
use tracing::warn;

use crate::task::losses::Losses;

/// How often the status of a busy topic is reported, in ms.
pub(crate) const REPORT_INTERVAL_MS: u64 = 1_000;

/// How often a session checks that its view of the topic is still valid. An administrator may have emptied or recreated the
/// topic.
pub(crate) const CHECK_EVERY: Duration = Duration::from_secs(10);

/// How long a replica waits for its first neighbour, and then for that neighbour's state, in ms.
const MEET_MS: u64 = 5_000;
const HEAR_MS: u64 = 1_000;

/// Why a session with a topic has ended.
#[derive(Debug)]
pub(crate) enum End {
    /// The node is stopping.
    Node,
    /// This member no longer leads the strong store.
    Deposed,
    /// Another program has changed the topic, so the topic must be inspected again.
    Again,
    /// The broker failed, or refused a request.
    Broker(TransportError),
    /// The store currently accepts no writes.
    Store(String),
    /// Continuing would do harm, so the task must not retry.
    Stopped(String),
}

/// The result of a session, which runs until something fails.
pub(crate) type Ended = Result<std::convert::Infallible, End>;

impl From<TransportError> for End {
    fn from(error: TransportError) -> Self {
        match error.kind() {
            TransportErrorKind::Conflict => Self::Again,
            _ => Self::Broker(error),
        }
    }
}

/// A topic and the store that uses it.
pub(crate) struct TopicTask {
    pub(crate) shared: Arc<Shared>,
    pub(crate) registry: Arc<Registry>,
    /// The topic's index among the topics of the process.
    pub(crate) number: usize,
    pub(crate) store: StoreName,
    /// The bag nodes that are published, or that commands may write.
    pub(crate) pattern: Pattern,
    pub(crate) url: TransportUrl,
    pub(crate) used_for: TopicUse,
    /// Whether the topic is saved, and this start has omitted it.
    pub(crate) is_paused: bool,
    pub(crate) seed: u64,
    /// The warnings that were already logged, so that they are not repeated each time the topic is reopened after a
    /// lost connection.
    pub(crate) warned: Mutex<BTreeSet<String>>,
    /// The leadership term under which the task works. `None`: the store is not strong, or this member does not lead.
    pub(crate) lead: Option<u64>,
}

/// The state that one session passes on to the next.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// Whether the session has started to use the topic.
    pub(crate) has_topic: bool,
    /// The number of records that were appended or consumed.
    pub(crate) records: u64,
    pub(crate) refused: u64,
    /// The number of events that the store or the topic lacks, if known.
    pub(crate) lag: u64,
    /// The position of the newest record, in the topic's notation.
    pub(crate) position: String,
    pub(crate) counts: MessageCounts,
    pub(crate) losses: Losses,
    /// When the status was last reported.
    pub(crate) reported_at: Option<Instant>,
    /// Whether the status reports a failure, and the topic has not worked since.
    pub(crate) is_waiting: bool,
}

impl TopicTask {
    /// The name under which the store writes. All members of a cluster use the same name.
    pub(crate) fn node(&self) -> &NodeName {
        self.lead
            .and(self.shared.any.as_ref())
            .unwrap_or(&self.shared.node)
    }

    /// Connects to the topic, and reports any settings that do not suit its use.
    pub(crate) async fn open(&self, keeps: Keeps) -> Result<Box<dyn Topic>, End> {
        let topic = self.registry.topic(&self.url, keeps).await?;
        for warning in topic.warnings() {
            self.warn_once(warning);
        }
        // With other patterns, no record key is a descendant of another record key.
        if topic.partitions() > 1
            && self
                .pattern
                .steps()
                .any(|step| step == PatternStep::AnyDepth)
        {
            self.warn_once(&format!(
                "the topic has {} partitions, so readers may receive the changes of a bag node and of its \
                 descendants out of order: use a topic with one partition, or a pattern without **",
                topic.partitions()
            ));
        }
        Ok(topic)
    }

    pub(crate) fn warn_of_loss(&self, remedy: &str) {
        warn!(store = %self.store, topic = %self.url, "the topic was emptied, recreated or rolled back: {remedy}");
    }

    pub(crate) fn warn_once(&self, warning: &str) {
        let mut warned = self.warned.lock().unwrap_or_else(PoisonError::into_inner);
        if warned.insert(warning.to_owned()) {
            warn!(store = %self.store, topic = %self.url, "{warning}");
        }
    }

    /// Gives neighbours time to report events that the replica lacks, before a topic is reconciled with the replica.
    pub(crate) async fn meet_neighbours(&self) {
        let mut neighbours = self.shared.neighbours.clone();
        let met = neighbours.wait_for(|now| now.first().is_some());
        if timeout(Duration::from_millis(MEET_MS), met).await.is_ok() {
            sleep(Duration::from_millis(HEAR_MS)).await;
        }
    }

    /// Reports the topic in the status. `state` is a human-readable description of the phase.
    pub(crate) async fn report(
        &self,
        progress: &mut Progress,
        phase: PartPhase,
        state: &str,
    ) -> Result<(), End> {
        // A new attempt does not clear the problem, so that an alert on the problem does not flap.
        if progress.is_waiting && phase == PartPhase::Starting {
            return Ok(());
        }
        progress.is_waiting = phase == PartPhase::Waiting;
        progress.reported_at = Some(Instant::now());
        let used_for = match self.used_for {
            TopicUse::Changes(_) | TopicUse::State => "publish",
            TopicUse::Commands | TopicUse::Messages => "consume",
            TopicUse::Replicas => "replicate",
        };
        let status = TopicStatus {
            store: self.store.to_string(),
            pattern: self.pattern.to_string(),
            url: self.url.to_string(),
            used_for: used_for.to_owned(),
            state: state.to_owned(),
            position: progress.position.clone(),
            waiting: progress.lag,
            refused: progress.refused,
            phase,
            counts: matches!(self.used_for, TopicUse::Messages | TopicUse::State)
                .then_some(progress.counts),
        };
        let number = self.number;
        let publication = match self.used_for {
            TopicUse::Changes(publication) => Some(publication),
            _ => None,
        };
        let reporting = (self.shared)
            .with_engine(move |engine| engine.report_topic(number, status, publication));
        reporting.await.map_err(|_| End::Node)
    }

    /// Reports the status of a working topic periodically, and when it becomes idle.
    pub(crate) async fn report_running(
        &self,
        progress: &mut Progress,
        is_idle: bool,
    ) -> Result<(), End> {
        let reported_at = progress.reported_at.filter(|_| !is_idle);
        let is_due =
            reported_at.is_none_or(|at| at.elapsed() >= Duration::from_millis(REPORT_INTERVAL_MS));
        if is_due {
            self.report(progress, PartPhase::Running, "running").await?;
        }
        Ok(())
    }

    /// Runs a closure on the store, between two of its inputs.
    pub(crate) async fn with_store<T: Send + 'static>(
        &self,
        run: impl FnOnce(&mut Store) -> Option<T> + Send + 'static,
    ) -> Result<Option<T>, End> {
        let (name, lead) = (self.store.clone(), self.lead);
        let done = self
            .shared
            .with_engine(move |engine| match engine.store_mut(&name) {
                Some(store) if lead.is_some() && store.lead() != lead => Err(End::Deposed),
                store => Ok(store.and_then(run)),
            });
        done.await.map_err(|_| End::Node)?
    }
}
