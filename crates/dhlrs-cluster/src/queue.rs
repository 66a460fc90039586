//! Work queues. The queue Q consists of the bags `ready`, `delayed`, `taken` and `dead` in `queues.Q`.

pub(crate) mod dead;
mod ids;
pub(crate) mod options;
pub(crate) mod taken;
mod worker;

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::{BagNode, GuardedEdit, Position, Snapshot};
use dhlrs_path::Path;
use dhlrs_wire::Revision;
use serde::de::DeserializeOwned;
use tokio::time::sleep;

use crate::actor::context::is_in_method;
use crate::actor::host::Hosts;
use crate::arguments::Given;
use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::jobs::{DEAD, DELAYED, READY, TAKEN, appending, creating, moving};
use crate::layout::{QUEUES, path_of, random_label, value_of};
use crate::member::MemberHandle;
use crate::process::claims::{Claim, return_dropped_jobs};
use crate::process::phase::Phase;
use crate::process::requeue::Return;
use crate::process::shard::{DEFAULT_TIMEOUT, RETRY_TIME, ReadLevel};
use crate::queue::options::QueueOptions;
use crate::queue::taken::Taken;

/// A work queue with at-least-once delivery. Each item goes to one consumer at a time. Items are delivered in order,
/// unless an item is returned to the queue.
pub struct DQueue<T> {
    member: MemberHandle,
    /// Counts the running work, for which a closing member waits.
    hosts: Arc<Hosts>,
    path: Path<'static>,
    options: QueueOptions,
    items: PhantomData<fn(T) -> T>,
}

/// The number of jobs in each state, at one revision.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueueCounts {
    /// Jobs that are waiting for a worker.
    pub ready: u64,
    /// Jobs whose delay has not elapsed yet.
    pub delayed: u64,
    /// Jobs that workers are processing.
    pub taken: u64,
    /// Jobs in the dead-letter queue.
    pub dead: u64,
}

impl<T> DQueue<T> {
    pub(crate) async fn open(
        member: MemberHandle,
        hosts: Arc<Hosts>,
        name: &str,
        options: QueueOptions,
    ) -> Result<Self, ClusterError> {
        options.check()?;
        member.process.check_open()?;
        let (path, shard) = (path_of(QUEUES, name)?, &member.process.first);
        let (tree, _) = shard.copy()?;
        let mut edits = Vec::new();
        for bag in [READY, TAKEN, DEAD] {
            let path = path.child(bag)?;
            if tree.stored_node(&path).is_none() {
                edits.push(creating(path));
            }
        }
        if !edits.is_empty() {
            shard.store.transaction(edits).await?;
        }
        let items = PhantomData;
        Ok(Self {
            member,
            hosts,
            path,
            options,
            items,
        })
    }

    /// Appends an item.
    ///
    /// # Errors
    ///
    /// The errors of a write. After [`OutcomeUnknown`](ClusterErrorKind::OutcomeUnknown), a retry may append the item
    /// twice; [`push_with_id`](Self::push_with_id) prevents that.
    pub async fn push(&self, item: impl Given<T>) -> Result<(), ClusterError> {
        self.push_after(item, Duration::ZERO).await
    }

    /// Appends an item after a delay. The due time is computed from this machine's clock, and checked against the
    /// leader's clock.
    ///
    /// # Errors
    ///
    /// The errors of [`push`](Self::push).
    pub async fn push_after(
        &self,
        item: impl Given<T>,
        delay: Duration,
    ) -> Result<(), ClusterError> {
        let edit = appending(&self.path, &random_label()?, &item, delay, None)?;
        drop(item);
        self.member.store().transaction(vec![edit]).await?;
        Ok(())
    }

    /// The number of items that wait to be taken.
    ///
    /// # Errors
    ///
    /// [`NoLeader`](ClusterErrorKind::NoLeader), [`Closed`](ClusterErrorKind::Closed).
    pub async fn len(&self) -> Result<u64, ClusterError> {
        Ok(self.counts().await?.ready)
    }

    /// Returns the number of jobs in each state.
    ///
    /// # Errors
    ///
    /// The errors of [`len`](Self::len).
    pub async fn counts(&self) -> Result<QueueCounts, ClusterError> {
        let tree = self.read().await?;
        let count = |bag| {
            tree.stored_node(&self.path)
                .and_then(|queue| queue.child(bag))
                .map_or(0, |bag| bag.len())
        };
        Ok(QueueCounts {
            ready: count(READY),
            delayed: count(DELAYED),
            taken: count(TAKEN),
            dead: count(DEAD),
        })
    }

