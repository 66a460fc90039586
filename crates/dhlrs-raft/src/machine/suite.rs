//! Runs openraft's storage test suite against the log and the state machine of a member.

use std::io;
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_engine::MemberInput;
use dhlrs_resolver::{Limits, Registry, Resolvers};
use dhlrs_storage::{DataDir, MemoryVfs};
use dhlrs_store::{Config, Input, Output, Store, Turn};
use futures_util::Stream;
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{RaftSnapshotBuilder, StorageError};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::disk::journal::Journal;
use crate::disk::log::MemberLog;
use crate::machine::{Builder, Machine};
use crate::options::MemberOptions;
use crate::protocol::raft_config::{
    LogId, Snapshot, SnapshotData, SnapshotMeta, StoredMembership, Types,
};
use crate::state::Shared;
use crate::timers::{ELECTION_TIMEOUT, Timers};

/// The suite hands a snapshot from one state machine to another. This wrapper reads the snapshot's image, as the
/// network does.
struct Sending<T>(T, Journal);

impl<T> Sending<T> {
    fn read(&self, snapshot: Snapshot) -> Snapshot {
        let SnapshotData::Stored(covers) = snapshot.snapshot else {
            return snapshot;
        };
        let chunks = self.1.files.read_image(covers).unwrap().map(Result::unwrap);
        Snapshot {
            meta: snapshot.meta,
            snapshot: SnapshotData::Received(chunks.collect()),
        }
    }
}

impl RaftSnapshotBuilder<Types> for Sending<Builder> {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let snapshot = self.0.build_snapshot().await?;
        Ok(self.read(snapshot))
    }
}

impl RaftStateMachine<Types> for Sending<Machine> {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Sending<Builder>;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        self.0.applied_state().await
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        self.0.apply(entries).await
    }

    async fn get_snapshot_builder(&mut self) -> Sending<Builder> {
        Sending(self.0.get_snapshot_builder().await, self.1.clone())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        data: SnapshotData,
    ) -> io::Result<()> {
        self.0.install_snapshot(meta, data).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let snapshot = self.0.get_current_snapshot().await?;
        Ok(snapshot.map(|snapshot| self.read(snapshot)))
    }
}

struct Fresh;

impl StoreBuilder<Types, Journal, Sending<Machine>, JoinSet<()>> for Fresh {
    async fn build(&self) -> Result<(JoinSet<()>, Journal, Sending<Machine>), StorageError<Types>> {
        let (disk, name) = (
            MemoryVfs::new(),
            "shop".parse::<dhlrs_path::StoreName>().unwrap(),
        );
        let dir = DataDir::open(disk.clone(), "data").unwrap();
        let log = MemberLog::open(&disk, dir, std::slice::from_ref(&name), 1)
            .unwrap()
            .remove(0);
        let journal = Journal::new(log.files, log.member, log.content, Timers(ELECTION_TIMEOUT));
        let ((inputs, mut asked), (answer, answers)) = (mpsc::channel(1), mpsc::channel(1));
        let shared = Shared::new(
            journal.clone(),
            MemberOptions::new(3),
            name.clone(),
            inputs,
            0,
        );
        let config = Config::new("a/b".parse().unwrap(), name, [1; 32]);
        let mut store =
            Store::strong(config, Resolvers::new(Registry::new(), Limits::default())).unwrap();
        let mut tasks = JoinSet::new();
        tasks.spawn(journal.clone().write());
        tasks.spawn(async move {
            while let Some((_, MemberInput::Store(input))) = asked.recv().await {
                let mut outputs = Vec::new();
                store.step(
                    Time::default(),
                    Input::Strong(input),
                    Turn::Ends,
                    &mut outputs,
                );
                for output in outputs {
                    if let Output::Strong(output) = output {
                        answer.send(output).await.unwrap();
                    }
                }
            }
        });
        let machine = Machine::start(Arc::new(shared), answers, None)
            .await
            .unwrap();
        Ok((tasks, journal.clone(), Sending(machine, journal)))
    }
}

#[tokio::test(start_paused = true)]
async fn the_storage_suite_of_openraft_passes() {
    Suite::test_all(Fresh).await.unwrap();
}
