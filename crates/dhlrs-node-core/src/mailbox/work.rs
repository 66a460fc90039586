//! The requests of workers: programs that fetch the calls of a function which the node does not define.

use dhlrs_expr::Outcome;
use dhlrs_path::StoreName;
use dhlrs_wire::Refusal;
use tokio::sync::oneshot;

/// A rule store, and a function that its rules call.
pub(crate) type DeskName = (StoreName, String);

/// A worker's request for calls. It is also the heartbeat of the worker's attempts.
#[derive(Debug, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WorkerPoll {
    /// A random id, the same in each poll of one worker.
    pub worker: String,
    /// The maximum number of the worker's attempts. 0: it takes no more calls.
    pub at_once: usize,
    /// The ids of the attempts that the worker has not settled. Its other attempts fail.
    pub running: Vec<String>,
}

/// One attempt of a call.
#[derive(Debug)]
pub struct WorkerAttempt {
    /// Names the attempt in its outcome.
    pub id: String,
    /// The call, as [`FunctionCall::to_json`](crate::FunctionCall::to_json) formats it.
    pub call: String,
}

pub(crate) type PollReply = oneshot::Sender<Result<Vec<WorkerAttempt>, Refusal>>;

/// A request of a worker, with the sender of its answer.
#[derive(Debug)]
pub enum WorkRequest {
    /// Waits a short time for calls. If its receiver is dropped, all attempts of the worker fail.
    Poll(WorkerPoll, PollReply),
    /// The id and the outcome of an attempt. The answer is whether the attempt was still running.
    Settle(String, Outcome, oneshot::Sender<Result<bool, Refusal>>),
}
