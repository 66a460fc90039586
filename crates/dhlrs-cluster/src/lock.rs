//! Locks with fencing. The first claim in `locks.L` holds the lock L.

use std::fmt;
use std::sync::Arc;

use dhlrs_bag::{Edit, GuardedEdit, Precondition, Snapshot};
use dhlrs_path::Path;
use dhlrs_wire::Revision;
use tokio::time::{sleep, timeout};

use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::locks::{is_claim, session_of, tagging};
use crate::layout::{LOCKS, only_if, path_of, set};
use crate::member::MemberHandle;
use crate::process::Process;
use crate::process::claims::Claim;
use crate::process::shard::{DEFAULT_TIMEOUT, RETRY_TIME, ReadLevel};

/// A lock that one process of the cluster holds at a time. Callers acquire the lock in FIFO order. The lock is not
/// reentrant. It is the same lock as that of `StoreHandle::lock` at `locks.NAME`.
///
/// A holder that is paused for longer than the session timeout loses the lock, and may keep working before it notices.
/// So pass the guard to each write that the lock protects, with [`fenced`](crate::Insert::fenced), or pass its
/// [`token`](LockGuard::token) to other systems.
#[derive(Clone, Debug)]
pub struct DLock {
    member: MemberHandle,
    place: LockBag,
}

/// Holds a lock until the guard is dropped, or the process's session is lost.
#[derive(Debug)]
#[must_use = "the lock is released when this is dropped"]
pub struct LockGuard {
    held: Held,
    _member: MemberHandle,
}

impl DLock {
    pub(crate) fn new(member: MemberHandle, name: &str) -> Result<Self, ClusterError> {
        let place = LockBag::new(member.process.clone(), name)?;
        Ok(Self { member, place })
    }

    /// Waits for the lock, without a timeout, even while the cluster has no leader. Dropping the future leaves the queue.
    ///
    /// # Errors
    ///
    /// [`Closed`](ClusterErrorKind::Closed); [`BadValue`](ClusterErrorKind::BadValue) if the lock's path in the tree holds
    /// other data.
    pub async fn lock(&self) -> Result<LockGuard, ClusterError> {
        Ok(self.guard(self.place.lock().await?))
    }

    /// Takes the lock if it is free and has no waiters. Otherwise returns `None`.
    ///
    /// # Errors
    ///
    /// The errors of a write. After an error, this process does not hold the lock, so the call can be retried.
    /// [`BadValue`](ClusterErrorKind::BadValue) as for [`lock`](Self::lock).
    pub async fn try_lock(&self) -> Result<Option<LockGuard>, ClusterError> {
        Ok(self.place.try_lock().await?.map(|held| self.guard(held)))
    }

    fn guard(&self, held: Held) -> LockGuard {
        let _member = self.member.clone();
        LockGuard { held, _member }
    }
}

impl LockGuard {
    /// The fencing token: the revision that created this claim. It increases with each holder.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.held.token
    }

    /// Waits until the lock is lost: the session of this process has ended, or a write has removed the holder's entry
    /// from the lock's bag.
    pub async fn lost(&self) {
        self.held.claim.lost().await;
    }

    /// Returns the edit that fences a transaction of [`Cluster::store`](crate::Cluster::store). The edit changes
    /// nothing, and fails if the lock was lost.
    #[must_use]
    pub fn fence(&self) -> GuardedEdit {
        self.held.fence()
    }

    /// Releases the lock, and waits until the release is committed.
    ///
    /// # Errors
    ///
    /// The errors of a write. Even after an error, the lock is released as soon as there is a leader.
    pub async fn unlock(self) -> Result<(), ClusterError> {
        self.held.release().await
    }
}

/// The bag of a lock. Unlike a [`DLock`], it does not keep the cluster running.
#[derive(Clone)]
pub(crate) struct LockBag {
    process: Arc<Process>,
    pub(crate) path: Path<'static>,
}

/// A claim (an entry in the lock's queue) that has acquired the lock.
#[derive(Debug)]
pub(crate) struct Held {
    pub(crate) claim: Claim,
    token: u64,
}

impl Held {
    pub(crate) async fn release(self) -> Result<(), ClusterError> {
        let mut claim = self.claim;
        claim.process.first.store.remove(&claim.path).await?;
        claim.note_gone();
        Ok(())
    }

    pub(crate) fn fence(&self) -> GuardedEdit {
        only_if(
            Precondition::Present,
            set(self.claim.path.clone(), None, None),
        )
    }
}

impl LockBag {
    pub(crate) fn new(process: Arc<Process>, name: &str) -> Result<Self, ClusterError> {
        let path = path_of(LOCKS, name)?;
        Ok(Self { process, path })
    }