    /// Whether no item waits to be taken.
    ///
    /// # Errors
    ///
    /// The errors of [`len`](Self::len).
    pub async fn is_empty(&self) -> Result<bool, ClusterError> {
        Ok(self.len().await? == 0)
    }

    async fn read(&self) -> Result<Snapshot, ClusterError> {
        Ok(self
            .member
            .process
            .first
            .read(ReadLevel::Linearizable, DEFAULT_TIMEOUT)
            .await?
            .0)
    }

    /// Returns whether the write was applied.
    async fn write_unless_conflict(&self, edits: Vec<GuardedEdit>) -> Result<bool, ClusterError> {
        match self
            .member
            .store()
            .transaction(edits)
            .await
            .map_err(ClusterError::from)
        {
            Err(error) if error.kind() == ClusterErrorKind::Conflict => Ok(false),
            written => written.map(|_| true),
        }
    }
}

impl<T: DeserializeOwned> DQueue<T> {
    /// Waits for an item, without a timeout, even while the cluster has no leader. Dropping the future loses no item.
    /// An item that is not a `T` is [left for another worker](QueueOptions::unreadable_for).
    ///
    /// # Errors
    ///
    /// [`Closed`](ClusterErrorKind::Closed).
    pub async fn take(&self) -> Result<Taken<T>, ClusterError> {
        let (process, taken) = (&self.member.process, self.path.child(TAKEN)?);
        let first = self.path.child(READY)?.join(&Path::parse("#0")?)?;
        let mut revision_min = 0;
        loop {
            return_dropped_jobs(process).await;
            let has_item = |tree: &Snapshot, at: Revision| {
                (at.number >= revision_min && tree.stored_node(&first).is_some())
                    .then_some(at.number)
            };
            let seen = process.first.store.published_when(has_item).await?;
            if !is_in_method() {
                process.refuse_from(Phase::Finishing).await?;
            }
            let mut claim = Claim::new(process, &taken).await?;
            claim.returns_as = Some(Return::Untried);
            let retries = self.options.retries.attributes();
            let edits = moving(first.clone(), claim.path.clone(), Position::Last, retries)?;
            let write = process.first.store.transaction(edits);
            let revision = match write.await.map_err(ClusterError::from) {
                Err(error) if error.kind() == ClusterErrorKind::Conflict => {
                    // Another consumer took the job first, and the local replica does not show that yet.
                    claim.note_gone();
                    revision_min = seen + 1;
                    continue;
                }
                Err(error) if error.may_pass() => {
                    sleep(RETRY_TIME).await;
                    continue;
                }
                written => written?.revision,
            };
            let copy = claim
                .while_alive(process.first.copy_at(revision.number))
                .await
                .transpose()?;
            if let Some(node) = copy
                .as_ref()
                .and_then(|(tree, _)| tree.stored_node(&claim.path))
                && let Some(job) = self.deliver(node, claim)
            {
                return Ok(job);
            }
        }
    }

    /// Decodes a taken job. `None`: decoding failed, and the job is left for a program that can decode it.
    fn deliver(&self, job: BagNode<'_>, mut claim: Claim) -> Option<Taken<T>> {
        match value_of(job) {
            Ok(item) => {
                claim.set_deadline(self.options.deadline);
                Some(Taken::new(item, job, claim, self.member.clone()))
            }
            Err(error) => {
                claim.returns_as = Some(Return::Unreadable {
                    error: error.to_string(),
                    time_max: self.options.unreadable_time_max,
                });
                None
            }
        }
    }

    /// Calls [`take`](Self::take), then [`ack`](Taken::ack). The item is lost if this process dies before it has done
    /// the job. If the outcome of the acknowledgement is unknown, the item may be delivered again. If the future is
    /// dropped, the item is put back at the front of the queue, which needs a leader.
    ///
    /// # Errors
    ///
    /// The errors of [`take`](Self::take).
    pub async fn pop(&self) -> Result<T, ClusterError> {
        loop {
            if let Some(item) = self.take().await?.pop().await? {
                return Ok(item);
            }
        }
    }
}

impl<T> Clone for DQueue<T> {
    fn clone(&self) -> Self {
        Self {
            member: self.member.clone(),
            hosts: self.hosts.clone(),
            path: self.path.clone(),
            ..*self
        }
    }
}

impl<T> fmt::Debug for DQueue<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DQueue({})", self.path)
    }
}
