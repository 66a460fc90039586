//! The state of a rule store that records and checkpoints hold beside its tree.

use serde::{Deserialize, Serialize};

/// The part of a [`Ruling`](crate::Ruling) that the log keeps beside the text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RuleOptions {
    /// The name of a process, or `//STORE` for the leader of a strong store.
    pub(crate) reacts: Option<String>,
    pub(crate) reactions_max: Option<u64>,
}

impl RuleOptions {
    /// The strong store whose leader reacts. `None`: there is none.
    pub(crate) fn leader_of(&self) -> Option<dhlrs_path::StoreName> {
        self.reacts.as_ref()?.strip_prefix("//")?.parse().ok()
    }
}

/// The state of the sources from which the records of a rule store follow.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The hash of the text in force.
    pub(crate) text: u64,
    /// The wall-clock time in ms that the rules had reached at the last step.
    pub(crate) wall_ms: u64,
    /// The last revision of each source that was processed.
    pub(crate) revisions: Vec<(String, u64)>,
}
