//! The result of a read, and the actions that the caller must execute.

use std::fmt;
use std::sync::Arc;

use dhlrs_bag::Content;

use crate::call::{Call, Slot};
use crate::error::ResolveError;

/// Identifies an in-flight call, including its retries. An id is never reused within one
/// [`Resolvers`](crate::Resolvers).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FlightId(pub(crate) u64);

impl fmt::Display for FlightId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "flight {}", self.0)
    }
}

/// The result of a read.
pub type Resolution = Result<Arc<Content>, ResolveError>;

/// The immediate outcome of a read.
#[derive(Clone, Debug, PartialEq)]
pub enum Read {
    /// A cached result, or an immediate error.
    Ready(Resolution),
    /// An [`Output::Answer`] will follow.
    Pending,
}

/// An action for the owner of the `Resolvers` to execute. Actions must be executed in order.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Run the resolver. Report the result to [`Resolvers::resolved`](crate::Resolvers::resolved). A retry reuses the
    /// id, and never starts while the previous attempt is running.
    Start {
        /// The id of the in-flight call.
        flight: FlightId,
        /// The call to run.
        call: Call,
    },
    /// No reader waits for the call any more. Its result will be ignored.
    Cancel {
        /// The id of the in-flight call.
        flight: FlightId,
    },
    /// Deliver the result of a pending read.
    Answer {
        /// The reader that gets the answer.
        reader: u64,
        /// The answer.
        result: Resolution,
    },
    /// Store the result in the tree, as an overlay on the node.
    Store {
        /// The node.
        slot: Slot,
        /// The overlay.
        content: Arc<Content>,
    },
    /// Remove the overlay set by the last `Store`. The value was invalidated, evicted or forgotten, or its parameters
    /// changed. The overlay may already be gone from the tree.
    Unstore {
        /// The node.
        slot: Slot,
    },
    /// The refresh interval of the node has elapsed. Call [`Resolvers::revalidate`](crate::Resolvers::revalidate) with
    /// the current state of the node.
    Due {
        /// The node.
        slot: Slot,
    },
    /// A call failed and will not be retried. This output is only for logs and metrics: any waiting readers have
    /// already been answered.
    Failed {
        /// The node.
        slot: Slot,
        /// The cause of the failure.
        error: ResolveError,
    },
}
