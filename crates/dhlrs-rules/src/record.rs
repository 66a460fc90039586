//! The persisted state of reactions.

use dhlrs_bag::{Text, Timestamp};

use crate::{Fields, Key};

/// The state of the reaction to a match. It is stored at `STATE.RULE.KEY`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Record {
    /// The name of the rule.
    pub rule: Text,
    /// The key of the match, or of a call that has its own record.
    pub key: Key,
    /// The progress of the reaction.
    pub state: RecordState,
}

/// The progress of a match's reaction.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum RecordState {
    /// `waiting`: the match may react at or after the time `from`, or its function call is in progress.
    Waiting {
        /// The time from which the match may react. It is part of the call's key, which retries reuse.
        from: Timestamp,
    },
    /// `fired`: the match has reacted.
    Fired {
        /// The time of the reaction.
        at: Timestamp,
        /// The answer to the match's call, if the rule derives conclusions from answers.
        answer: Option<Text>,
    },
    /// `failed`: the reaction will not be retried. The record of a call outlives its match.
    Failed {
        /// The time at which the reaction was abandoned.
        at: Timestamp,
        /// The last error.
        why: Text,
    },
    /// `pending`: a call that is not delivered yet. The record has a key of its own, and outlives the match.
    Pending {
        /// The key of the match.
        of: Key,
        /// The timestamp that is part of the call's idempotency key.
        from: Timestamp,
        /// The name of the function.
        function: Text,
        /// The argument values captured from the match.
        arguments: Fields,
        /// Identifies the facts that the call is about. The calls of one function and subject keep their order.
        subject: Key,
        /// The position of the call among the calls of its store. 0: it precedes all calls with a number.
        number: u64,
    },
    /// `old`: the match is [older](crate::Reasoner::expect_old_matches) than its rule, and reacts when this record is removed.
    Old {
        /// The time at which the match was found.
        at: Timestamp,
    },
    /// `waiting`, for a match whose facts have a `time`. The match may react when either time is reached.
    Timed {
        /// As in [`Waiting`](Self::Waiting).
        from: Timestamp,
        /// The time of the facts from which the match may react.
        fact_from: Timestamp,
    },
    /// `paced`: the rule has used a part of its [pace](crate::Reasoner::set_pace). The record belongs to no match.
    Paced {
        /// The time from which the rule has its whole burst again.
        until: Timestamp,
    },
}

/// A record that was added, changed or removed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordChange {
    /// The name of the rule.
    pub rule: Text,
    /// The key of the record.
    pub key: Key,
    /// The new state, or `None` if the record was removed.
    pub state: Option<RecordState>,
}

impl From<Record> for RecordChange {
    fn from(record: Record) -> Self {
        Self {
            rule: record.rule,
            key: record.key,
            state: Some(record.state),
        }
    }
}

/// The record of a rule that was halted for exceeding a limit. The record is stored at `halted.RULE`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Halted {
    /// The name of the rule.
    pub rule: Text,
    /// The reason.
    pub why: HaltReason,
}

/// The limit that a rule has exceeded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum HaltReason {
    /// The rule exceeded the rate limit, in due matches or in reactions per minute. Its conclusions are still updated.
    Flood {
        /// The limit.
        reactions_max: u64,
    },
    /// The rule, or a rule that it depends on, has more than `matches_max` matches. Its conclusions are frozen.
    Explosion {
        /// The limit.
        matches_max: u64,
    },
    /// The rule, or a rule that it depends on, compared more than `pairs_max` pairs of facts in one step. Its
    /// conclusions are frozen.
    Work {
        /// The limit.
        pairs_max: u64,
    },
    /// The matches or conclusions of the rule, or of a rule that it depends on, exceed the memory that is left. Its
    /// conclusions are frozen.
    Memory,
    /// The rule's writes to own facts kept causing further matches. Its conclusions are still updated.
    Runaway,
}

impl HaltReason {
    /// Whether the rule is no longer evaluated. Otherwise it only does not react.
    #[must_use]
    pub const fn is_stop(self) -> bool {
        !matches!(self, Self::Flood { .. } | Self::Runaway)
    }
}
