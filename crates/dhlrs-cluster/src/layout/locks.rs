//! Locks, claims and sessions in the tree.
//!
//! Programs may keep their own data below `locks`. So the bag of a lock has a tag, and housekeeping removes no other bag.

use dhlrs_bag::{BagNode, Edit, Snapshot};
use dhlrs_path::Path;
use dhlrs_store::cluster_layout::{DLOCK, SESSIONS, is_bare_lock};

use crate::error::ClusterError;
use crate::layout::{LOCKS, RESERVED, attributes};

pub(crate) use dhlrs_store::cluster_layout::{is_claim, is_session_claim, session_of};

/// Returns the bag of the cluster sessions. `None`: no leader of this version has committed a session yet.
pub(crate) fn session_bag(tree: &Snapshot) -> Option<BagNode<'_>> {
    tree.root().child(RESERVED)?.child(SESSIONS)
}

pub(crate) fn sessions(tree: &Snapshot) -> impl Iterator<Item = BagNode<'_>> {
    session_bag(tree).into_iter().flat_map(|bag| bag.children())
}

pub(crate) fn is_of_lock(claim: &Path<'_>) -> bool {
    claim.head(1).as_str() == LOCKS
}

/// Returns the edit that removes an unused lock. `None`: this child of `locks` is a lock in use, or other data.
pub(crate) fn tidying(lock: BagNode<'_>) -> Option<Edit> {
    let is_unused = lock.attribute(DLOCK).is_some() && is_bare_lock(lock) && lock.is_empty();
    is_unused.then(|| Edit::Remove { path: lock.path() })
}

pub(crate) fn tagging(path: Path<'static>) -> Result<Edit, ClusterError> {
    let attributes = attributes([(DLOCK, true.into())])?;
    Ok(Edit::SetAttributes { path, attributes })
}
