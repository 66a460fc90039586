//! The requests of workers, for the HTTP API.

use dhlrs_path::StoreName;
use dhlrs_rules::Outcome;
use tokio::sync::oneshot;

use crate::api::node_handle::NodeHandle;
use crate::error::Error;
use crate::mailbox::command::Command;
use crate::mailbox::work::{DeskName, WorkRequest, WorkerAttempt, WorkerPoll};

impl NodeHandle {
    /// Waits a short time for calls of a function. If the future is dropped, all attempts of the worker fail.
    ///
    /// # Errors
    ///
    /// The node has no such rule store, or defines the function itself.
    #[doc(hidden)]
    pub async fn fetch_calls(
        &self,
        store: StoreName,
        function: String,
        poll: WorkerPoll,
    ) -> Result<Vec<WorkerAttempt>, Error> {
        let request = |reply| WorkRequest::Poll(poll, reply);
        Ok(self.ask_desk((store, function), request).await??)
    }

    /// Reports the outcome of an attempt. Returns `false` if the attempt has ended already.
    ///
    /// # Errors
    ///
    /// The node has stopped.
    #[doc(hidden)]
    pub async fn settle_call(
        &self,
        store: StoreName,
        function: String,
        attempt: String,
        outcome: Outcome,
    ) -> Result<bool, Error> {
        let request = |reply| WorkRequest::Settle(attempt, outcome, reply);
        self.ask_desk((store, function), request).await
    }

    async fn ask_desk<T>(
        &self,
        name: DeskName,
        request: impl FnOnce(oneshot::Sender<T>) -> WorkRequest,
    ) -> Result<T, Error> {
        let (shared, (reply, answer)) = (&self.shared, oneshot::channel());
        let command = Command::Work(Box::new((name, request(reply))));
        shared
            .commands
            .send(command)
            .await
            .map_err(|_| shared.closed())?;
        let answer = shared.while_driven(answer).await;
        answer.and_then(Result::ok).ok_or_else(|| shared.closed())
    }
}