    async fn lock(&self) -> Result<Held, ClusterError> {
        loop {
            let claim = Claim::new(&self.process, &self.path).await?;
            let wait = async {
                let revision = loop {
                    // Writing the claim is idempotent, so it can be retried.
                    match self.enter(&claim, Vec::new()).await {
                        Err(error) if error.may_pass() => sleep(RETRY_TIME).await,
                        written => break written?,
                    }
                };
                self.token_when_first(&claim, revision).await
            };
            if let Some(token) = claim.while_alive(wait).await.transpose()?.flatten() {
                return Ok(Held { claim, token });
            }
        }
    }

    pub(crate) async fn try_lock(&self) -> Result<Option<Held>, ClusterError> {
        let no_leader = || {
            ClusterError::new(
                ClusterErrorKind::NoLeader,
                "this process has lost its session",
            )
        };
        let claim = timeout(DEFAULT_TIMEOUT, Claim::new(&self.process, &self.path)).await;
        let mut claim = claim.map_err(|_| no_leader())??;
        let first = Edit::Remove {
            path: self.path.join(&Path::parse("#0")?)?,
        };
        // The release of a guard that was just dropped may not have been sent yet.
        let mut edits = self.dropped_claims(&claim)?;
        edits.push(only_if(Precondition::Missing, first));
        let revision = match self.enter(&claim, edits).await {
            Err(error) if error.kind() == ClusterErrorKind::Conflict => {
                claim.note_gone();
                return Ok(None);
            }
            written => written?,
        };
        let token = claim
            .while_alive(self.token_when_first(&claim, revision))
            .await
            .transpose()?;
        let token = token.flatten().ok_or_else(no_leader)?;
        Ok(Some(Held { claim, token }))
    }

    /// Writes `edits`, the claim and the lock's tag in one transaction, with `edits` first.
    async fn enter(
        &self,
        claim: &Claim,
        mut edits: Vec<GuardedEdit>,
    ) -> Result<Revision, ClusterError> {
        let shard = &self.process.first;
        if self.check_usable(&shard.copy()?.0).is_err() {
            // The local replica may still show data that was removed.
            let (tree, _) = shard.read(ReadLevel::Linearizable, DEFAULT_TIMEOUT).await?;
            self.check_usable(&tree)?;
        }
        edits.push(set(claim.path.clone(), None, None).into());
        edits.push(tagging(self.path.clone())?.into());
        Ok(shard.store.transaction(edits).await?.revision)
    }

    /// Refuses a lock's bag if its first child is other data rather than a lock claim. Nothing releases that child, so
    /// later claims would wait for ever.
    fn check_usable(&self, tree: &Snapshot) -> Result<(), ClusterError> {
        let first = tree
            .stored_node(&self.path)
            .and_then(|lock| lock.child_at(0));
        let Some(data) = first.filter(|first| !is_claim(*first)) else {
            return Ok(());
        };
        let message = format!(
            "{} cannot be a lock, because it holds other data: remove {}, or give the lock another name",
            self.path,
            data.path()
        );
        Err(ClusterError::new(ClusterErrorKind::BadValue, message))
    }

    /// Returns the edits that remove the claims on this lock whose owners were dropped. Only claims from the same
    /// session as `own` are removed.
    fn dropped_claims(&self, own: &Claim) -> Result<Vec<GuardedEdit>, ClusterError> {
        let (tree, _) = self.process.first.copy()?;
        let claims = tree
            .stored_node(&self.path)
            .into_iter()
            .flat_map(|lock| lock.children());
        let dropped = claims.filter(|claim| {
            let label = claim.label().as_str();
            session_of(label) == Some(&*own.session.label) && !self.process.claims.is_owned(label)
        });
        Ok(dropped
            .map(|claim| Edit::Remove { path: claim.path() }.into())
            .collect())
    }

    /// Waits until the claim is first in line in the local replica. The claim existed at `revision`. `None`: the claim
    /// is gone.
    async fn token_when_first(
        &self,
        claim: &Claim,
        revision: Revision,
    ) -> Result<Option<u64>, ClusterError> {
        let look = |tree: &Snapshot, at: Revision| match tree.stored_node(&claim.path) {
            _ if at.number < revision.number => None,
            Some(own) if own.index() == 0 => Some(Ok(Some(own.revision()))),
            Some(_) => self.check_usable(tree).err().map(Err),
            None => Some(Ok(None)),
        };
        self.process.first.store.published_when(look).await?
    }
}

/// Distinguishes a refused fence from a refusal of the other edits. The first `fences` edits of the transaction are fences.
pub(crate) fn fenced_error(error: dhlrs_node::Error, fences: usize) -> ClusterError {
    let is_of_fence = error.refused_edit().is_some_and(|index| index < fences);
    match ClusterError::from(error) {
        error if is_of_fence && error.kind() == ClusterErrorKind::Conflict => ClusterError::new(
            ClusterErrorKind::FenceLost,
            "the lock has passed to another holder, so the write was refused",
        ),
        error => error,
    }
}

impl fmt::Debug for LockBag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.path, f)
    }
}
