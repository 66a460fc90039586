//! The bags of a queue, and the attributes of its jobs.

use dhlrs_bag::{BagNode, Branch, Edit, GuardedEdit, Position, Precondition, Snapshot, Value};
use dhlrs_path::Path;

use crate::error::ClusterError;
use crate::layout::{QUEUES, attributes, children, only_if, random_label};

pub(crate) const READY: &str = "ready";
pub(crate) const DELAYED: &str = "delayed";
pub(crate) const TAKEN: &str = "taken";
pub(crate) const DEAD: &str = "dead";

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

/// An unused path in a bag of a queue. `inside` is the queue, or any path below it.
pub(crate) fn new_place(inside: &Path<'static>, bag: &str) -> Result<Path<'static>, ClusterError> {
    Ok(inside.head(2).child(bag)?.child(&random_label()?)?)
}

/// The transaction that moves a job, and changes some of its attributes. It fails with a conflict if the job is gone.
pub(crate) fn moving(
    path: Path<'static>,
    to: Path<'static>,
    position: Position,
    notes: impl IntoIterator<Item = (&'static str, Value)>,
) -> Result<Vec<GuardedEdit>, ClusterError> {
    // The bag is made again if somebody has removed it.
    let bag = Edit::Merge {
        path: to.head(3).into_owned(),
        branch: Branch::default(),
    };
    let mut edits = vec![
        bag.into(),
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

/// The transaction that puts a taken item at the front again, whether or not its acknowledgement was applied.
pub(crate) fn writing_back(item: BagNode<'_>) -> Result<Vec<GuardedEdit>, ClusterError> {
    let path = item.path();
    let content = match item.stored_value() {
        Some(value) => value.clone().into(),
        None => item.branch().into(),
    };
    let again = Edit::Set {
        path: new_place(&path, READY)?,
        content: Some(content),
        attributes: Some(item.attributes().clone()),
        position: Some(Position::First),
        overwrite: false,
    };
    Ok(vec![Edit::Remove { path }.into(), again.into()])
}

/// The taken jobs, the newest first. Each returns to the front, so they keep their order.
pub(crate) fn taken_jobs(tree: &Snapshot) -> impl Iterator<Item = BagNode<'_>> {
    let bags = children(tree, QUEUES).filter_map(|queue| queue.child(TAKEN));
    bags.flat_map(|bag| {
        (0..bag.len())
            .rev()
            .filter_map(move |index| bag.child_at(index.try_into().ok()?))
    })
}
