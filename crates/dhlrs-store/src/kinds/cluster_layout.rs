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

/// The bag of a queue with the jobs that wait for a worker.
pub const READY: &str = "ready";
/// The bag of a queue with the jobs that are not due yet.
pub const DELAYED: &str = "delayed";
/// The bag of a queue with the jobs that workers have claimed.
pub const TAKEN: &str = "taken";
/// A queue's dead-letter bag: jobs that are no longer retried.
pub const DEAD: &str = "dead";
/// The attribute with the time since which a job has been waiting for a worker.
pub const READY_SINCE: &str = "ready_since";
/// The prefix of `actor:TYPE:NAME`, the lock that the host of an actor holds.
pub const ACTOR_LOCK_PREFIX: &str = "actor:";
/// The attribute that tags the bag of a `dlock`.
pub const DLOCK: &str = "dlock";

/// The number of path steps in `maps.MAP.KEY`.
pub const KEY_DEPTH: usize = 3;
/// The attribute that stores the original map key when the label is a hash of the key.
pub const KEY: &str = "key";
/// The attribute with the time at which a key of a map is removed.
pub const EXPIRES: &str = "expires";
/// The attribute of a cluster session with the id of its member.
pub const MEMBER: &str = "member";
/// The attribute with the time in ms after which a cluster session that was not renewed is removed.
pub const TIMEOUT_MS: &str = "timeout_ms";

/// Whether a key of a map is due for removal.
#[must_use]
pub fn has_expired(key: BagNode<'_>, now: Timestamp) -> bool {
    matches!(key.attribute(EXPIRES), Some(Value::Timestamp(expires)) if *expires <= now)
}

/// Returns the id of the member that owns this session bag node.
#[must_use]
pub fn member_of(session: BagNode<'_>) -> Option<u64> {
    u64::from_str_radix(session.attribute(MEMBER)?.as_text()?, 16).ok()
}

/// Whether a string has the form of the random labels of sessions and jobs: 16 hex digits.
#[must_use]
pub fn is_random_label(text: &str) -> bool {
    text.len() == 16
        && text
            .bytes()
            .all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
}
