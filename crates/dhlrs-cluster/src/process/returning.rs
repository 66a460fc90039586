//! The writes by which a taken job leaves its worker without being done.

use std::time::Duration;

use dhlrs_bag::{BagNode, Position, Value};

use crate::clock::{time_since, timestamp_in};
use crate::error::ClusterError;
use crate::layout::jobs::{
    DEAD, DELAYED, DUE, ERROR, INTERRUPTIONS, READY, TRIES, UNREADABLE_SINCE, moving, new_place,
    tries_of,
};
use crate::layout::retries::Retries;
use crate::process::chore::Chore;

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
