//! One connection to the topic of a publication. It inspects the topic, then appends the missing records.
//!
//! Brokers can lose acknowledged records, so only the topic shows what has arrived. Reading it covers crashes of either
//! side, restored backups and overflowing backlogs alike. Kafka's transactions would cost 60 to 300 ms each.

use std::collections::{BTreeSet, HashSet};
use std::time::Duration;

use dhlrs_bag::{Snapshot, SubscriberId};
use dhlrs_node_core::internal::{Published, joined};
use dhlrs_store::{Authority, GapCause, PendingRevision, Recorded, TopicCursor, TopicFinding};
use dhlrs_transport::{
    Keeps, Look, Place, Position, ReadFrom, Reading, Record, Topic, TransportErrorKind,
};
use dhlrs_wire::Revision;
use tokio::sync::{mpsc, watch};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout};

use crate::batch_builder::{FormerEnds, Maker};
use crate::event;
use crate::task::{CHECK_EVERY, End, Ended, Progress, TopicTask};

/// The minimum interval between full key scans of a topic that appears intact.
const READ_EVERY_MIN: Duration = Duration::from_secs(60);
/// The time until the next scan, as a multiple of the last scan's duration.
const READ_REST_FACTOR: u32 = 50;
/// The number of batches queued while another batch is being appended.
const BATCHES_AHEAD: usize = 1;
/// The interval in ms for polling a store that cannot report the unpublished changes yet.
const WAIT_MS: u64 = 500;

/// How often a store is polled while it reads its spool, in ms.
const LOADING_WAIT_MS: u64 = 5;

const REPAIR: &str = "the node appends the values that the topic lacks";

/// Publishes the changes of a store until something fails.
pub(crate) async fn run(task: &TopicTask, publication: usize, progress: &mut Progress) -> Ended {
    let recorded = Recorded::new(&task.pattern).with_stamps(task.url.history());
    let mut session = Session::begin(task, publication, &recorded, progress).await?;
    loop {
        session.step(progress).await?;
    }
}

/// The publishing state of one connection.
pub(crate) struct Session<'a> {
    pub(crate) task: &'a TopicTask,
    publication: usize,
    pub(crate) recorded: &'a Recorded,
    pub(crate) topic: Box<dyn Topic>,
    /// The CloudEvents `source` of the records.
    pub(crate) source: String,
    pub(crate) subscriber: SubscriberId,
    pub(crate) is_replicated: bool,
    pub(crate) cursor: TopicCursor,
    /// The last known end position of the topic.
    pub(crate) last: Position,
    /// Records after the cursor that are already in the topic.
    there: HashSet<(u64, u64)>,
    former: FormerEnds,
    /// Keys that another producer has written to since the cursor.
    pub(crate) foreign: BTreeSet<String>,
    /// Whether a new replica takes over a topic. The topic then already contains the history that the replica is
    /// receiving.
    skips_backlog: bool,
    /// See [`Lacking::spares_keys`](dhlrs_store::Lacking::spares_keys).
    pub(crate) spares_keys: bool,
    published: watch::Receiver<Published>,
    /// Where the topic ended at the last check. `None`: this session has not checked the topic yet.
    checked: Option<Position>,
    check_at: Instant,
    /// The time of the next full key scan, which happens even if the topic's first and last positions look correct.
    read_at: Instant,
}

impl<'a> Session<'a> {
    async fn begin(
        task: &'a TopicTask,
        publication: usize,
        recorded: &'a Recorded,
        progress: &mut Progress,
    ) -> Result<Self, End> {
        let TopicTask { shared, store, .. } = task;
        let published = shared.published.get(store).ok_or(End::Node)?;
        let (cursor, subscriber, is_replicated) = loop {
            let known = task
                .with_store(move |store| {
                    let cursor = store.topic_cursor(publication)?.clone();
                    let is_replicated = store.authority() == Authority::Replicated;
                    Some((
                        cursor,
                        store.publishing_subscriber(publication)?,
                        is_replicated,
                    ))
                })
                .await?;
            match known {
                Some(known) => break known,
                None => tokio::time::sleep(Duration::from_millis(WAIT_MS)).await,
            }
        };
        let topic = task.open(Keeps::Publication).await?;
        if is_replicated && cursor.differs && !progress.has_topic {
            task.meet_neighbours().await;
        }
        let mut session = Self {
            task,
            publication,
            recorded,
            topic,
            source: format!("{}/{store}", task.node()),
            subscriber,
            is_replicated,
            cursor,
            last: Position::start(),
            there: HashSet::new(),
            former: FormerEnds::new(),
            foreign: BTreeSet::new(),
            skips_backlog: false,
            spares_keys: false,
            published,
            checked: None,
            check_at: Instant::now(),
            read_at: Instant::now() + READ_EVERY_MIN,
        };
        session.look(progress.has_topic).await?;
        Ok(session)
    }

