//! One connection to a topic through which replicas synchronise without being online together.

use std::collections::VecDeque;
use std::future::pending;

use bytes::Bytes;
use dhlrs_engine::{
    Meeting, MeetingInput, MeetingOutput, MeetingRecord, ToTopic, checkpoint_records,
};
use dhlrs_feed::FeedLinkId;
use dhlrs_node_core::internal::Clock;
use dhlrs_path::NodeName;
use dhlrs_store::TOPIC_RECORD_BYTES_MAX;
use dhlrs_transport::{Keeps, Look, Position, ReadFrom, Reading, Record, Records, Topic};
use dhlrs_wire::PartPhase;
use tokio::sync::mpsc;
use tokio::time::{Duration, Instant, sleep, sleep_until};
use tracing::warn;

use crate::event::REPLICA;
use crate::task::{CHECK_EVERY, End, Ended, Progress, TopicTask};

/// The capacity of the queue from the replica to this task. The replica resends messages that do not fit.
const MESSAGES_MAX: usize = 1_024;
/// The interval for polling a store that is not open yet, in ms.
const WAIT_MS: u64 = 500;
/// The header that marks checkpoint records. It contains the number of the compaction point and the number of the
/// record.
const CHECKPOINT: &str = "checkpoint";
/// The number of checkpoint records that are appended at once.
const CHECKPOINT_RECORDS: usize = 8;

type Input = MeetingInput<Position>;
type Outputs = VecDeque<MeetingOutput<Position>>;

/// Exchanges missing events between the store and the topic until an error occurs.
pub(crate) async fn run(task: &TopicTask, progress: &mut Progress) -> Ended {
    let mut session = Session::begin(task).await?;
    let end = loop {
        if let Err(end) = session.step(progress).await {
            break end;
        }
    };
    if let Some((link, _)) = session.replica {
        let closed = (task.shared).with_engine(move |engine| engine.close_topic(link));
        closed.await.map_err(|_| End::Node)?;
    }
    Err(end)
}

struct Session<'a> {
    task: &'a TopicTask,
    topic: Box<dyn Topic>,
    records: Box<dyn Records>,
    meeting: Meeting<Position>,
    /// The id of the store, as it appears in records.
    store: String,
    clock: Clock,
    /// The link to the replica and the receiver of its messages. `None`: the topic has not been read yet.
    replica: Option<(FeedLinkId, mpsc::Receiver<ToTopic>)>,
    /// Whether the topic contains a record of this store.
    has_own: bool,
    /// The positions of the oldest record that the topic must keep, and of the last record that was read.
    known: Option<(Position, Position)>,
    check_at: Instant,
}

impl<'a> Session<'a> {
    async fn begin(task: &'a TopicTask) -> Result<Self, End> {
        let topic = task.open(Keeps::Replicas).await?;
        if topic.body_bytes_max() < TOPIC_RECORD_BYTES_MAX {
            return Err(End::Stopped(format!(
                "the topic accepts records of at most {} bytes, but replicas write up to {TOPIC_RECORD_BYTES_MAX}: \
                 raise the limit of the broker",
                topic.body_bytes_max()
            )));
        }
        let clock = Clock::new();
        let (replica, store) = loop {
            let now = clock.now();
            let found = task.with_store(move |store| {
                let replica = store.is_open().then(|| store.replica().topic_replica(now));
                Some((replica?, store.id()))
            });
            match found.await? {
                Some((Some(replica), id)) => break (replica, hex(id.as_bytes())),
                Some((None, _)) => {
                    let why = "the store is not replicated: open it with --store NAME=replicated,topic=URL";
                    return Err(End::Stopped(why.to_owned()));
                }
                None => sleep(Duration::from_millis(WAIT_MS)).await,
            }
        };
        Ok(Self {
            task,
            records: topic.read(ReadFrom::Start).await?,
            topic,
            meeting: Meeting::new(replica, task.shared.key, task.seed),
            store,
            clock,
            replica: None,
            has_own: false,
            known: None,
            check_at: Instant::now() + CHECK_EVERY,
        })
    }

