//! Locks and claims in the tree.
//!
//! Programs may keep their own data below `locks`. So the bag of a lock has a tag, and housekeeping removes no other bag.

use dhlrs_bag::{BagNode, Edit, Value};
use dhlrs_path::Path;
use dhlrs_store::cluster_layout::DLOCK;

use crate::error::ClusterError;
use crate::layout::{LOCKS, attributes, is_random_label};

/// Returns the label of the session that has made a claim. `None`: `label` is not a claim's label.
pub(crate) fn session_of(label: &str) -> Option<&str> {
    let (session, number) = label.split_once('-')?;
    let is_number = !number.starts_with(['0', '+']) && number.parse::<u64>().is_ok();
    (is_number && is_random_label(session)).then_some(session)
}

pub(crate) fn is_of_lock(claim: &Path<'_>) -> bool {
    claim.head(1).as_str() == LOCKS
}

/// Whether a child of `locks.L` is a claim.
pub(crate) fn is_claim(child: BagNode<'_>) -> bool {
    session_of(child.label().as_str()).is_some()
        && matches!(child.stored_value(), Some(Value::Null))
}

/// Returns the edit that removes an unused lock. `None`: this child of `locks` is a lock in use, or other data.
pub(crate) fn tidying(lock: BagNode<'_>) -> Option<Edit> {
    let has_only_tag = lock.attribute(DLOCK).is_some() && lock.attributes().len() == 1;
    (has_only_tag && lock.is_bag() && lock.is_empty()).then(|| Edit::Remove { path: lock.path() })
}

pub(crate) fn tagging(path: Path<'static>) -> Result<Edit, ClusterError> {
    let attributes = attributes([(DLOCK, true.into())])?;
    Ok(Edit::SetAttributes { path, attributes })
}
