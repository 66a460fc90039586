//! The writes by which a taken job leaves its worker without being done.

use std::time::Duration;

use dhlrs_bag::{BagNode, Branch, Edit, GuardedEdit, Position, Precondition, Value};
use dhlrs_path::Path;

use crate::clock::{time_since, timestamp_in};
use crate::error::ClusterError;
use crate::housekeeping::Chore;
use crate::layout::{attributes, only_if, random_label};
use crate::queue::options::Retries;
use crate::queue::{DEAD, DELAYED, DUE, ERROR, INTERRUPTIONS, READY, TRIES, UNREADABLE_SINCE};

/// The most bytes of an error that a job keeps.
const ERROR_BYTES_MAX: usize = 1_024;
const INTERRUPTIONS_MAX: i64 = 10;
const UNREADABLE_DELAY_MIN: Duration = Duration::from_secs(1);
const UNREADABLE_DELAY_MAX: Duration = Duration::from_secs(300);

/// Why a job returns.
#[derive(Clone, Debug)]
pub(crate) enum Return {
    /// The program has not got it. That uses no try.
    Untried,
    /// The program closes. That uses no try, unless it happens again and again: the job may be the cause.
    Interrupted,
    /// A try has failed with this error.
    Failed(String),
    /// This program cannot decode it, but a later one may. That uses no try.
    Unreadable { error: String, time_max: Duration },
}

pub(super) fn tries_of(job: BagNode<'_>) -> u32 {
    let tries = job.attribute(TRIES).and_then(Value::as_int);
    tries.and_then(|tries| tries.try_into().ok()).unwrap_or(0)
}

pub(super) fn error_of(job: BagNode<'_>) -> Option<String> {
    job.attribute(ERROR)?.as_text().map(str::to_owned)
}

/// The write that returns a taken job, delays it, or lets it die.
pub(crate) fn returning(job: BagNode<'_>, why: &Return) -> Result<Chore, ClusterError> {
    let (mut notes, mut warning) = (Retries::removals().to_vec(), None);
    // Without a delay, the job is dead.
    let (delay, error) = match why {
        Return::Untried => (Some(Duration::ZERO), None),
        Return::Interrupted => {
            let before = job
                .attribute(INTERRUPTIONS)
                .and_then(Value::as_int)
                .unwrap_or(0);
            if before >= INTERRUPTIONS_MAX {
                return returning(
                    job,
                    &Return::Failed(format!(
                        "its workers have closed over {INTERRUPTIONS_MAX} times"
                    )),
                );
            }
            notes.push((INTERRUPTIONS, (before + 1).into()));
            (Some(Duration::ZERO), None)
        }
        Return::Failed(error) => {
            let (tries, retries) = (tries_of(job).saturating_add(1), Retries::of(job));
            let [random, ..] = dhlrs_raft::random()?.to_le_bytes();
            notes.extend([
                (TRIES, i64::from(tries).into()),
                (UNREADABLE_SINCE, Value::Null),
            ]);
            (
                (tries < retries.tries_max).then(|| retries.delay_after(tries, random)),
                Some(error),
            )
        }
        Return::Unreadable { error, time_max } => {
            let age = if let Some(Value::Timestamp(since)) = job.attribute(UNREADABLE_SINCE) {
                time_since(*since)
            } else {
                notes.push((
                    UNREADABLE_SINCE,
                    Value::Timestamp(timestamp_in(Duration::ZERO)),
                ));
                warning = Some("waits for a program that can decode it");
                Duration::ZERO
            };
            (
                (age < *time_max)
                    .then(|| (age / 8).clamp(UNREADABLE_DELAY_MIN, UNREADABLE_DELAY_MAX)),
                Some(error),
            )
        }
    };
    let (bag, position) = match delay {
        Some(Duration::ZERO) => (READY, Position::First),
        Some(delay) => {
            notes.push((DUE, Value::Timestamp(timestamp_in(delay))));
            (DELAYED, Position::Last)
        }
        None => {
            warning = Some("is dead");
            (DEAD, Position::Last)
        }
    };
    let error = error.map(|error| &error[..error.floor_char_boundary(ERROR_BYTES_MAX)]);
    notes.extend(error.map(|error| (ERROR, error.into())));
    let to = new_place(&job.path(), bag)?;
    let warning = warning
        .zip(error)
        .map(|(fate, error)| format!("the job {to} {fate}: {error:?}"));
    Ok(Chore::from(moving(job.path(), to, position, notes)?).with_warning(warning))
}

/// An unused path in a bag of a queue. `inside` is the queue, or any path below it.
pub(super) fn new_place(inside: &Path<'static>, bag: &str) -> Result<Path<'static>, ClusterError> {
    Ok(inside.head(2).child(bag)?.child(&random_label()?)?)
}

/// The transaction that moves a job, and changes some of its attributes. It fails with a conflict if the job is gone.
pub(super) fn moving(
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
pub(super) fn writing_back(item: BagNode<'_>) -> Result<Vec<GuardedEdit>, ClusterError> {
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
