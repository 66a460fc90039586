//! The writes that a method requests beside its state. They are saved in one transaction with it.

use std::time::Duration;

use dhlrs_bag::GuardedEdit;
use serde::Serialize;

use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::jobs::appending;
use crate::layout::{QUEUES, path_of, random_label};

/// The maximum number of jobs that one call of an actor may push.
pub const ACTOR_JOBS_MAX: usize = 1_024;

#[derive(Default)]
pub(crate) struct Effects {
    pub(super) jobs: Vec<GuardedEdit>,
    pub(crate) deletes: bool,
    /// The error of the first job that cannot be pushed. It fails the call.
    pub(super) failure: Option<ClusterError>,
}

impl Effects {
    pub(crate) fn push(&mut self, queue: &str, job: &impl Serialize, delay: Duration) {
        let edit = || {
            if self.jobs.len() == ACTOR_JOBS_MAX {
                let message =
                    format!("a call of an actor cannot push more than {ACTOR_JOBS_MAX} jobs");
                return Err(ClusterError::new(ClusterErrorKind::TooLarge, message));
            }
            appending(&path_of(QUEUES, queue)?, &random_label()?, job, delay, None)
        };
        match edit() {
            Ok(edit) => self.jobs.push(edit),
            Err(error) => _ = self.failure.get_or_insert(error),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.jobs.is_empty() && !self.deletes
    }
}
