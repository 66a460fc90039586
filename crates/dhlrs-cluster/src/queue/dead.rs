//! The dead-letter queue. Its jobs stay until they are revived or dropped.

use std::ops::Range;
use std::time::Duration;

use dhlrs_bag::{Position, Value};
use serde::de::DeserializeOwned;

use crate::clock::timestamp_in;
use crate::error::ClusterError;
use crate::layout::job_ids::removing;
use crate::layout::jobs::{
    DEAD, INTERRUPTIONS, READY, READY_SINCE, TRIES, UNREADABLE_SINCE, error_of, new_place,
    relocating, tries_of,
};
use crate::layout::value_of;
use crate::queue::DQueue;

/// A job in the dead-letter queue. It is no longer retried.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DeadJob<T> {
    /// The id for [`DQueue::revive`] and [`DQueue::drop_dead`]. It differs from the id passed to
    /// [`DQueue::push_with_id`].
    pub id: String,
    /// `None`: this program cannot decode the job.
    pub job: Option<T>,
    /// The number of failed attempts.
    pub tries: u32,
    /// The error of the last attempt. `None`: no error was stored with the job.
    pub error: Option<String>,
}

impl<T> DQueue<T> {
    /// Returns the dead-letter jobs at these positions, such as `0..100`. The oldest job is first.
    ///
    /// # Errors
    ///
    /// The errors of [`len`](Self::len).
    pub async fn dead(&self, places: Range<u64>) -> Result<Vec<DeadJob<T>>, ClusterError>
    where
        T: DeserializeOwned,
    {
        let tree = self.read().await?;
        let bag = tree.stored_node(&self.path.child(DEAD)?);
        let jobs = places.map_while(|place| bag?.child_at(place.try_into().ok()?));
        Ok(jobs
            .map(|job| DeadJob {
                id: job.label().as_str().to_owned(),
                job: value_of(job).ok(),
                tries: tries_of(job),
                error: error_of(job),
            })
            .collect())
    }

    /// Moves a dead-letter job to the end of the queue, and resets its attempts. Returns whether the job existed.
    ///
    /// # Errors
    ///
    /// The errors of a write. The call can always be retried.
    pub async fn revive(&self, id: &str) -> Result<bool, ClusterError> {
        let path = self.path.child(DEAD)?.child(id)?;
        let mut notes =
            Vec::from([TRIES, INTERRUPTIONS, UNREADABLE_SINCE].map(|name| (name, Value::Null)));
        notes.push((READY_SINCE, Value::Timestamp(timestamp_in(Duration::ZERO))));
        let edits = match self.read().await?.stored_node(&path) {
            Some(job) => relocating(job, new_place(&self.path, READY)?, Position::Last, notes)?,
            None => return Ok(false),
        };
        self.write_unless_conflict(edits).await
    }

    /// Removes a dead-letter job. Returns whether the job existed.
    ///
    /// # Errors
    ///
    /// The errors of [`revive`](Self::revive).
    pub async fn drop_dead(&self, id: &str) -> Result<bool, ClusterError> {
        let path = self.path.child(DEAD)?.child(id)?;
        let edits = removing(
            path.clone(),
            self.member.process.first.copy()?.0.stored_node(&path),
        );
        self.write_unless_conflict(edits).await
    }
}
