//! The view `status` of rule stores and mirrors. The view is sent as a tree whose labels are the field names of the
//! structs in this module.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The name of the view, for [`ReadTree::Reduced`](crate::ReadTree::Reduced).
pub const STATUS: &str = "status";

/// The overall health of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HealthGrade {
    /// The store has no problem.
    Healthy,
    /// The store is only partly working.
    Degraded,
    /// The store is not working at all.
    Failed,
}

impl fmt::Display for HealthGrade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// The status of a mirror. Counts begin at the start of the process.
#[derive(Debug, Serialize, Deserialize)]
pub struct MirrorView {
    /// The overall health of the mirror.
    pub health: HealthGrade,
    /// Which of the source's addresses is responding.
    pub link: MirrorLink,
    /// The address of the source store that the mirror is currently polling.
    pub address: String,
    /// The path of the mirrored subtree in the source.
    pub path: String,
    /// The most recent error, if any. Kept even after the mirror has recovered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// The revision of the source that the mirror reflects. `None`: the mirror needs a full copy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    /// The time in ms since the mirror was last known to be up to date. `None`: the mirror is incomplete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub age_ms: Option<u64>,
    /// The age in ms of the latest changes when they became visible in the mirror. `None`: there have been no changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// The number of answers received from the source.
    pub answers: u64,
    /// The number of answers that were full copies.
    pub full_copies: u64,
    /// The total number of rows received.
    pub rows: u64,
    /// The number of times that the source stopped answering.
    pub outages: u64,
    /// The duration of the last outage, in ms. `None`: no outage has ended yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outage_ms: Option<u64>,
    /// The time in ms from the final failure of the last outage until recovery. `None`: no outage has ended yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery_ms: Option<u64>,
}

/// Which of a mirror's source addresses is responding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MirrorLink {
    /// The first address is responding.
    Connected,
    /// A fallback address is responding.
    Degraded,
    /// No address is responding.
    Disconnected,
}

/// The status of a rule store.
#[derive(Debug, Serialize, Deserialize)]
pub struct RulesView {
    /// The overall health of the rule store.
    pub health: HealthGrade,
    /// Whether this process executes the reactions.
    pub reacts: bool,
    /// The value of the option `reacts`, or its default `//STORE`. `None`: it has neither, or this process executes the reactions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reacts_at: Option<String>,
    /// The name of this process. Present only if `reacts_at` is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The reasons why the health is degraded, other than rules suspended by the rate limit.
    #[serde(default)]
    pub problems: Vec<String>,
    /// Warnings about set-ups that are valid, but probably wrong. They do not affect the health.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Whether calls are delayed until a replica has caught up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub catching_up: bool,
    /// The number of evaluations that have failed.
    #[serde(default)]
    pub faults: u64,
    /// The type mismatches that the rules have encountered.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub misfits: Vec<MismatchView>,
    /// The revision of each store that the rules read.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "by_name")]
    pub sources: Vec<(String, u64)>,
    /// The age in ms of the data of each source store that reports an age.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "by_name")]
    pub ages: Vec<(String, u64)>,
    /// The call statistics of each function that was called.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "by_name")]
    pub functions: Vec<(String, FunctionView)>,
    /// The status of each rule.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "by_name")]
    pub rules: Vec<(String, RuleView)>,
}

/// The type mismatches of one field or expression in the rules.
#[derive(Debug, Serialize, Deserialize)]
pub struct MismatchView {
    /// The field or expression.
    pub place: String,
    /// The number of mismatches.
    pub count: u64,
    /// A human-readable example of a mismatch.
    pub example: String,
}

/// The calls of one function.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct FunctionView {
    /// The total number of calls.
    pub calls: u64,
    /// The number of failed calls.
    pub failures: u64,
    /// The duration of the last call.
    pub last_ms: u64,
    /// The duration of the longest call.
    pub max_ms: u64,
    /// The total duration of all calls, in ms.
    #[serde(default)]
    pub total_ms: u64,
    /// The number of connected workers. `None`: the node defines the function itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workers: Option<u64>,
}

/// The status of one rule. The counts are `None` if the rule has no reaction.
#[derive(Debug, Serialize, Deserialize)]
pub struct RuleView {
    /// The number of current matches.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub matches: Option<u64>,
    /// The number of matches that are waiting to react.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub due: Option<u64>,
    /// The number of calls that are waiting to be delivered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pending: Option<u64>,
    /// The number of calls that were abandoned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<u64>,
    /// The number of matches that triggered no reaction because they were caused by this rule's own write.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub loops_cut: Option<u64>,
    /// The number of writes to a store whose matches ended first. `None`: there was none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dropped_writes: Option<u64>,
    /// The number of matches that began and ended during a catch-up, and made no call. `None`: there was none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missed_calls: Option<u64>,
    /// The last failure of a reaction. `None`: there was none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// Whether the rule is running, has its reactions suspended by the rate limit (halted), or is not evaluated
    /// (stopped).
    pub state: RuleState,
    /// Why the rule's reactions are suspended, or why the rule is not evaluated. `None`: the rule is running.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// Whether a rule is running, has its reactions suspended by the rate limit, or is not evaluated at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RuleState {
    /// The rule derives conclusions and reacts.
    Runs,
    /// The rule still derives conclusions, but its reactions are suspended because it exceeded the rate limit.
    Halted,
    /// The rule is not evaluated.
    Stopped,
}

impl fmt::Display for RuleState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// Serializes a list of pairs as a map, preserving their order.
mod by_name {
    use std::fmt;

    use serde::de::{MapAccess, Visitor};
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<T: Serialize, S: Serializer>(
        pairs: &[(String, T)],
        to: S,
    ) -> Result<S::Ok, S::Error> {
        to.collect_map(pairs.iter().map(|(name, item)| (name, item)))
    }

    pub(super) fn deserialize<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Vec<(String, T)>, D::Error> {
        from.deserialize_map(Pairs(Vec::new()))
    }

    struct Pairs<T>(Vec<(String, T)>);

    impl<'de, T: Deserialize<'de>> Visitor<'de> for Pairs<T> {
        type Value = Vec<(String, T)>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a map")
        }

        fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self::Value, A::Error> {
            while let Some(pair) = map.next_entry()? {
                self.0.push(pair);
            }
            Ok(self.0)
        }
    }
}