    /// Waits for the next input, and handles it.
    async fn step(&mut self, progress: &mut Progress) -> Result<(), End> {
        let wake_ms = self.meeting.wake_at_ms().unwrap_or(u64::MAX);
        let replica = &mut self.replica;
        let from_replica = async {
            match replica {
                Some((_, messages)) => messages.recv().await,
                None => pending().await,
            }
        };
        let mut outputs = Vec::new();
        tokio::select! {
            reading = self.records.next() => {
                if let Some(input) = self.read(reading?, progress)? {
                    self.meeting.handle(self.clock.now(), input, &mut outputs);
                }
            }
            message = from_replica => {
                let mut next = Some(message.ok_or(End::Node)?);
                // Waiting messages are handled together.
                while let Some(message) = next {
                    let input = MeetingInput::Copy(message);
                    self.meeting.handle(self.clock.now(), input, &mut outputs);
                    let replica = self.replica.as_mut();
                    next = replica.and_then(|(_, messages)| messages.try_recv().ok());
                }
            }
            () = sleep_until(self.check_at) => self.check().await?,
            () = sleep_until(self.clock.look_at(wake_ms)) => {
                self.meeting.handle(self.clock.now(), MeetingInput::Tick, &mut outputs);
            }
        }
        self.execute(outputs.into(), progress).await?;
        // The lag is unknown until the replica has reported which events it has.
        if let Some(lag) = self.meeting.lag() {
            // Report a new backlog promptly, because an operator who sees no backlog may stop the node.
            let is_news = self.meeting.is_even() || progress.lag == 0 && lag > 0;
            progress.lag = lag;
            self.task.report_running(progress, is_news).await?;
        }
        Ok(())
    }

    /// Ends the session if the topic has lost records that were read. The next session appends the missing records.
    async fn check(&mut self) -> Result<(), End> {
        if let Some((oldest, last)) = &self.known {
            let stands = matches!(self.topic.look(last).await?, Look::Stands(_));
            if !stands
                || !matches!(self.topic.look(oldest).await?, Look::Stands(records) if !records.is_empty())
            {
                self.task
                    .warn_of_loss("the node appends the changes that the topic lacks");
                return Err(End::Again);
            }
        }
        self.check_at = Instant::now() + CHECK_EVERY;
        Ok(())
    }

    /// Converts a read from the topic into an input of the [`Meeting`].
    fn read(&mut self, reading: Reading, progress: &mut Progress) -> Result<Option<Input>, End> {
        let (position, record) = match reading {
            Reading::Record { position, record } => (position, record),
            Reading::Gap => return Ok(Some(MeetingInput::Gap)),
            Reading::End => return Ok(Some(MeetingInput::End)),
            _ => return Ok(None),
        };
        progress.position = position.to_string();
        // A checkpoint replaces the records before it, which the root-key node deletes.
        let oldest = self
            .known
            .take()
            .filter(|_| record.header(CHECKPOINT).is_none());
        self.known = Some((
            oldest.map_or_else(|| position.clone(), |(oldest, _)| oldest),
            position.clone(),
        ));
        let store = record
            .header("store")
            .filter(|_| record.header("type") == Some(REPLICA));
        let is_own = store == Some(self.store.as_str());
        if !is_own && !self.has_own {
            let why = match store {
                Some(_) => {
                    "replicas of another store use the topic: choose another topic, or open the store with the name \
                     and root that those replicas use"
                }
                None => "other programs use the topic: choose another topic",
            };
            return Err(End::Stopped(why.to_owned()));
        }
        self.has_own |= is_own;
        let read = meeting_record(record).filter(|_| is_own);
        if read.is_none() {
            // Any client of the broker can write to the topic.
            progress.refused += 1;
        }
        Ok(read.map(|record| MeetingInput::Read(position, record)))
    }

    async fn execute(&mut self, mut outputs: Outputs, progress: &mut Progress) -> Result<(), End> {
        let (mut records, mut messages) = (Vec::new(), Vec::new());
        while let Some(output) = outputs.pop_front() {
            if let MeetingOutput::Append(body) = output {
                records.push(self.record(None, body));
                continue;
            }
            self.append(std::mem::take(&mut records), progress).await?;
            let input = match output {
                MeetingOutput::Say(message) => {
                    messages.push(message);
                    continue;
                }
                MeetingOutput::Look(look, at) => match self.topic.look(&at).await? {
                    Look::Stands(records) => {
                        let records = records.into_iter().filter_map(meeting_record);
                        Some(MeetingInput::Found(look, records.collect()))
                    }
                    _ => return Err(End::Again),
                },
                MeetingOutput::AppendCheckpoint {
                    mark,
                    if_compacting,
                } => {
                    let is_there = self.append_checkpoint(mark, if_compacting, progress);
                    Some(MeetingInput::Checkpoint(is_there.await?))
                }
                other => {
                    self.execute_one(other, progress).await?;
                    None
                }
            };
            if let Some(input) = input {
                let mut more = Vec::new();
                self.meeting.handle(self.clock.now(), input, &mut more);
                outputs.extend(more);
            }
        }
        self.append(records, progress).await?;
        let Some((link, _)) = self.replica.as_ref().filter(|_| !messages.is_empty()) else {
            return Ok(());
        };
        let link = *link;
        let said = (self.task.shared).with_engine(move |engine| engine.topic_says(link, messages));
        said.await.map_err(|_| End::Node)
    }

