//! The labels and attributes under which a cluster keeps its primitives in a strong store.

use dhlrs_bag::{BagNode, Timestamp, Value};

use crate::kinds::ruled::RULES_NODE;

/// The bag with the states of actors.
pub const ACTORS: &str = "actors";
/// The bag with the claims on each lock.
pub const LOCKS: &str = "locks";
/// The bag of maps.
pub const MAPS: &str = "maps";
/// The bag of work queues.
pub const QUEUES: &str = "queues";
/// The bag with the cluster session of each member.
pub const SESSIONS: &str = "sessions";
/// The bag with the newest message of each topic.
pub const TOPICS: &str = "topics";
/// The bags in which members keep their own records.
pub const BAGS_OF_MEMBERS: [&str; 3] = [SESSIONS, LOCKS, RULES_NODE];

/// The steps of `maps.MAP.KEY`.
pub const KEY_DEPTH: usize = 3;
/// The attribute that holds a key whose label is a hash.
pub const KEY: &str = "key";
/// The attribute with the time at which a key of a map is removed.
pub const EXPIRES: &str = "expires";

/// Whether a key of a map is due for removal.
#[must_use]
pub fn has_expired(key: BagNode<'_>, now: Timestamp) -> bool {
    matches!(key.attribute(EXPIRES), Some(Value::Timestamp(expires)) if *expires <= now)
}
