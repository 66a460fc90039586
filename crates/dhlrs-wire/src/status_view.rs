//! The view `status` of rule stores and mirrors. It travels as a tree, whose labels are the names of these fields.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The name of the view, for [`ReadTree::Reduced`](crate::ReadTree::Reduced).
pub const STATUS: &str = "status";

/// The summary of a view.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HealthGrade {
    /// The store has no problem.
    Healthy,
    /// The store does a part of its work.
    Degraded,
    /// The store does none of its work.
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
    /// The summary.
    pub health: HealthGrade,
    /// Which address answers.
    pub link: MirrorLink,
    /// The store that the mirror asks now.
    pub address: String,
    /// The copied part of the original.
    pub path: String,
    /// The last failure, even if it is over. `None`: there was none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// The revision of the original that the mirror equals. `None`: it needs a full copy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    /// Time since the mirror was known to be up to date. `None`: it is incomplete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub age_ms: Option<u64>,
    /// The age of the last differences when they were published. `None`: there were none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// Answers of the original.
    pub answers: u64,
    /// Answers that were full copies.
    pub full_copies: u64,
    /// Rows in all answers.
    pub rows: u64,
    /// Times that the original stopped answering.
    pub outages: u64,
    /// The duration of the last outage. `None`: none has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outage_ms: Option<u64>,
    /// The part of the last outage after its last failure. `None`: none has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery_ms: Option<u64>,
}

/// Which address of a mirror answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MirrorLink {
    /// The first address.
    Connected,
    /// A fallback address.
    Degraded,
    /// No address.
    Disconnected,
}

/// The status of a rule store.
#[derive(Debug, Serialize, Deserialize)]
pub struct RulesView {
    /// The summary.
    pub health: HealthGrade,
    /// Whether this process executes the reactions.
    pub reacts: bool,
    /// The option `reacts`. `None`: it is not set, or this process reacts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reacts_at: Option<String>,
    /// The name of this process. `None` without `reacts_at`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The reasons for a degraded health, beside halted rules.
    #[serde(default)]
    pub problems: Vec<String>,
    /// Layouts that are valid, but probably wrong. They do not affect the health.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Whether calls wait for a replica that catches up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub catching_up: bool,
    /// Evaluations that have failed.
    #[serde(default)]
    pub faults: u64,
    /// Values whose type does not match.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub misfits: Vec<MismatchView>,
    /// The revision of each store that the rules read.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "by_name")]
    pub sources: Vec<(String, u64)>,
    /// The age in ms of each source that has one.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "by_name")]
    pub ages: Vec<(String, u64)>,
    /// The functions that were called.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "by_name")]
    pub functions: Vec<(String, FunctionView)>,
    /// All rules.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "by_name")]
    pub rules: Vec<(String, RuleView)>,
}

/// The type mismatches at one place of the rules.
#[derive(Debug, Serialize, Deserialize)]
pub struct MismatchView {
    /// The field or expression.
    pub place: String,
    /// The number of mismatches.
    pub count: u64,
    /// One mismatch, for people.
    pub example: String,
}

/// The calls of one function.
#[derive(Debug, Serialize, Deserialize)]
pub struct FunctionView {
    /// All calls.
    pub calls: u64,
    /// Calls that have failed.
    pub failures: u64,
    /// The duration of the last call.
    pub last_ms: u64,
    /// The duration of the longest call.
    pub max_ms: u64,
    /// The durations of all calls together.
    #[serde(default)]
    pub total_ms: u64,
}

/// The status of one rule. The counts are `None` if it has no reaction.
#[derive(Debug, Serialize, Deserialize)]
pub struct RuleView {
    /// Present matches.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub matches: Option<u64>,
    /// Matches that wait for their reaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub due: Option<u64>,
    /// Calls that wait to be delivered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pending: Option<u64>,
    /// Calls that were given up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<u64>,
    /// Matches that a write of this rule made.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub loops_cut: Option<u64>,
    /// The last failure of a reaction. `None`: there was none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// Whether the rule works.
    pub state: RuleState,
    /// Why the rule is halted or stopped. `None`: it runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// Whether a rule works.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RuleState {
    /// It concludes and reacts.
    Runs,
    /// It concludes, and its rate limit holds its reactions back.
    Halted,
    /// It is not evaluated.
    Stopped,
}

impl fmt::Display for RuleState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// A list of pairs as a map that keeps their order.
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
