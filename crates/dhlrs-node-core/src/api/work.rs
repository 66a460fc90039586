//! The requests of workers, for the HTTP API.

use dhlrs_path::StoreName;
use tokio::sync::oneshot;

use crate::api::node_handle::NodeHandle;
use crate::error::Error;
use crate::mailbox::command::Command;
use crate::mailbox::work::WorkRequest;

impl NodeHandle {
    /// Passes a worker's request for a function of a rule store to the driver, and waits for the answer.
    ///
    /// # Errors
    ///
    /// The node has stopped.
    #[doc(hidden)]
    pub async fn ask_for_worker<T>(
        &self,
        name: (StoreName, String),
        request: impl FnOnce(oneshot::Sender<T>) -> WorkRequest,
    ) -> Result<T, Error> {
        let (shared, (reply, answer)) = (&self.shared, oneshot::channel());
        let sent = shared
            .commands
            .send(Command::Work(Box::new((name, request(reply)))));
        sent.await.map_err(|_| shared.closed())?;
        let answer = shared.while_driven(answer).await;
        answer.and_then(Result::ok).ok_or_else(|| shared.closed())
    }
}
