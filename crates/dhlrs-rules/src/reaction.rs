//! The reaction that a match requests.

use dhlrs_bag::{Text, Timestamp, Value};
use dhlrs_path::Path;

use crate::{Fields, Key, Record};

/// The reaction of one match.
#[derive(Clone, PartialEq, Debug)]
pub struct Reaction {
    /// The name of the rule.
    pub rule: Text,
    /// The key of the match. Pass it to [`Reasoner::settle`](crate::Reasoner::settle).
    pub key: Key,
    /// A record that must be on disk before the reaction begins.
    pub record: Option<Record>,
    /// The action to execute, in addition to writing the log lines.
    pub action: Action,
    /// Lines for the process's log.
    pub logs: Vec<Text>,
    /// The chain of rules that caused this reaction, including the reacting rule. The reaction's writes record this
    /// chain as their cause.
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
        /// The name of the function.
        function: Text,
        /// Identifies the call. A retry has the same key.
        key: Text,
        /// The arguments passed to the function in addition to the key.
        arguments: Fields,
    },
}

/// Writes to one store, with their preconditions.
#[derive(Clone, PartialEq, Debug)]
pub struct Transaction {
    /// The name of the store to write to.
    pub store: Text,
    /// The last revision of the store that the rules have evaluated. `None`: no revision has been evaluated.
    pub revision: Option<u64>,
    /// The ids of the facts in this store that the match read. The write has a precondition: the bag nodes of these
    /// facts and the targets of [`Write::Put`] must be unchanged since `revision`.
    pub reads: Vec<Text>,
    /// Whether the match also depends on conclusions, groups or absent facts, which `reads` does not list. If so, the
    /// match is only known to be valid while the store is still at `revision`.
    pub reads_more: bool,
    /// The writes, in source order.
    pub writes: Vec<Write>,
}

/// One write.
#[derive(Clone, PartialEq, Debug)]
pub enum Write {
    /// Sets fields of a node, and creates the node if it is missing.
    Put {
        /// The node's path in its store.
        path: Path<'static>,
        /// The values to set, each with its path relative to the node.
        fields: Vec<(Path<'static>, Value)>,
    },
    /// Sets one field of a fact's node.
    Set {
        /// The fact's id.
        id: Text,
        /// The path of the field, relative to the fact's node.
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

/// The status of a rule's reactions.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct RuleStatus {
    /// The number of matches with distinct keys.
    pub matches: u64,
    /// The number of matches that are due but have not reacted yet, plus the queued calls.
    pub due: u64,
    /// The number of logged calls that are neither delivered nor abandoned.
    pub pending: u64,
    /// The number of reactions that have failed permanently.
    pub failed: u64,
    /// The number of matches whose reactions were suppressed to break a loop, because the rule's own write caused them.
    pub loops_cut: u64,
    /// The number of writes to a store that were dropped, because their matches ended first.
    pub dropped_writes: u64,
    /// The number of matches that made no call, because they began and ended while a replica was catching up.
    pub missed_calls: u64,
    /// The limit that halted the rule. `None`: the rule is running.
    pub halted: Option<crate::HaltReason>,
    /// The last error returned by a call of this rule.
    pub last_error: Option<Text>,
}

/// Builds a call's idempotency key from the match's key and the time from which the match may react.
pub(crate) fn call_key(key: Key, from: Timestamp) -> Text {
    Text::from(format!("{key}-{}", from.as_ns()))
}

/// Extracts the timestamp from a call's idempotency key.
pub(crate) fn call_time(call: &str) -> Option<Timestamp> {
    let (_, from) = call.split_once('-')?;
    from.parse().ok().map(Timestamp::from_ns)
}