    pub(crate) fn revision(&self, number: u64) -> Revision {
        let incarnation = self.published.borrow().revision.incarnation;
        Revision {
            incarnation,
            number,
        }
    }

    /// Inspects the topic for a rollback, for records that arrived without being acknowledged, and for other writers.
    async fn look(&mut self, has_topic: bool) -> Result<(), End> {
        let ends = self.task.with_store(|store| Some(store.incarnation_ends()));
        let ends = ends.await?.unwrap_or_default();
        let known = self.cursor.position.as_deref().map(str::parse::<Position>);
        let known = known.and_then(Result::ok);
        let look = match &known {
            Some(at) => self.topic.look(at).await?,
            None => Look::RolledBack,
        };
        let (Look::Stands(_), Some(at)) = (look, known) else {
            return self.look_at_end(&ends).await;
        };
        self.last = at.clone();
        let mut records = self.topic.read(ReadFrom::After(at)).await?;
        let (mut has_gap, is_strong, published) =
            (false, self.task.lead.is_some(), self.cursor.revision);
        let mut is_restored = false;
        loop {
            match records.next().await? {
                Reading::Record { position, record } => {
                    self.last.advance(&position);
                    match record.header("source") {
                        Some(source)
                            if source == self.source && event::is_of_history(&record, &ends) =>
                        {
                            let number = event::own_number(&record);
                            // A former leader has appended stale records after newer values.
                            self.cursor.differs |= is_strong
                                && number.is_none_or(|(revision, _)| revision <= published);
                            self.there.extend(number);
                            if let Some(number) = number
                                && !self.is_kafka()
                            {
                                // Earlier records reached the topic too, even if the topic has dropped them since.
                                self.has_upto(number);
                                self.note_position();
                                has_gap = false;
                            }
                        }
                        Some(rival) if has_topic => {
                            return Err(End::Stopped(format!(
                                "{rival} also publishes to the topic, which can have only one publisher: give one of \
                                 the publishers another topic, and each node a name of its own, then restart this node"
                            )));
                        }
                        // The record comes from the previous publisher, or from a program that is
                        // not a publisher.
                        former => {
                            if let Some(former) = former.filter(|former| *former != self.source) {
                                self.task.warn_once(&format!(
                                    "{former} has published to the topic before; from now on the topic reflects \
                                     only this store"
                                ));
                            }
                            self.cursor.differs = true;
                            self.note_former(&record);
                            is_restored |= former == Some(&self.source);
                            self.foreign.extend(record.key);
                        }
                    }
                }
                Reading::End => {
                    // The missing records may have been this store's.
                    self.cursor.differs |= has_gap || is_restored;
                    if is_restored && self.task.url.history() {
                        self.note(TopicFinding::Gap(GapCause::RestoredSource))
                            .await?;
                    }
                    return Ok(());
                }
                _ => has_gap = true,
            }
        }
    }

    /// Continues at the end of a topic that is new to the store, or has lost the cursor's position.
    async fn look_at_end(&mut self, ends: &[Revision]) -> Result<(), End> {
        self.cursor.differs = true;
        self.last = self.topic.newest().await?;
        let is_new = self.cursor.position.is_none();
        if is_new {
            // The topic may have the values of an earlier publisher, even if its last record is gone or is this store's.
            self.note(TopicFinding::OtherPublisher).await?;
        } else {
            self.note_loss().await?;
        }
        let Look::Stands(records) = self.topic.look(&self.last).await? else {
            return Ok(());
        };
        for record in &records {
            match record.header("source") {
                None if is_new => {
                    return Err(End::Stopped(
                        "another program has written to the topic, and publishing would remove the topic's values \
                         that are not in the store: publish to another topic, then restart this node"
                            .to_owned(),
                    ));
                }
                // Part of the backlog has reached the topic, but the cursor does not record that.
                Some(source) if source == self.source && event::is_of_history(record, ends) => {
                    if let Some(number) = event::own_number(record).filter(|_| !self.is_kafka()) {
                        self.has_upto(number);
                    }
                }
                source => {
                    self.note_former(record);
                    // Another replica of this store has published the same data.
                    let store = source.and_then(|source| source.rsplit('/').next());
                    self.skips_backlog =
                        is_new && self.is_replicated && store == Some(self.task.store.as_str());
                }
            }
        }
        Ok(())
    }

