//! Work queues. The queue Q is the bags `ready`, `taken` and `dead` in `queues.Q`.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

use dhlrs_bag::{BagNode, Branch, Edit, GuardedEdit, Position, Precondition, Snapshot, Value};
use dhlrs_path::Path;
use dhlrs_wire::Revision;
use serde::de::DeserializeOwned;
use tokio::time::sleep;

use crate::claims::Claim;
use crate::cluster::Cluster;
use crate::error::{ClusterError, ClusterErrorKind};
use crate::given::Given;
use crate::layout::{QUEUES, attributes, only_if, path_of, random_label, value_of};
use crate::map::reading::ReadLevel;
use crate::shard::{DEFAULT_TIMEOUT, RETRY_TIME};

/// An item that is returned for this time goes to the bag `dead`.
pub const QUEUE_TRIES_MAX: u32 = 5;

const READY: &str = "ready";
pub(crate) const TAKEN: &str = "taken";
const DEAD: &str = "dead";
const TRIES: &str = "tries";

/// A queue whose items each go to one consumer at a time, at least once, and in order unless one is returned.
pub struct DQueue<T> {
    cluster: Cluster,
    path: Path<'static>,
    items: PhantomData<fn(T) -> T>,
}

/// An item that this process works on. If it is dropped, or the process's session is lost, it returns to the front of the
/// queue.
#[derive(Debug)]
#[must_use = "the item returns to the queue unless it is acknowledged"]
pub struct Taken<T> {
    item: T,
    tries: u32,
    claim: Claim,
    _cluster: Cluster,
}

impl<T> DQueue<T> {
    pub(crate) async fn open(cluster: Cluster, name: &str) -> Result<Self, ClusterError> {
        cluster.process.check_open()?;
        let (path, shard) = (path_of(QUEUES, name)?, &cluster.process.first);
        let (tree, _) = shard.copy()?;
        let mut edits = Vec::new();
        for bag in [READY, TAKEN, DEAD] {
            let path = path.child(bag)?;
            if tree.stored_node(&path).is_none() {
                edits.push(
                    Edit::Merge {
                        path,
                        branch: Branch::default(),
                    }
                    .into(),
                );
            }
        }
        if !edits.is_empty() {
            shard.store.transaction(edits).await?;
        }
        let items = PhantomData;
        Ok(Self {
            cluster,
            path,
            items,
        })
    }

    /// Appends an item.
    ///
    /// # Errors
    ///
    /// Those of a write. After [`OutcomeUnknown`](ClusterErrorKind::OutcomeUnknown), a repetition may append it twice.
    pub async fn push(&self, item: impl Given<T>) -> Result<(), ClusterError> {
        let path = self.path.child(READY)?.child(&random_label()?)?;
        let write = self
            .cluster
            .process
            .first
            .store
            .set_from(path, &item)
            .if_missing();
        drop(item);
        write.await?;
        Ok(())
    }

    /// The number of items that wait to be taken.
    ///
    /// # Errors
    ///
    /// [`NoLeader`](ClusterErrorKind::NoLeader), [`Closed`](ClusterErrorKind::Closed).
    pub async fn len(&self) -> Result<u64, ClusterError> {
        let (tree, _) = self
            .cluster
            .process
            .first
            .read(ReadLevel::Linearizable, DEFAULT_TIMEOUT)
            .await?;
        Ok(tree
            .stored_node(&self.path.child(READY)?)
            .map_or(0, |ready| ready.len()))
    }

    /// Whether no item waits to be taken.
    ///
    /// # Errors
    ///
    /// Those of [`len`](Self::len).
    pub async fn is_empty(&self) -> Result<bool, ClusterError> {
        Ok(self.len().await? == 0)
    }
}

