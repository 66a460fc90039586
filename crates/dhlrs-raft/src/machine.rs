//! Raft's state machine: it hands committed tickets to the strong store, and writes the store's images as checkpoints.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_storage::LogPosition;
use dhlrs_store::{Image, StrongInput, StrongOutput};
use futures_util::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, RaftSnapshotBuilder};
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::error::{RaftError, RaftErrorKind};
use crate::files::{Chunks, blocking};
use crate::format::{encode, entry_bytes};
use crate::journal::Mark;
use crate::log::Checkpoint;
use crate::raft_config::{LogId, Snapshot, SnapshotMeta, StoredMembership, Types};
use crate::shared::{Applied, Shared, lock};

/// The pause after a checkpoint that could not be written.
const RETRY_TIME: Duration = Duration::from_secs(10);

/// The image of one of Raft's snapshots.
#[derive(Debug)]
pub(crate) enum SnapshotData {
    /// It is in the checkpoint at this position.
    Stored(LogPosition),
    /// It has come from the leader, in these chunks.
    Received(Vec<Vec<u8>>),
}

/// The checkpoints of a member.
#[derive(Debug, Default)]
pub(crate) struct Checkpoints {
    newest: Mutex<Option<Checkpoint>>,
    /// Bytes of the tickets that were applied since the last image was taken or installed.
    bytes_since: AtomicU64,
    /// Why the last attempt has failed. `None`: it has not.
    pub(crate) failure: Mutex<Option<String>>,
    /// Held while a checkpoint is written.
    writing: tokio::sync::Mutex<()>,
}

impl Checkpoints {
    /// Whether the log has grown by `bytes_min`, and by the size of the last checkpoint.
    pub(crate) fn is_due(&self, bytes_min: u64) -> bool {
        let last_bytes = lock(&self.newest).as_ref().map_or(0, |newest| newest.bytes);
        self.bytes_since.load(Ordering::Relaxed) >= bytes_min.max(last_bytes)
    }

    fn snapshot(&self) -> Option<Snapshot> {
        lock(&self.newest).as_ref().map(|newest| Snapshot {
            meta: newest.meta.clone(),
            snapshot: SnapshotData::Stored(newest.covers),
        })
    }
}

pub(crate) struct Machine {
    shared: Arc<Shared>,
    /// The store's answers to tickets and images.
    answers: mpsc::Receiver<StrongOutput>,
    state: SnapshotMeta,
}

impl Machine {
    /// Installs the checkpoint of the log in the store.
    pub(crate) async fn start(
        shared: Arc<Shared>,
        answers: mpsc::Receiver<StrongOutput>,
        checkpoint: Option<(Checkpoint, Vec<Vec<u8>>)>,
    ) -> Result<Self, RaftError> {
        let state = SnapshotMeta::default();
        let mut machine = Self {
            shared,
            answers,
            state,
        };
        if let Some((checkpoint, chunks)) = checkpoint {
            machine.install(checkpoint.meta.clone(), chunks).await?;
            *lock(&machine.shared.checkpoints.newest) = Some(checkpoint);
        }
        Ok(machine)
    }

    async fn install(&mut self, meta: SnapshotMeta, chunks: Vec<Vec<u8>>) -> Result<(), RaftError> {
        let has_incarnation = self.change(StrongInput::Install { chunks }).await?;
        self.shared
            .checkpoints
            .bytes_since
            .store(0, Ordering::Relaxed);
        self.state = meta;
        self.publish(Some(has_incarnation), true);
        Ok(())
    }

    /// Changes the store's state. Returns whether it has an incarnation.
    async fn change(&mut self, input: StrongInput) -> Result<bool, RaftError> {
        match self.ask(input).await? {
            StrongOutput::Applied { has_incarnation } => Ok(has_incarnation),
            _ => Err(RaftError::closed()),
        }
    }

    async fn ask(&mut self, input: StrongInput) -> Result<StrongOutput, RaftError> {
        self.shared.to_store(input).await?;
        self.answers.recv().await.ok_or_else(RaftError::closed)
    }

