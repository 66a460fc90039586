//! The sender and the purpose of a write. Logs, spools and topics store the reasons, so their words are a format.

use crate::extra::Extra;
use crate::intent::Intent;

/// The reason of a restore to which rules must not react.
pub const RESTORED_WITHOUT_REACTIONS: &str = "restored without reactions";
const RULE: &str = "rule ";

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

    /// Whether a person or a program has sent the write, and can act on a refusal.
    #[must_use]
    pub fn is_of_caller(&self) -> bool {
        self.origin() == WriteOrigin::Caller && !self.extras.contains(&Extra::FromTopic)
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
