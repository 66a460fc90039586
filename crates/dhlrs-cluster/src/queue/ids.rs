//! Jobs with a caller-supplied id: each is queued once, and can be cancelled.

use std::time::Duration;

use dhlrs_bag::{Edit, Precondition};

use crate::arguments::Given;
use crate::error::ClusterError;
use crate::layout::job_ids::{JOB_IDS, job_of, removing};
use crate::layout::jobs::appending;
use crate::layout::{Key, only_if, random_label};
use crate::queue::DQueue;

impl<T> DQueue<T> {
    /// Appends an item, unless the queue has a job with this id: ready, delayed, taken or dead. Returns whether the
    /// item was appended. Every string is a valid id. An id can be reused once its job is acknowledged, cancelled, or
    /// dropped from the dead-letter queue.
    ///
    /// # Errors
    ///
    /// The errors of a write. A retry appends the item twice only if the first job was acknowledged meanwhile.
    pub async fn push_with_id(&self, id: &str, item: impl Given<T>) -> Result<bool, ClusterError> {
        self.push_after_with_id(id, item, Duration::ZERO).await
    }

    /// Like [`push_with_id`](Self::push_with_id), with the delay of [`push_after`](Self::push_after). If a job with
    /// this id already exists, it keeps its item and its due time.
    ///
    /// # Errors
    ///
    /// The errors of [`push_with_id`](Self::push_with_id).
    pub async fn push_after_with_id(
        &self,
        id: &str,
        item: impl Given<T>,
        delay: Duration,
    ) -> Result<bool, ClusterError> {
        let id = Key::of_text(id).label;
        let entry = self.path.child(JOB_IDS)?.child(&id)?;
        let label = random_label()?;
        let job = appending(&self.path, &label, &item, delay, Some(&id))?;
        drop(item);
        let mut precondition = Precondition::Missing;
        loop {
            let reserving = only_if(precondition, Edit::set(entry.clone(), label.as_str()));
            if self
                .write_unless_conflict(vec![reserving, job.clone()])
                .await?
            {
                return Ok(true);
            }
            precondition = match self.read().await?.stored_node(&entry) {
                Some(used) if job_of(used).is_some() => return Ok(false),
                Some(stale) => Precondition::OwnRevision(stale.revision()),
                None => Precondition::Missing,
            };
        }
    }

    /// Removes the job that was [pushed with this id](Self::push_with_id), in any state. Returns whether the job
    /// existed. A worker that has taken the job is not interrupted; its `ack` and `retry` fail with
    /// [`FenceLost`](crate::ClusterErrorKind::FenceLost).
    ///
    /// # Errors
    ///
    /// The errors of a write. The call can always be retried.
    pub async fn cancel(&self, id: &str) -> Result<bool, ClusterError> {
        let entry = self.path.child(JOB_IDS)?.child(&Key::of_text(id).label)?;
        loop {
            let edits = match self.read().await?.stored_node(&entry).and_then(job_of) {
                Some(job) => removing(job.path(), Some(job)),
                None => return Ok(false),
            };
            // A conflict means that the job has changed state since it was read.
            if self.write_unless_conflict(edits).await? {
                return Ok(true);
            }
        }
    }
}
