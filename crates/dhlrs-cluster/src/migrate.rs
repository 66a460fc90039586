//! Repairs the bag nodes that earlier releases have left in a cluster's store. The leader's housekeeping makes the edits.
//!
//! One old form needs no code here: a job of a7a8b6a has no attribute `ready_since` or `error`. Both are optional.

use std::collections::BTreeSet;

use dhlrs_bag::{BagNode, Edit};
use dhlrs_store::cluster_layout::DLOCK;

use crate::layout::is_random_label;
use crate::layout::job_ids::{JOB_IDS, bags, id_of};
use crate::layout::locks::{is_session_claim, tagging};

/// The maximum number of stale entries of a queue that one round of housekeeping removes.
const ROUND_ENTRIES_MAX: usize = 4_096;

/// Returns the edit that tags a lock of a7a8b6a, which wrote no tag. `None`: this child of `locks` has a tag, or is other
/// data.
pub(crate) fn tagging_of_untagged(lock: BagNode<'_>) -> Option<Edit> {
    if lock.attribute(DLOCK).is_some() || lock.is_empty() || !lock.children().all(is_session_claim)
    {
        return None;
    }
    tagging(lock.path()).ok()
}

/// Returns the entries of a queue's `job_ids` whose jobs are gone. Earlier releases removed jobs without updating that
/// bag. The search reads all jobs, so it runs only when most entries are certain to be stale.
pub(crate) fn stale_job_ids(queue: BagNode<'_>) -> Vec<BagNode<'_>> {
    let jobs = || bags(queue).map(|bag| bag.len()).sum::<u64>();
    let Some(entries) = queue
        .child(JOB_IDS)
        .filter(|entries| entries.len() > 2 * jobs())
    else {
        return Vec::new();
    };
    let used: BTreeSet<&str> = bags(queue)
        .flat_map(|bag| bag.children())
        .filter_map(id_of)
        .collect();
    let is_stale = |entry: &BagNode<'_>| {
        let label = entry.value().and_then(|value| value.as_text());
        label.is_some_and(is_random_label) && !used.contains(entry.label().as_str())
    };
    entries
        .children()
        .filter(is_stale)
        .take(ROUND_ENTRIES_MAX)
        .collect()
}
