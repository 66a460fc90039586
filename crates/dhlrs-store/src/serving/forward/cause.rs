//! The ids in the cause of a change, which tell a copy from an answer.
//!
//! Forwards and publications *copy* a change. Rules and triggers *answer* it. Every release passes the 16 bytes of an id on
//! unchanged, so the id itself holds its role. Decision 0078 has the reasons.

use std::ops::Range;

use dhlrs_bag::{Change, ChangeKind, Changes, Snapshot, SubscriberId};
use dhlrs_feed::StoreId;
use dhlrs_path::{Path, StoreAddress};

use crate::config::Forward;
use crate::serving::forward::named;

/// [`COPY`] or [`ANSWER`]. The other fields exist only in the id of a copy.
const TAG: Range<usize> = 0..3;
/// The [`shift`] of a forward. 0: paths stay as they are.
const SHIFT: Range<usize> = 3..7;
/// The beginning of the id of the forward's store. 0: the store is not replicated.
const REPLICA: Range<usize> = 7..9;
/// 1 if the removals in a message that are followed by new content stand for replaced bags.
const REPLACES: usize = 9;
/// The end of the sender's plain id.
const SENDER: Range<usize> = 10..16;
/// The upper half of the number of a trigger, which counts from 1 in each process.
const TRIGGER_ZEROS: Range<usize> = 8..12;

const COPY: [u8; 3] = [0xc0, 0x91, 0xed];
const ANSWER: [u8; 3] = [0xa5, 0x3e, 0x4d];

/// The part that a subscriber has had in a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// A forward or a publication has copied the change.
    Copy,
    /// The change is an answer of this subscriber, or of a later one.
    Answer,
    /// The id is plain: it names a forward, a publication or a rule of a release without roles.
    Unknown,
}

impl Role {
    pub(super) fn of(id: &SubscriberId) -> Self {
        if id.0[TAG] == COPY {
            Self::Copy
        } else if id.0[TAG] == ANSWER || id.0[TRIGGER_ZEROS] == [0; 4] {
            Self::Answer
        } else {
            Self::Unknown
        }
    }
}

/// The plain id of a forward. Other processes may have the same forward, so it depends on the name of the process.
pub(super) fn plain_id(store: &StoreAddress, Forward { pattern, to }: &Forward) -> SubscriberId {
    let name = format!("{}\n{}\n{pattern}\n{to}", store.node(), store.store());
    SubscriberId(named("dhlrs forwarding subscriber 1", name))
}

/// The id that a sender with this plain id adds to the cause of its copies.
pub(super) fn copy_id(plain: SubscriberId, shift: u32, replica: Option<StoreId>) -> SubscriberId {
    let mut id = [0; 16];
    id[TAG].copy_from_slice(&COPY);
    id[SHIFT].copy_from_slice(&shift.to_be_bytes());
    if let Some(store) = replica {
        id[REPLICA].copy_from_slice(&store.as_bytes()[..REPLICA.len()]);
    }
    id[SENDER].copy_from_slice(&plain.0[SENDER]);
    SubscriberId(id)
}

/// Whether `id` says that the sender with this plain id has copied the change.
pub(super) fn is_copy_by(id: &SubscriberId, plain: &SubscriberId) -> bool {
    id == plain || Role::of(id) == Role::Copy && id.0[SENDER] == plain.0[SENDER]
}

/// Whether both ids are those of forwards of one replicated store.
pub(super) fn is_same_replicated_store(id: &SubscriberId, own: &SubscriberId) -> bool {
    Role::of(id) == Role::Copy && own.0[REPLICA] != [0; 2] && id.0[REPLICA] == own.0[REPLICA]
}

/// The cause of the messages of a revision. They look alike whether it has replaced a bag, or removed it and made it anew. Only
/// the latter resets the counters and policies of a target, so the forward's id tells them apart.
pub(super) fn of_copy(
    mut id: SubscriberId,
    changes: &Changes,
    after: &Snapshot,
) -> Vec<SubscriberId> {
    let is_remade = |change: &Change| {
        let removed = (change.kind == ChangeKind::Remove).then_some(&change.path);
        let left = removed.or(change.old_path.as_ref().filter(|old| **old != change.path));
        left.is_some_and(|path| after.stored_node(path).is_some())
    };
    let mut cause = changes.meta.cause.clone();
    id.0[REPLACES] = (replaces(&cause) || !changes.list.iter().any(is_remade)).into();
    cause.push(id);
    cause
}

/// Whether a write is a copy by a forward or a publication.
pub(crate) fn is_copy(cause: &[SubscriberId]) -> bool {
    cause.last().is_some_and(|id| Role::of(id) == Role::Copy)
}

/// Whether a write is the message of a forward, in which a removal with new content after it stands for a replaced bag.
pub(crate) fn replaces(cause: &[SubscriberId]) -> bool {
    (cause.last()).is_some_and(|id| Role::of(id) == Role::Copy && id.0[REPLACES] == 1)
}

/// The hashes of the steps that a forward adds to a path, less those of the steps that it removes. The shifts of a route
/// that ends at its first path sum to 0.
pub(super) fn shift(forward: &Forward) -> u32 {
    let sum = |path: &Path<'_>| {
        let hashes = path.step_texts().map(|step| named("dhlrs step 1", step));
        hashes.fold(0_u32, |sum, [a, b, c, d, ..]| {
            sum.wrapping_add(u32::from_be_bytes([a, b, c, d]))
        })
    };
    sum(forward.to.path()).wrapping_sub(sum(&forward.pattern.literal_prefix()))
}

/// Whether a route of copies ends at its first path. `None`: one of the ids has another role.
pub(super) fn keeps_path(route: &[SubscriberId]) -> Option<bool> {
    let sum = route.iter().try_fold(0_u32, |sum, id| {
        let shift = u32::from_be_bytes(id.0[SHIFT].try_into().ok()?);
        (Role::of(id) == Role::Copy).then(|| sum.wrapping_add(shift))
    });
    sum.map(|sum| sum == 0)
}

/// Gives an id the role of an answer. No sender recognises it any more, but it still counts towards the limit of a chain.
pub(crate) fn answer_id(mut id: SubscriberId) -> SubscriberId {
    id.0[TAG].copy_from_slice(&ANSWER);
    id
}

/// Turns the cause of a change into that of its answer, which the senders of the change pass on like a new change.
pub(crate) fn mark_answered(cause: &mut [SubscriberId]) {
    // A rule writes only in its own process. So a plain id that has brought the change to this release is a sender's. Other
    // plain ids may be rules, which have to recognise themselves.
    let mut has_arrived = true;
    for id in cause.iter_mut().rev() {
        let role = Role::of(id);
        if role == Role::Copy || role == Role::Unknown && has_arrived {
            *id = answer_id(*id);
        }
        has_arrived = role == Role::Copy;
    }
}
