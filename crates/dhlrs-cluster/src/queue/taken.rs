//! A job that the application has taken from a queue.

use std::fmt;
use std::ops::Deref;
use std::time::Duration;

use dhlrs_bag::BagNode;
use tokio::time::sleep;

use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::job_ids::removing;
use crate::layout::jobs::{error_of, tries_of, writing_back};
use crate::member::MemberHandle;
use crate::process::claims::Claim;
use crate::process::cleanup::Chore;
use crate::process::requeue::{Return, returning};
use crate::process::shard::RETRY_TIME;

/// The timeout for `ack` and `retry`. Until it expires, the outbox resends the write to each new leader to learn the
/// outcome.
const ACK_TIME_MAX: Duration = Duration::from_secs(60);

/// A job that this process works on. If this value is dropped, or the process's session is lost, the attempt counts as
/// failed.
#[derive(Debug)]
#[must_use = "the item returns to the queue unless it is acknowledged"]
pub struct Taken<T> {
    item: T,
    tries: u32,
    last_error: Option<String>,
    claim: Claim,
    _member: MemberHandle,
}

impl<T> Taken<T> {
    pub(super) fn new(
        item: T,
        stored: BagNode<'_>,
        mut claim: Claim,
        member: MemberHandle,
    ) -> Self {
        claim.returns_as = None;
        Self {
            item,
            tries: tries_of(stored),
            last_error: error_of(stored),
            claim,
            _member: member,
        }
    }

    /// Acknowledges the job, which removes it permanently. The call waits for a leader for up to 60 s, and for space in
    /// the send queue for as long as the session lasts.
    ///
    /// # Errors
    ///
    /// [`FenceLost`](ClusterErrorKind::FenceLost) if the job has returned to the queue meanwhile or was cancelled, and
    /// the errors of a write. After any error except [`Closed`](ClusterErrorKind::Closed), a worker can continue with
    /// the next job.
    pub async fn ack(mut self) -> Result<(), ClusterError> {
        acknowledge(&mut self.claim).await
    }

    /// Marks the attempt as failed, and stores the first KiB of the error. The job is retried, or moves to the dead-letter
    /// queue if it has no attempts left.
    ///
    /// # Errors
    ///
    /// The errors of [`ack`](Self::ack). The job is returned to the queue even after an error.
    pub fn retry<E: fmt::Display>(
        self,
        error: E,
    ) -> impl Future<Output = Result<(), ClusterError>> + Send + use<T, E> {
        self.give_back(Return::Failed(format!("{error:#}")))
    }

    /// Moves the job to the dead-letter queue with its error, however many attempts it has left. Use it if a retry cannot
    /// help, such as for an invalid address.
    ///
    /// # Errors
    ///
    /// The errors of [`retry`](Self::retry).
    pub fn fail<E: fmt::Display>(
        self,
        error: E,
    ) -> impl Future<Output = Result<(), ClusterError>> + Send + use<T, E> {
        self.give_back(Return::Hopeless(format!("{error:#}")))
    }

    fn give_back(
        self,
        why: Return,
    ) -> impl Future<Output = Result<(), ClusterError>> + Send + use<T> {
        let Self {
            mut claim,
            _member: member,
            ..
        } = self;
        claim.returns_as = Some(why.clone());
        async move {
            let (tree, _) = member.process.first.copy()?;
            let chore = returning(
                tree.stored_node(&claim.path).ok_or_else(has_returned)?,
                &why,
            )?;
            drop(tree);
            let result = end(&mut claim, chore).await;
            drop((claim, member));
            result
        }
    }

    /// The number of earlier failed attempts.
    #[must_use]
    pub fn tries(&self) -> u32 {
        self.tries
    }

    /// The error of the previous attempt. `None`: no error is recorded.
    #[must_use]
    pub fn last_error(&self) -> Option<&str> {
        self.last_error.as_deref()
    }

    /// Separates the item from the duty to end the job.
    pub(super) fn split(self) -> (T, Taken<()>) {
        let job = Taken {
            item: (),
            tries: self.tries,
            last_error: self.last_error,
            claim: self.claim,
            _member: self._member,
        };
        (self.item, job)
    }

    /// Acknowledges the job, and returns its item. `None`: the job was requeued instead.
    pub(super) async fn pop(mut self) -> Result<Option<T>, ClusterError> {
        let claim = &mut self.claim;
        claim.returns_as = Some(Return::Untried);
        let again = claim
            .process
            .first
            .copy()?
            .0
            .stored_node(&claim.path)
            .map(writing_back)
            .transpose()?;
        if !again.is_some_and(|edits| claim.set_write_back(edits)) {
            return Ok(None);
        }
        let acknowledged = acknowledge(claim).await;
        match acknowledged {
            _ if !claim.cancel_write_back() => Ok(None),
            Err(error) if error.is_transient() || error.kind() == ClusterErrorKind::FenceLost => {
                Ok(None)
            }
            Err(error) if error.kind() != ClusterErrorKind::OutcomeUnknown => Err(error),
            _ => Ok(Some(self.item)),
        }
    }
}

async fn acknowledge(claim: &mut Claim) -> Result<(), ClusterError> {
    let (tree, _) = claim.process.first.copy()?;
    let edits = removing(claim.path.clone(), tree.stored_node(&claim.path));
    drop(tree);
    end(claim, edits.into()).await
}

/// Sends the write that releases a claim. The caller no longer owns the job, and so cannot retry the call.
async fn end(claim: &mut Claim, chore: Chore) -> Result<(), ClusterError> {
    let process = claim.process.clone();
    let chore = chore.with_timeout(ACK_TIME_MAX);
    let _turn = process.claims.endings.acquire().await;
    let result = loop {
        match chore.clone().write(&process, &process.first).await {
            Err(error) if error.kind() == ClusterErrorKind::Conflict => break Err(has_returned()),
            Err(error) if error.is_transient() => {
                claim.while_alive(sleep(RETRY_TIME)).await.ok_or(error)?
            }
            Err(error) => return Err(error),
            Ok(()) => break Ok(()),
        }
    };
    claim.note_gone();
    result
}

fn has_returned() -> ClusterError {
    ClusterError::new(
        ClusterErrorKind::FenceLost,
        "this worker no longer holds the item: it has returned to its queue, is a dead letter, or was cancelled",
    )
}

impl<T> Deref for Taken<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.item
    }
}
