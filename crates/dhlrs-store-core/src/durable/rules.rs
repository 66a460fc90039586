//! The rule store state that log records and checkpoints store in addition to the tree.

use serde::{Deserialize, Serialize};

/// The part of a `RuleConfig` that the log stores in addition to the rule text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleOptions {
    /// The process that executes reactions: a process name, `none`, or `//STORE` for the leader of a strong store.
    pub reacts: Option<String>,
    pub reactions_max: Option<u64>,
}

impl RuleOptions {
    /// Returns the strong store whose leader executes reactions, if any.
    pub fn leader_of(&self) -> Option<dhlrs_path::StoreName> {
        self.reacts.as_ref()?.strip_prefix("//")?.parse().ok()
    }
}

/// How far the rules had read each source store when they produced the rule store's log records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The hash of the active rule text.
    pub text: u64,
    /// The wall-clock time in ms that the rules had reached at the last step.
    pub wall_ms: u64,
    /// The last revision of each source that was processed.
    pub revisions: Vec<(String, u64)>,
}

/// The node that has the text of the rules as its value.
pub const RULES_NODE: &str = "rules";

/// The reason of a restore to which rules react.
pub const RESTORED_WITH_REACTIONS: &str = "restored";
