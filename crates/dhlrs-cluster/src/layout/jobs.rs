//! The bags of a queue, and the attributes of its jobs.

use std::time::Duration;

use dhlrs_bag::document::Document;
use dhlrs_bag::{BagNode, Branch, Edit, GuardedEdit, Position, Precondition, Snapshot, Value};
use dhlrs_path::Path;
use serde::Serialize;

use crate::clock::timestamp_in;
use crate::error::ClusterError;
use crate::layout::job_ids::{JOB_ID, pointing};
use crate::layout::values::setting;
use crate::layout::{QUEUES, attributes, children, content_of, only_if, random_label};

pub(crate) use dhlrs_store::cluster_layout::{DEAD, DELAYED, READY, READY_SINCE, TAKEN};

// The attributes of a job.
pub(crate) const TRIES: &str = "tries";
pub(crate) const INTERRUPTIONS: &str = "interruptions";
pub(crate) const ERROR: &str = "error";
pub(crate) const DUE: &str = "due";
pub(crate) const UNREADABLE_SINCE: &str = "unreadable_since";

pub(crate) fn tries_of(job: BagNode<'_>) -> u32 {
    let tries = job.attribute(TRIES).and_then(Value::as_int);
    tries.and_then(|tries| tries.try_into().ok()).unwrap_or(0)
}

pub(crate) fn error_of(job: BagNode<'_>) -> Option<String> {
    job.attribute(ERROR)?.as_text().map(str::to_owned)
}

/// Returns an unused path in a bag of a queue. `inside` is the queue, or any path below it.
pub(crate) fn new_place(inside: &Path<'static>, bag: &str) -> Result<Path<'static>, ClusterError> {
    Ok(inside.head(2).child(bag)?.child(&random_label()?)?)
}

/// Returns the edit that creates a bag if it is missing.
pub(crate) fn creating(path: Path<'static>) -> GuardedEdit {
    let branch = Branch::default();
    Edit::Merge { path, branch }.into()
}

/// Returns the edit that creates a job.
pub(crate) fn appending(
    queue: &Path<'_>,
    label: &str,
    item: &impl Serialize,
    delay: Duration,
    id: Option<&str>,
) -> Result<GuardedEdit, ClusterError> {
    let due = Value::Timestamp(timestamp_in(delay));
    let (bag, mut notes) = match delay {
        Duration::ZERO => (READY, vec![(READY_SINCE, due)]),
        _ => (DELAYED, vec![(DUE, due.clone()), (READY_SINCE, due)]),
    };
    notes.extend(id.map(|id| (JOB_ID, id.into())));
    let path = queue.child(bag)?.child(label)?;
    let edit = setting(path, Document::from_type(item)?, attributes(notes)?);
    Ok(only_if(Precondition::Missing, edit))
}

/// Returns the transaction that moves a job, and changes some of its attributes. The transaction fails with a conflict
/// if the job is gone.
pub(crate) fn moving(
    path: Path<'static>,
    to: Path<'static>,
    position: Position,
    notes: impl IntoIterator<Item = (&'static str, Value)>,
) -> Result<Vec<GuardedEdit>, ClusterError> {
    // Recreate the bag if it was removed.
    let mut edits = vec![
        creating(to.head(3).into_owned()),
        only_if(
            Precondition::Present,
            Edit::Move {
                path,
                to: to.clone(),
                position: Some(position),
            },
        ),
    ];
    let attributes = attributes(notes)?;
    if !attributes.is_empty() {
        edits.push(
            Edit::SetAttributes {
                path: to,
                attributes,
            }
            .into(),
        );
    }
    Ok(edits)
}

/// Like [`moving`], for a job of the local replica. Also updates the job's id entry.
pub(crate) fn relocating(
    job: BagNode<'_>,
    to: Path<'static>,
    position: Position,
    notes: impl IntoIterator<Item = (&'static str, Value)>,
) -> Result<Vec<GuardedEdit>, ClusterError> {
    let entry = pointing(job, &to);
    let mut edits = moving(job.path(), to, position, notes)?;
    edits.extend(entry);
    Ok(edits)
}

/// Returns the transaction that puts a taken item back at the front of the queue, whether or not its acknowledgement
/// was applied.
pub(crate) fn writing_back(item: BagNode<'_>) -> Result<Vec<GuardedEdit>, ClusterError> {
    let path = item.path();
    let to = new_place(&path, READY)?;
    let entry = pointing(item, &to);
    let again = Edit::Set {
        path: to,
        content: Some(content_of(item)),
        attributes: Some(item.attributes().clone()),
        position: Some(Position::First),
        overwrite: false,
    };
    let mut edits = vec![Edit::Remove { path }.into(), again.into()];
    edits.extend(entry);
    Ok(edits)
}

/// Returns the taken jobs, newest first. Each job is requeued at the front, so this order preserves their original
/// order.
pub(crate) fn taken_jobs(tree: &Snapshot) -> impl Iterator<Item = BagNode<'_>> {
    let bags = children(tree, QUEUES).filter_map(|queue| queue.child(TAKEN));
    bags.flat_map(|bag| {
        (0..bag.len())
            .rev()
            .filter_map(move |index| bag.child_at(index.try_into().ok()?))
    })
}