impl<T: DeserializeOwned> DQueue<T> {
    /// Waits for an item, without a timeout, also while the cluster has no leader. The job may take as long as the process
    /// lives. Dropping the future loses no item.
    ///
    /// # Errors
    ///
    /// [`BadValue`](ClusterErrorKind::BadValue) if the item is no `T`; it is returned then.
    /// [`Closed`](ClusterErrorKind::Closed).
    pub async fn take(&self) -> Result<Taken<T>, ClusterError> {
        let (process, taken) = (&self.cluster.process, self.path.child(TAKEN)?);
        let first = self.path.child(READY)?.join(&Path::parse("#0")?)?;
        let mut revision_min = 0;
        loop {
            let has_item = |tree: &Snapshot, at: Revision| {
                (at.number >= revision_min && tree.stored_node(&first).is_some())
                    .then_some(at.number)
            };
            let seen = process.first.store.published_when(has_item).await?;
            let mut claim = Claim::new(process, &taken).await?;
            claim.is_undelivered = true;
            // The bag is made again if somebody has removed the queue.
            let bag = Edit::Merge {
                path: taken.clone(),
                branch: Branch::default(),
            };
            let take = Edit::Move {
                path: first.clone(),
                to: claim.path.clone(),
                position: None,
            };
            let write = process
                .first
                .store
                .transaction(vec![bag.into(), only_if(Precondition::Present, take)]);
            let revision = match write.await.map_err(ClusterError::from) {
                Err(error) if error.kind() == ClusterErrorKind::Conflict => {
                    // Another consumer was faster, and the local copy does not show that yet.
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
            {
                claim.is_undelivered = false;
                return Ok(Taken {
                    item: value_of(node)?,
                    tries: tries_of(node),
                    claim,
                    _cluster: self.cluster.clone(),
                });
            }
        }
    }

    /// [`take`](Self::take), then [`ack`](Taken::ack). The item is lost if this process dies before it has done the job. If
    /// the outcome of the acknowledgement is unknown, the item may come again. If the future is dropped, the item is
    /// written to the front again, which needs a leader.
    ///
    /// # Errors
    ///
    /// Those of [`take`](Self::take).
    pub async fn pop(&self) -> Result<T, ClusterError> {
        loop {
            let Taken {
                item, mut claim, ..
            } = self.take().await?;
            let (tree, _) = claim.process.first.copy()?;
            claim.release = tree
                .stored_node(&claim.path)
                .map(writing_back)
                .transpose()?;
            drop(tree);
            claim.is_undelivered = true;
            let acknowledged = acknowledge(&mut claim).await;
            (claim.release, claim.is_undelivered) = (None, false);
            match acknowledged {
                Err(error)
                    if error.is_transient() || error.kind() == ClusterErrorKind::FenceLost => {}
                Err(error) if error.kind() != ClusterErrorKind::OutcomeUnknown => {
                    return Err(error);
                }
                _ => return Ok(item),
            }
        }
    }
}

impl<T> Taken<T> {
    /// Removes the item for good.
    ///
    /// # Errors
    ///
    /// [`FenceLost`](ClusterErrorKind::FenceLost) if the item has returned to the queue meanwhile, and those of a write.
    pub async fn ack(mut self) -> Result<(), ClusterError> {
        acknowledge(&mut self.claim).await
    }

    /// How often the item was returned before.
    #[must_use]
    pub fn tries(&self) -> u32 {
        self.tries
    }
}

async fn acknowledge(claim: &mut Claim) -> Result<(), ClusterError> {
    let result = claim
        .process
        .first
        .store
        .remove(&claim.path)
        .if_present()
        .await;
    let result = match result.map_err(ClusterError::from) {
        Err(error) if error.kind() == ClusterErrorKind::Conflict => Err(ClusterError::new(
            ClusterErrorKind::FenceLost,
            "the item has returned to its queue",
        )),
        Err(error) => return Err(error),
        Ok(_) => Ok(()),
    };
    claim.note_gone();
    result
}

fn tries_of(item: BagNode<'_>) -> u32 {
    let tries = item.attribute(TRIES).and_then(Value::as_int);
    tries.and_then(|tries| tries.try_into().ok()).unwrap_or(0)
}

/// The transaction that puts a taken item at the front again, whether or not its acknowledgement was applied.
fn writing_back(item: BagNode<'_>) -> Result<Vec<GuardedEdit>, ClusterError> {
    let path = item.path();
    let content = match item.stored_value() {
        Some(value) => value.clone().into(),
        None => item.branch().into(),
    };
    let again = Edit::Set {
        path: path.head(2).child(READY)?.child(&random_label()?)?,
        content: Some(content),
        attributes: Some(item.attributes().clone()),
        position: Some(Position::First),
        overwrite: false,
    };
    Ok(vec![Edit::Remove { path }.into(), again.into()])
}

/// The transaction that returns a taken item. It counts as a try only if the program has got the item.
pub(crate) fn returning(
    item: BagNode<'_>,
    was_delivered: bool,
) -> Result<Vec<GuardedEdit>, ClusterError> {
    let (path, tries) = (
        item.path(),
        tries_of(item).saturating_add(was_delivered.into()),
    );
    let (bag, position) = match tries < QUEUE_TRIES_MAX {
        true => (READY, Position::First),
        false => (DEAD, Position::Last),
    };
    let bag = path.head(2).child(bag)?;
    let (to, attributes) = (
        bag.child(&random_label()?)?,
        attributes([(TRIES, i64::from(tries).into())])?,
    );
    Ok(vec![
        Edit::Merge {
            path: bag,
            branch: Branch::default(),
        }
        .into(),
        only_if(
            Precondition::Present,
            Edit::Move {
                path,
                to: to.clone(),
                position: Some(position),
            },
        ),
        Edit::SetAttributes {
            path: to,
            attributes,
        }
        .into(),
    ])
}

impl<T> Deref for Taken<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.item
    }
}

impl<T> Clone for DQueue<T> {
    fn clone(&self) -> Self {
        let (cluster, path, items) = (self.cluster.clone(), self.path.clone(), PhantomData);
        Self {
            cluster,
            path,
            items,
        }
    }
}

impl<T> fmt::Debug for DQueue<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DQueue({})", self.path)
    }
}