    fn note_former(&mut self, record: &Record) {
        if record.header("source") == Some(&self.source)
            && let Some((incarnation, id)) =
                event::incarnation(record).zip(event::own_number(record))
        {
            let last = self.former.entry(incarnation).or_default();
            *last = id.max(*last);
        }
    }

    /// Publishing the current values repairs a topic that has lost records, unless the topic must keep the full
    /// history.
    async fn note_loss(&self) -> Result<(), End> {
        self.task.warn_of_loss(REPAIR);
        if self.task.url.history() {
            self.note(TopicFinding::Gap(GapCause::RestoredTarget))
                .await?;
        }
        Ok(())
    }

    pub(crate) async fn note(&self, finding: TopicFinding) -> Result<(), End> {
        let publication = self.publication;
        let noted = self.task.with_store(move |store| {
            store.note_topic(publication, finding);
            Some(())
        });
        noted.await.map(drop)
    }

    /// Notes that the topic contains the record with this revision and number, and all earlier records.
    fn has_upto(&mut self, (revision, number): (u64, u64)) {
        let before = revision.saturating_sub(1);
        let known = (self.cursor.revision, self.cursor.records_of_next);
        if (before, number + 1) > known {
            (self.cursor.revision, self.cursor.records_of_next) = (before, number + 1);
        }
    }

    /// Whether the topic ends with the last record that this session appended or saw.
    fn ends_at(&self, newest: &Position) -> bool {
        if !self.is_kafka() {
            return *newest == self.last;
        }
        // Some partitions have no known timestamp.
        let is_known = |place: &Place| {
            let known = self.last.place(place.partition);
            known.is_some_and(|known| known.offset == place.offset)
        };
        newest.places().iter().all(is_known)
    }

    /// Kafka orders records only per key.
    fn is_kafka(&self) -> bool {
        self.task.url.scheme().starts_with("kafka")
    }

    async fn step(&mut self, progress: &mut Progress) -> Result<(), End> {
        // Each later revision wakes this task.
        self.published.borrow_and_update();
        let publication = self.publication;
        let mut cursor = self.cursor.clone();
        if self.skips_backlog {
            cursor.revision = u64::MAX;
        }
        let lacking = self
            .task
            .with_store(move |store| store.lacking(publication, cursor));
        let Some(lacking) = lacking.await? else {
            return self.wait(Duration::from_millis(WAIT_MS)).await;
        };
        self.cursor = lacking.cursor;
        self.spares_keys = lacking.spares_keys;
        let differs = self.cursor.differs;
        // From here on, any other producer on the topic is a conflict.
        progress.has_topic |= !differs;
        let last = lacking.revisions.last().map(PendingRevision::number);
        if let Some(last) = last {
            match self.publish(lacking.revisions, progress).await {
                Err(End::Broker(error)) if error.kind() == TransportErrorKind::Duplicate => {
                    self.skip_repeated(last).await?
                }
                published => published?,
            }
        }
        match lacking.tree {
            Some((tree, revision)) if differs => {
                return self.repair(&tree, revision, progress).await;
            }
            Some((tree, _)) if self.check_if_due(&tree).await? => return Ok(()),
            _ if last.is_some() => return Ok(()),
            _ => {}
        }
        if lacking.is_loading {
            return self.wait(Duration::from_millis(LOADING_WAIT_MS)).await;
        }
        self.task.report_running(progress, true).await?;
        let until_check = self.check_at.saturating_duration_since(Instant::now());
        let wait = Duration::from_millis(WAIT_MS);
        self.wait(if differs { wait } else { until_check.max(wait) })
            .await
    }

    /// Waits for the next revision, at most for this time.
    async fn wait(&mut self, time: Duration) -> Result<(), End> {
        match timeout(time, self.published.changed()).await {
            Ok(Err(_)) => Err(End::Node),
            _ => Ok(()),
        }
    }

    /// Skips revisions whose ids the topic has already seen, for example after a backup was
    /// restored.
    async fn skip_repeated(&mut self, last: u64) -> Result<(), End> {
        self.task.warn_once(
            "the broker refuses changes as duplicates: the current values are published instead",
        );
        self.note(TopicFinding::Gap(GapCause::RestoredSource))
            .await?;
        self.last = self.topic.newest().await?;
        self.cursor.revision = last;
        self.cursor.records_of_next = 0;
        self.cursor.differs = true;
        Ok(())
    }