    async fn execute_one(
        &mut self,
        output: MeetingOutput<Position>,
        progress: &mut Progress,
    ) -> Result<(), End> {
        match output {
            MeetingOutput::Open => {
                self.replica = Some(self.open().await?);
                self.task
                    .report(
                        progress,
                        PartPhase::Starting,
                        "comparing the replica with the topic",
                    )
                    .await
            }
            MeetingOutput::Answer(id, result) => {
                let answered = (self.task.shared)
                    .with_engine(move |engine| engine.topic_answers(id, result))
                    .await;
                answered.map_err(|_| End::Node)
            }
            MeetingOutput::Trim(before) => {
                if self.compacts().await? {
                    self.topic.trim(&before).await?;
                }
                Ok(())
            }
            MeetingOutput::ReadAgain => {
                self.records = self.topic.read(ReadFrom::Start).await?;
                Ok(())
            }
            MeetingOutput::Stale => Err(End::Again),
            MeetingOutput::Refused(why) => {
                progress.refused += 1;
                let (store, topic) = (&self.task.store, &self.task.url);
                warn!(%store, %topic, "{why}");
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Makes the topic a neighbour of the replica.
    async fn open(&mut self) -> Result<(FeedLinkId, mpsc::Receiver<ToTopic>), End> {
        let (to_topic, from_replica) = mpsc::channel(MESSAGES_MAX);
        let (store, node) = (self.task.store.clone(), name_of(self.task)?);
        let link = self.task.shared.link_topic(store, node, to_topic).await;
        Ok((link.ok_or(End::Node)?, from_replica))
    }

    /// Whether this process is responsible for trimming the topic.
    async fn compacts(&mut self) -> Result<bool, End> {
        let compacts = self
            .task
            .with_store(|store| Some(store.replica().compacts()));
        Ok(compacts.await?.unwrap_or(false))
    }

    /// Appends a checkpoint to the topic. Returns whether the replica had the checkpoint.
    async fn append_checkpoint(
        &mut self,
        mark: u64,
        if_compacting: bool,
        progress: &mut Progress,
    ) -> Result<bool, End> {
        if if_compacting && !self.compacts().await? {
            return Ok(false);
        }
        let found = self
            .task
            .with_store(move |store| store.replica().checkpoint_of(mark));
        let records = found
            .await?
            .and_then(|(mark, bytes)| checkpoint_records(&mark, bytes));
        let Some(mut records) = records else {
            return Ok(false);
        };
        loop {
            let batch = records.by_ref().take(CHECKPOINT_RECORDS);
            let batch = batch.map(|record| self.record(record.checkpoint, record.body));
            let batch: Vec<Record> = batch.collect();
            if batch.is_empty() {
                return Ok(true);
            }
            self.append(batch, progress).await?;
        }
    }

    async fn append(&mut self, records: Vec<Record>, progress: &mut Progress) -> Result<(), End> {
        if !records.is_empty() {
            progress.records += records.len() as u64;
            self.topic.append(records, None).await?;
        }
        Ok(())
    }

    fn record(&self, checkpoint: Option<String>, body: Vec<u8>) -> Record {
        let headers = [
            ("type", Some(REPLICA.into())),
            ("store", Some(self.store.clone().into())),
            (CHECKPOINT, checkpoint.map(Into::into)),
        ];
        let headers = headers.into_iter();
        Record {
            key: None,
            headers: headers
                .filter_map(|(name, value)| Some((name.into(), value?)))
                .collect(),
            body: Some(Bytes::from(body)),
        }
    }
}

fn meeting_record(record: Record) -> Option<MeetingRecord> {
    let checkpoint = record.header(CHECKPOINT).map(str::to_owned);
    let body = record.body?.into();
    Some(MeetingRecord { checkpoint, body })
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The name of the topic among the store's neighbours.
fn name_of(task: &TopicTask) -> Result<NodeName, End> {
    let topic = task.url.topic()?;
    let plain = |letter: char| match letter {
        'a'..='z' | 'A'..='Z' | '0'..='9' | '-' => letter,
        _ => '_',
    };
    let topic: String = topic.chars().take(48).map(plain).collect();
    let name = NodeName::new("topic", &topic);
    name.map_err(|error| {
        End::Stopped(format!(
            "the topic's name cannot be part of a node's name: {error}"
        ))
    })
}
