//! Raft's state machine. It applies committed entries to the strong store, and writes the store's snapshots as
//! checkpoints.

#[cfg(test)]
mod suite;

use std::io;
use std::sync::Arc;

use dhlrs_store::{Image, StrongInput, StrongOutput};
use futures_util::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, RaftSnapshotBuilder};
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::disk::journal::Mark;
use crate::disk::log::Checkpoint;
use crate::disk::spans::entries_upto;
use crate::error::RaftError;
use crate::mutex::lock;
use crate::protocol::format::entry_bytes;
use crate::protocol::raft_config::{
    LogId, Snapshot, SnapshotData, SnapshotMeta, StoredMembership, Types,
};
use crate::state::checkpoints::{RETRY_TIME, write};
use crate::state::{Applied, Shared};

pub(crate) type Raft = openraft::Raft<Types, Machine>;

pub(crate) struct Machine {
    shared: Arc<Shared>,
    /// The store's answers to commit groups and images.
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
            lock(&machine.shared.checkpoints.state).newest = Some(checkpoint);
        }
        Ok(machine)
    }

    async fn install(&mut self, meta: SnapshotMeta, chunks: Vec<Vec<u8>>) -> Result<(), RaftError> {
        let has_incarnation = self.change(StrongInput::Install { chunks }).await?;
        lock(&self.shared.checkpoints.state).bytes_since = 0;
        self.state = meta;
        self.publish(Some(has_incarnation), true);
        Ok(())
    }

    /// Changes the store's state. Returns whether the store has an incarnation.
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
                EntryPayload::Normal(commit_group) if !commit_group.records.is_empty() => {
                    let (lead, records) = (commit_group.lead, commit_group.records);
                    let changed = self.change(StrongInput::Committed { lead, records }).await;
                    has_incarnation = Some(changed.map_err(io::Error::other)?);
                    lock(&self.shared.checkpoints.state).bytes_since += bytes;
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
        let mark = self.shared.journal.mark(&self.state);
        Builder {
            shared: self.shared.clone(),
            covered_bytes: lock(&self.shared.checkpoints.state).bytes_since,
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
        let (shared, chunks) = (&self.shared, Arc::new(chunks));
        let skipped = entries_upto(self.state.last_log_id)..entries_upto(meta.last_log_id);
        shared.history.note_gap(skipped).await;
        let written = async {
            while !write(
                shared,
                meta.clone(),
                shared.journal.mark(meta),
                chunks.clone(),
            )
            .await?
            {
                shared.unless_stopped(sleep(RETRY_TIME)).await?;
            }
            Ok::<(), RaftError>(())
        };
        written.await.map_err(io::Error::other)?;
        shared.history.snapshots.send_modify(|count| *count += 1);
        let installed = self.install(meta.clone(), Arc::unwrap_or_clone(chunks));
        installed.await.map_err(io::Error::other)
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(newest_snapshot(&self.shared))
    }
}

/// Writes one checkpoint, concurrently with the state machine and the writer of the log.
pub(crate) struct Builder {
    shared: Arc<Shared>,
    /// Bytes of the commit groups between the last checkpoint and this one.
    covered_bytes: u64,
    /// `None`: the store has stopped, or the checkpoint has already been written.
    taken: Option<(SnapshotMeta, Mark, Box<Image>)>,
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let stopped = || io::Error::other(RaftError::closed());
        let (meta, mark, image) = self.taken.take().ok_or_else(stopped)?;
        let written = write(&self.shared, meta, mark, Arc::new(*image)).await;
        if written.map_err(io::Error::other)? {
            let mut state = lock(&self.shared.checkpoints.state);
            state.bytes_since = state.bytes_since.saturating_sub(self.covered_bytes);
        }
        // Return the previous snapshot or an empty one, which Raft ignores; an error would stop Raft. The next attempt
        // may have less data to write.
        Ok(newest_snapshot(&self.shared).unwrap_or_else(|| Snapshot {
            meta: SnapshotMeta::default(),
            snapshot: SnapshotData::Received(Vec::new()),
        }))
    }
}

fn newest_snapshot(shared: &Shared) -> Option<Snapshot> {
    lock(&shared.checkpoints.state)
        .newest
        .as_ref()
        .map(|newest| Snapshot {
            meta: newest.meta.clone(),
            snapshot: SnapshotData::Stored(newest.covers),
        })
}
