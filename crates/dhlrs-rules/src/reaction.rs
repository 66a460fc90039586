//! What a match wants done, and what became of it.

use dhlrs_bag::{Text, Timestamp, Value};
use dhlrs_path::Path;

use crate::{Fields, Key, Record};

/// How long a call may take by default, in ms. After that the caller reports [`Outcome::NoAnswer`].
pub const CALL_MS_MAX: u64 = 5_000;

/// The reaction of one match.
#[derive(Clone, PartialEq, Debug)]
pub struct Reaction {
    /// The rule.
    pub rule: Text,
    /// The match. [`Reasoner::settle`](crate::Reasoner::settle) wants it back.
    pub key: Key,
    /// A record that must be on disk before the reaction begins.
    pub record: Option<Record>,
    /// The action of the reaction, beside the lines for the log.
    pub action: Action,
    /// Lines for the process's log.
    pub logs: Vec<Text>,
    /// The rules that led to it, itself included. They are the cause of its writes.
    pub causes: Vec<Text>,
}

/// The action of a [`Reaction`].
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub enum Action {
    /// Nothing: the rule only logs. There is no outcome to report.
    Log,
    /// One transaction.
    Write(Transaction),
    /// One call.
    Call {
        /// The function.
        function: Text,
        /// Identifies the call. A repeated call has the same key.
        key: Text,
        /// The arguments that the function gets beside the key.
        arguments: Fields,
    },
}

/// Writes to one store, with their preconditions.
#[derive(Clone, PartialEq, Debug)]
pub struct Transaction {
    /// The store.
    pub store: Text,
    /// The last revision of the store that the rules have evaluated. `None`: they know of none.
    pub revision: Option<u64>,
    /// Facts of this store that the match has read, by id. Their nodes must not have changed since
    /// `revision`, nor those that [`Write::Put`] names.
    pub reads: Vec<Text>,
    /// The match depends on more than `reads` names: on conclusions, on groups, or on facts that are not
    /// there. Only a store that is still at `revision` has certainly not changed for it.
    pub reads_more: bool,
    /// The writes, in the order of the text.
    pub writes: Vec<Write>,
}

/// One write.
#[derive(Clone, PartialEq, Debug)]
pub enum Write {
    /// Sets fields of a node, and makes the node if it is missing.
    Put {
        /// The node's path in its store.
        path: Path<'static>,
        /// Values by their paths from the node.
        fields: Vec<(Path<'static>, Value)>,
    },
    /// Sets one field of a fact's node.
    Set {
        /// The fact's id.
        id: Text,
        /// The path of the value from the node.
        field: Path<'static>,
        /// The new value.
        value: Value,
    },
    /// Removes a fact's node.
    Remove {
        /// The fact's id.
        id: Text,
    },
}

/// The outcome of a reaction.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Outcome {
    /// The transaction is on disk, as this revision of its store.
    Written {
        /// The revision.
        revision: u64,
    },
    /// Something that the match has read has changed. A match that still exists then tries again.
    Changed,
    /// The store cannot be written now.
    Unavailable,
    /// The function has answered.
    Answered {
        /// The answer: JSON, or any other text.
        answer: Text,
    },
    /// The function failed, or took too long. The call is repeated after a pause.
    NoAnswer {
        /// The error.
        why: Text,
    },
    /// The function failed, and has asked for a pause before the call is repeated.
    RetryAfter {
        /// The error.
        why: Text,
        /// The pause, in ms.
        pause_ms: u64,
    },
    /// The store or the function refuses for good.
    Refused {
        /// The error.
        why: Text,
    },
}

/// How the reactions of a rule go.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct RuleStatus {
    /// Matches that differ in their key.
    pub matches: u64,
    /// Matches that may react and have not yet, and calls that wait for their turn.
    pub due: u64,
    /// Calls that are logged, and neither delivered nor given up.
    pub pending: u64,
    /// Reactions that have failed for good.
    pub failed: u64,
    /// Matches that did not react, because their rule had led to them.
    pub loops_cut: u64,
    /// Why the rule does no more.
    pub halted: Option<crate::HaltReason>,
    /// The last error of its call.
    pub last_error: Option<Text>,
}

/// The time from which a match may react, as it stands in the key of its call.
pub(crate) fn call_key(key: Key, from: Timestamp) -> Text {
    Text::from(format!("{key}-{}", from.as_ns()))
}

/// The time in the key of a call.
pub(crate) fn call_time(call: &str) -> Option<Timestamp> {
    let (_, from) = call.split_once('-')?;
    from.parse().ok().map(Timestamp::from_ns)
}
