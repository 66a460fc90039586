//! A job in the hands of the program.

use std::fmt;
use std::ops::Deref;

use dhlrs_bag::{BagNode, Edit, Precondition};
use tokio::time::sleep;

use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::jobs::{error_of, tries_of, writing_back};
use crate::layout::only_if;
use crate::member::MemberHandle;
use crate::process::chore::Chore;
use crate::process::claims::Claim;
use crate::process::returning::{Return, returning};
use crate::process::shard::RETRY_TIME;

/// A job that this process works on. If it is dropped, or the process's session is lost, its try has failed.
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

    /// Removes the job for good. It waits for room and for a leader, as long as the session lasts.
    ///
    /// # Errors
    ///
    /// [`FenceLost`](ClusterErrorKind::FenceLost) if the job has returned to the queue meanwhile, and those of a write.
    pub async fn ack(mut self) -> Result<(), ClusterError> {
        acknowledge(&mut self.claim).await
    }

    /// Ends the try as failed. The job keeps the first KiB of the error, and comes again or is dead.
    ///
    /// # Errors
    ///
    /// Those of [`ack`](Self::ack). The job returns despite an error.
    pub fn retry<E: fmt::Display>(
        self,
        error: E,
    ) -> impl Future<Output = Result<(), ClusterError>> + Send + use<T, E> {
        let (
            why,
            Self {
                mut claim,
                _member: member,
                ..
            },
        ) = (Return::Failed(format!("{error:#}")), self);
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

    /// How many tries have failed before.
    #[must_use]
    pub fn tries(&self) -> u32 {
        self.tries
    }

    /// The error of the try before. `None`: the job has none.
    #[must_use]
    pub fn last_error(&self) -> Option<&str> {
        self.last_error.as_deref()
    }

    /// Acknowledges the job, and hands it out. `None`: it has returned to the queue instead.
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
    let path = claim.path.clone();
    end(
        claim,
        vec![only_if(Precondition::Present, Edit::Remove { path })].into(),
    )
    .await
}

/// Makes the write that ends a claim. The caller has given the job away, and cannot repeat the call.
async fn end(claim: &mut Claim, chore: Chore) -> Result<(), ClusterError> {
    let process = claim.process.clone();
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
        "the item has returned to its queue, or is dead",
    )
}

impl<T> Deref for Taken<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.item
    }
}