    fn publish(&self, has_incarnation: Option<bool>, has_new_membership: bool) {
        self.shared.applied.send_modify(|applied: &mut Applied| {
            applied.index = self.state.last_log_id.map(|id| id.index);
            applied.has_incarnation = has_incarnation.unwrap_or(applied.has_incarnation);
            if has_new_membership {
                applied.membership = Arc::new(self.state.last_membership.membership().clone());
            }
        });
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.state.last_log_id, self.state.last_membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.next().await.transpose()? {
            let (bytes, id) = (entry_bytes(&entry) as u64, Some(entry.log_id));
            let (mut has_incarnation, mut has_new_membership) = (None, false);
            match entry.payload {
                EntryPayload::Normal(ticket) if !ticket.records.is_empty() => {
                    let (lead, records) = (ticket.lead, ticket.records);
                    let changed = self.change(StrongInput::Committed { lead, records }).await;
                    has_incarnation = Some(changed.map_err(io::Error::other)?);
                    (self.shared.checkpoints.bytes_since).fetch_add(bytes, Ordering::Relaxed);
                }
                EntryPayload::Normal(_) | EntryPayload::Blank => {}
                EntryPayload::Membership(membership) => {
                    self.state.last_membership = StoredMembership::new(id, membership);
                    has_new_membership = true;
                }
            }
            self.state.last_log_id = id;
            self.publish(has_incarnation, has_new_membership);
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    /// Raft calls this between two entries.
    async fn get_snapshot_builder(&mut self) -> Builder {
        let image = match self.ask(StrongInput::TakeImage).await {
            Ok(StrongOutput::Image(image)) => Some(image),
            _ => None,
        };
        self.shared
            .checkpoints
            .bytes_since
            .store(0, Ordering::Relaxed);
        let mark = self.shared.journal.mark(&self.state);
        Builder {
            shared: self.shared.clone(),
            taken: image.map(|image| (self.state.clone(), mark, image)),
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        data: SnapshotData,
    ) -> io::Result<()> {
        let SnapshotData::Received(chunks) = data else {
            return Err(io::Error::other("a snapshot must come with its image"));
        };
        let (mark, chunks) = (self.shared.journal.mark(meta), Arc::new(chunks));
        let written = write(&self.shared, meta.clone(), mark, chunks.clone()).await;
        written.map_err(io::Error::other)?;
        let installed = self.install(meta.clone(), Arc::unwrap_or_clone(chunks));
        installed.await.map_err(io::Error::other)
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.shared.checkpoints.snapshot())
    }
}

/// Writes one checkpoint, beside the state machine and the writer of the log.
pub(crate) struct Builder {
    shared: Arc<Shared>,
    /// `None`: the store has stopped, or the checkpoint is written.
    taken: Option<(SnapshotMeta, Mark, Box<Image>)>,
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let stopped = || io::Error::other(RaftError::closed());
        let (meta, mark, image) = self.taken.take().ok_or_else(stopped)?;
        let written = write(&self.shared, meta, mark, Arc::new(*image)).await;
        written.map_err(io::Error::other)?;
        self.shared.checkpoints.snapshot().ok_or_else(stopped)
    }
}

/// An image that can be encoded more than once.
trait ImageSource: Send + Sync + 'static {
    fn encoded(&self) -> Chunks<'_>;
}

impl ImageSource for Image {
    fn encoded(&self) -> Chunks<'_> {
        let failed = |error| RaftError::new(RaftErrorKind::Storage, format!("{error}"));
        Box::new(self.chunks().map(move |chunk| chunk.map_err(failed)))
    }
}

impl ImageSource for Vec<Vec<u8>> {
    fn encoded(&self) -> Chunks<'_> {
        Box::new(self.iter().cloned().map(Ok))
    }
}

/// Writes a checkpoint. It retries until that succeeds, a later one is written, or the member stops.
async fn write(
    shared: &Shared,
    meta: SnapshotMeta,
    mark: Mark,
    image: Arc<dyn ImageSource>,
) -> Result<(), RaftError> {
    let (checkpoints, records) = (&shared.checkpoints, Arc::new(mark.records));
    let covers = shared.unless_stopped(mark.covers).await?;
    let covers = covers.map_err(|_| RaftError::closed())?;
    loop {
        let writing = checkpoints.writing.lock().await;
        if lock(&checkpoints.newest)
            .as_ref()
            .is_some_and(|own| own.covers > covers)
        {
            return Ok(());
        }
        let (files, records, image) =
            (shared.journal.files.clone(), records.clone(), image.clone());
        let written = blocking(move || {
            let records = records.iter().map(|record| Ok(encode(record)));
            files.write_checkpoint(covers, Box::new(records.chain(image.encoded())))
        });
        let written = written.await;
        *lock(&checkpoints.failure) = written.as_ref().err().map(ToString::to_string);
        if let Ok(bytes) = written {
            *lock(&checkpoints.newest) = Some(Checkpoint {
                covers,
                meta,
                bytes,
            });
            return Ok(());
        }
        drop(writing);
        shared.unless_stopped(sleep(RETRY_TIME)).await?;
    }
}
