//! Dead jobs: they stay until they are revived or dropped.

use std::ops::Range;

use dhlrs_bag::{Edit, GuardedEdit, Position, Precondition, Value};
use serde::de::DeserializeOwned;

use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::jobs::{
    DEAD, INTERRUPTIONS, READY, TRIES, UNREADABLE_SINCE, error_of, moving, new_place, tries_of,
};
use crate::layout::{only_if, value_of};
use crate::queue::DQueue;

/// A job that is no longer tried.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DeadJob<T> {
    /// The id for [`DQueue::revive`] and [`DQueue::drop_dead`].
    pub id: String,
    /// `None`: this program cannot decode the job.
    pub job: Option<T>,
    /// The number of its failed tries.
    pub tries: u32,
    /// The error of its last try. `None`: a member of the release a7a8b6a has returned it.
    pub error: Option<String>,
}

impl<T> DQueue<T> {
    /// The dead jobs at these places, such as `0..100`. The oldest one is first.
    ///
    /// # Errors
    ///
    /// Those of [`len`](Self::len).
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

    /// Appends a dead job to the queue, with all its tries again. Returns whether it was there.
    ///
    /// # Errors
    ///
    /// Those of a write. The call can always be repeated.
    pub async fn revive(&self, id: &str) -> Result<bool, ClusterError> {
        let (path, to) = (
            self.path.child(DEAD)?.child(id)?,
            new_place(&self.path, READY)?,
        );
        self.write_if_present(moving(
            path,
            to,
            Position::Last,
            [TRIES, INTERRUPTIONS, UNREADABLE_SINCE].map(|name| (name, Value::Null)),
        )?)
        .await
    }

    /// Removes a dead job. Returns whether it was there.
    ///
    /// # Errors
    ///
    /// Those of [`revive`](Self::revive).
    pub async fn drop_dead(&self, id: &str) -> Result<bool, ClusterError> {
        let path = self.path.child(DEAD)?.child(id)?;
        self.write_if_present(vec![only_if(Precondition::Present, Edit::Remove { path })])
            .await
    }

    async fn write_if_present(&self, edits: Vec<GuardedEdit>) -> Result<bool, ClusterError> {
        match self
            .member
            .store()
            .transaction(edits)
            .await
            .map_err(ClusterError::from)
        {
            Err(error) if error.kind() == ClusterErrorKind::Conflict => Ok(false),
            written => written.map(|_| true),
        }
    }
}
