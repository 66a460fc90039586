//! The facts of a write that the released encodings carry in disguise.
//!
//! [`Written::first_skipped`] holds three things: a receipt as `AlreadyApplied`, replaced bags as refusals with an unknown
//! outcome, and the real refusals of a batch.

use std::fmt;

use crate::intent::{FIRST_SKIPPED_MAX, Intent, Written};
use crate::outcome::{ReplacedBag, WriteOutcome};
use crate::refusal::{Refusal, RefusalKind};

/// The reason of a restore to which rules must not react.
pub const RESTORED_WITHOUT_REACTIONS: &str = "restored without reactions";
const RULE: &str = "rule ";
const WAS_A_BAG: &str = " was a bag: the value replaced ";

/// The sender of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteOrigin {
    /// A program or a person, who reads the answer.
    Caller,
    Forward,
    /// A rule, a trigger or the consumer of a topic.
    Reaction,
}

/// The purpose that the reason of a write states. A forward passes it on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WritePurpose {
    /// A restore to which rules must not react.
    QuietRestore,
    RuleAction,
    Other,
}

impl Intent {
    #[doc(hidden)]
    #[must_use]
    pub const fn origin(&self) -> WriteOrigin {
        if self.cause.is_empty() {
            WriteOrigin::Caller
        } else if self.atomic {
            WriteOrigin::Reaction
        } else {
            WriteOrigin::Forward
        }
    }
}

impl WritePurpose {
    #[must_use]
    pub fn of(reason: Option<&str>) -> Self {
        match reason {
            Some(RESTORED_WITHOUT_REACTIONS) => Self::QuietRestore,
            Some(reason) if reason.starts_with(RULE) => Self::RuleAction,
            _ => Self::Other,
        }
    }
}

/// Extracts `STORE` from the reason `STORE@REVISION`. `STORE` is a store name for a conclusion, and an address for a
/// mirror.
#[must_use]
pub fn source_of_reason(reason: &str) -> Option<&str> {
    let (store, revision) = reason.rsplit_once('@')?;
    revision.parse::<u64>().is_ok().then_some(store)
}

impl From<Written> for WriteOutcome {
    fn from(written: Written) -> Self {
        let mut outcome = Self::at(written.revision);
        outcome.skipped = written.skipped;
        for item in written.first_skipped {
            if let RefusalKind::AlreadyApplied { .. } = item.kind() {
                outcome.receipt = Some(item.message().to_owned());
            } else if item.outcome_unknown() {
                outcome.replaced.push(replaced_bag(item.message()));
            } else {
                outcome.refusals.push(item);
            }
        }
        outcome
    }
}

impl From<WriteOutcome> for Written {
    fn from(outcome: WriteOutcome) -> Self {
        let revision = outcome.revision;
        let mut first_skipped = outcome.refusals;
        if let Some(receipt) = outcome.receipt {
            first_skipped = vec![Refusal::new(
                RefusalKind::AlreadyApplied { revision },
                receipt,
            )];
        } else {
            let disguised = |bag| Refusal::new(RefusalKind::Exists, bag).with_unknown_outcome();
            first_skipped.extend(outcome.replaced.iter().map(disguised));
            first_skipped.truncate(FIRST_SKIPPED_MAX);
        }
        Self {
            revision,
            skipped: outcome.skipped,
            first_skipped,
        }
    }
}

impl fmt::Display for ReplacedBag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = &self.path;
        match self.nodes {
            0 => f.write_str(path),
            1 => write!(f, "{path}{WAS_A_BAG}1 node in it"),
            nodes => write!(f, "{path}{WAS_A_BAG}{nodes} nodes in it"),
        }
    }
}

fn replaced_bag(message: &str) -> ReplacedBag {
    let parts = message.rsplit_once(WAS_A_BAG);
    let parsed = parts.and_then(|(path, rest)| Some((path, rest.split_once(' ')?.0.parse().ok()?)));
    let (path, nodes) = parsed.unwrap_or((message, 0));
    ReplacedBag::new(path.to_owned(), nodes)
}
