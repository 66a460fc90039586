//! The labels and attributes under which a cluster keeps its primitives in a strong store, and any store its locks.

use dhlrs_bag::{BagNode, Value};
use dhlrs_path::{ParsePathError, Path};
use dhlrs_store_core::durable::rules::RULES_NODE;
use dhlrs_wire::LockRequest;

pub use dhlrs_store_core::config::shard::{KEY_DEPTH, MAPS, Shard, shard_of};

/// The bag with the states of actors.
pub const ACTORS: &str = "actors";
/// The bag with the claims on each lock.
pub const LOCKS: &str = "locks";
/// The bag of work queues.
pub const QUEUES: &str = "queues";
/// The bag that is reserved for the bookkeeping of a cluster.
pub const RESERVED: &str = "_dhlrs";
/// The bag in [`RESERVED`] with the cluster session of each member.
pub const SESSIONS: &str = "sessions";
/// The bag with the newest message of each topic.
pub const TOPICS: &str = "topics";
/// The bags in which members keep their own records.
pub const BAGS_OF_MEMBERS: [&str; 3] = [RESERVED, LOCKS, RULES_NODE];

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

/// The attribute that stores the original map key when the label is a hash of the key.
pub const KEY: &str = "key";
/// The attribute whose timestamp sets the deadline of a map's key.
pub const EXPIRES: &str = "expires";
/// The attribute of a cluster session with the id of its member.
pub const MEMBER: &str = "member";

/// Returns the wall-clock time in a key's attribute [`EXPIRES`]. `None`: the bag node is not a key of a map, or lacks the
/// attribute.
#[must_use]
pub fn expires_ms(key: BagNode<'_>) -> Option<u64> {
    let Value::Timestamp(expires) = key.attribute(EXPIRES)? else {
        return None;
    };
    let is_key = key.depth() == KEY_DEPTH && key.parent()?.parent()?.label().as_str() == MAPS;
    is_key.then(|| {
        u64::try_from(expires.as_ns())
            .unwrap_or(0)
            .div_ceil(1_000_000)
    })
}

/// Returns the path of a cluster session.
///
/// # Errors
///
/// Fails if `label` is not a valid label.
pub fn session_path(label: &str) -> Result<Path<'static>, ParsePathError> {
    Path::from_labels([RESERVED, SESSIONS, label])
}

pub(crate) fn is_session(node: BagNode<'_>) -> bool {
    let top = node.parent().and_then(|bag| bag.parent());
    top.is_some_and(|top| top.depth() == 1 && top.label().as_str() == RESERVED)
}

/// Returns the label of the session that has made a claim. `None`: `label` is not that of a session's claim.
#[must_use]
pub fn session_of(label: &str) -> Option<&str> {
    let (session, number) = label.split_once('-')?;
    let is_number = !number.starts_with(['0', '+']) && number.parse::<u64>().is_ok();
    (is_number && is_random_label(session)).then_some(session)
}

/// Whether a child of a lock is the claim of a `dlock`, which ends with its session.
#[must_use]
pub fn is_session_claim(child: BagNode<'_>) -> bool {
    session_of(child.label().as_str()).is_some()
        && matches!(child.stored_value(), Some(Value::Null))
}

/// Whether a child of a lock is a claim of either kind.
#[must_use]
pub fn is_claim(child: BagNode<'_>) -> bool {
    child
        .label()
        .as_str()
        .starts_with(LockRequest::LABEL_PREFIX)
        || is_session_claim(child)
}

/// Whether a bag node is a bag that has nothing of its own besides its children, so that it can go with its last claim.
#[must_use]
pub fn is_bare_lock(lock: BagNode<'_>) -> bool {
    let tags = usize::from(lock.attribute(DLOCK).is_some());
    lock.is_bag() && lock.parent().is_some() && lock.attributes().len() == tags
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