    async fn repair(
        &mut self,
        tree: &Snapshot,
        revision: u64,
        progress: &mut Progress,
    ) -> Result<(), End> {
        self.compare(tree, revision, progress).await?;
        self.checked = Some(self.last.clone());
        self.check_at = Instant::now() + CHECK_EVERY;
        self.there.clear();
        self.skips_backlog = false;
        progress.has_topic = true;
        Ok(())
    }

    /// Checks that the topic still matches the published `tree`. Returns whether the topic has to be repaired.
    async fn check_if_due(&mut self, tree: &Snapshot) -> Result<bool, End> {
        if self.cursor.differs || Instant::now() < self.check_at {
            return Ok(false);
        }
        if !self.stands(&self.last).await? || !self.ends_at(&self.topic.newest().await?) {
            return Err(End::Again);
        }
        // Kafka can return the newest records only by a full read, and cannot purge individual
        // keys.
        let trusts_ends = self.is_kafka() && self.task.url.history();
        // The history before this connection is unknown. Only the keys distinguish a loss from retention.
        let is_sure = match self.checked.replace(self.last.clone()) {
            Some(checked) => self.topic.keeps_any(&checked).await? && self.stands(&checked).await?,
            None => trusts_ends && self.topic.keeps_any(&self.last).await?,
        };
        // Purging some keys does not change the topic's first and last positions.
        if !is_sure || !trusts_ends && Instant::now() >= self.read_at {
            let began = Instant::now();
            if !self.shows(tree).await? {
                self.note_loss().await?;
                self.cursor.differs = true;
            }
            self.read_at = Instant::now() + READ_EVERY_MIN.max(began.elapsed() * READ_REST_FACTOR);
        }
        self.check_at = Instant::now() + CHECK_EVERY;
        Ok(self.cursor.differs)
    }

    async fn stands(&self, at: &Position) -> Result<bool, End> {
        Ok(matches!(self.topic.look(at).await?, Look::Stands(_)))
    }

    /// Appends the records of these revisions that the topic lacks.
    async fn publish(
        &mut self,
        revisions: Vec<PendingRevision>,
        progress: &mut Progress,
    ) -> Result<(), End> {
        let mut maker = Maker {
            recorded: self.recorded.clone(),
            source: self.source.clone(),
            subscriber: self.subscriber,
            body_bytes_max: self.topic.body_bytes_max(),
            there: std::mem::take(&mut self.there),
            former: self.former.clone(),
        };
        let from = (self.cursor.revision, self.cursor.records_of_next);
        let (give, mut made) = mpsc::channel(BATCHES_AHEAD);
        let making = spawn_blocking(move || {
            let give = |batch| give.blocking_send(batch).is_ok();
            maker.make(&revisions, from, give);
            maker.there
        });
        while let Some(batch) = made.recv().await {
            self.append(batch.records, progress).await?;
            (self.cursor.revision, self.cursor.records_of_next) = batch.upto;
        }
        self.there = joined(making.await).ok_or(End::Node)?;
        if self.there.is_empty() {
            self.note_position();
        }
        Ok(())
    }

    /// Advances the cursor past the previous leader's records. The next leader would otherwise
    /// treat them as late arrivals.
    fn note_position(&mut self) {
        if self.task.lead.is_some() {
            self.cursor.position = Some(self.last.to_string());
        }
    }

    pub(crate) async fn append(
        &mut self,
        records: Vec<Record>,
        progress: &mut Progress,
    ) -> Result<(), End> {
        if records.is_empty() {
            return Ok(());
        }
        let count = records.len() as u64;
        let position = self.topic.append(records, Some(&self.last)).await?;
        let is_later = |place: &Place| {
            let known = self.last.place(place.partition);
            known.is_none_or(|known| known.offset < place.offset)
        };
        // Other brokers refuse an append if the expected end of the topic no longer exists.
        if self.is_kafka() && !position.places().iter().all(is_later) {
            // The topic was deleted, and created anew.
            return Err(End::Again);
        }
        // Kafka also accepts the records that a former leader sends late.
        let offsets = position.places().iter().filter_map(|place| {
            Some(
                place
                    .offset
                    .saturating_sub(self.last.place(place.partition)?.offset),
            )
        });
        self.cursor.differs |=
            self.task.lead.is_some() && self.is_kafka() && offsets.sum::<u64>() > count;
        self.last.advance(&position);
        progress.position = self.last.to_string();
        self.cursor.position = Some(progress.position.clone());
        progress.records += count;
        self.task.report_running(progress, false).await
    }
}
