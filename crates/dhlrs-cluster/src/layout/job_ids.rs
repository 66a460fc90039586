//! The ids that callers give to jobs.
//!
//! A job stores its id in an attribute. The bag `job_ids` of its queue has an entry for each id, with the label of the
//! job. An entry is valid only if its job still exists: see [`stale_job_ids`](crate::migrate::stale_job_ids).
//!
//! The id cannot be the label, because a job gets a new label when it moves. Without the entries, each push would read
//! the whole queue.

use dhlrs_bag::{BagNode, Edit, GuardedEdit, Precondition};
use dhlrs_path::Path;
use dhlrs_store::cluster_layout::{DEAD, DELAYED, READY, TAKEN};

use crate::layout::only_if;

/// The label of the bag that contains a queue's id entries.
pub(crate) const JOB_IDS: &str = "job_ids";
/// The job attribute that contains the label of the job's id entry.
pub(crate) const JOB_ID: &str = "job_id";

/// Returns the job that an entry refers to, or `None` if the job is gone.
pub(crate) fn job_of(entry: BagNode<'_>) -> Option<BagNode<'_>> {
    let queue = entry.parent()?.parent()?;
    let named = bags(queue).filter_map(|bag| bag.child(entry.value()?.as_text()?));
    let all = bags(queue).flat_map(|bag| bag.children());
    named
        .chain(all)
        .find(|job| id_of(*job) == Some(entry.label().as_str()))
}

/// Returns the edit that records the new path of a job in its entry. `None`: the job has no entry.
pub(crate) fn pointing(job: BagNode<'_>, to: &Path<'_>) -> Option<GuardedEdit> {
    Some(Edit::set(entry_of(job)?.path(), to.step_texts().next_back()?).into())
}

/// Returns the transaction that removes a job, and frees its id. The transaction fails with a conflict if the job is
/// gone. `job` is the bag node at `path`, if the local replica has it.
pub(crate) fn removing(path: Path<'static>, job: Option<BagNode<'_>>) -> Vec<GuardedEdit> {
    let mut edits = vec![only_if(Precondition::Present, Edit::Remove { path })];
    if let Some(entry) = job.and_then(entry_of) {
        edits.push(Edit::Remove { path: entry.path() }.into());
    }
    edits
}

pub(crate) fn id_of(job: BagNode<'_>) -> Option<&str> {
    job.attribute(JOB_ID)?.as_text()
}

fn entry_of(job: BagNode<'_>) -> Option<BagNode<'_>> {
    job.parent()?.parent()?.child(JOB_IDS)?.child(id_of(job)?)
}

/// `taken` comes first, because entries do not record the labels of taken jobs.
pub(crate) fn bags(queue: BagNode<'_>) -> impl Iterator<Item = BagNode<'_>> {
    [TAKEN, READY, DELAYED, DEAD]
        .into_iter()
        .filter_map(move |bag| queue.child(bag))
}
