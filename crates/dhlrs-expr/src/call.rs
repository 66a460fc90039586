//! The calls of rules, as the program that makes them sees them: their arguments, outcomes and limits.

use dhlrs_bag::{Text, Value};

/// The default timeout of a call, in ms. On timeout, the caller reports [`Outcome::NoAnswer`].
pub const CALL_MS_MAX: u64 = 300_000;

/// The default [limit](crate::FunctionOptions::calls_max) on the concurrent calls of one function.
pub const CALLS_MAX: usize = 16;

/// The longest time in ms for which the call of a match waits for a replica to catch up.
pub const CATCH_UP_MS_MAX: u64 = 600_000;

/// Field names and values, in the order of the `fact` declaration.
pub type Fields = Vec<(Text, Value)>;

/// The outcome of a reaction.
// The agenda of `dhlrs-rules` treats a variant that it does not name as `Unavailable`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Outcome {
    /// The transaction is on disk, as this revision of its store.
    Written {
        /// The revision.
        revision: u64,
    },
    /// A precondition failed, because data that the match read has changed. The reaction is retried if the match still
    /// holds.
    Changed,
    /// The store cannot be written now.
    Unavailable,
    /// The store has no room for the write. The rule retries it after a pause, while other rules keep writing.
    Full {
        /// The error.
        why: Text,
    },
    /// The function has answered.
    Answered {
        /// The answer: JSON, or any other text.
        answer: Text,
    },
    /// The function failed, or took too long. The call is retried after a pause.
    NoAnswer {
        /// The error.
        why: Text,
    },
    /// The function failed, and has asked for a pause before the call is retried.
    RetryAfter {
        /// The error.
        why: Text,
        /// The pause, in ms.
        pause_ms: u64,
    },
    /// The function works, but the recipient of this call is absent. The call is retried, and other calls do not pause.
    Unreceived {
        /// The error.
        why: Text,
    },
    /// The store or the function rejected the reaction permanently.
    Refused {
        /// The error.
        why: Text,
    },
}
