//! The ids in a change's cause, which distinguish a copy from a reaction (an *answer*).
//!
//! Forwards and publications *copy* a change. Rules and triggers *answer* it. The 16 bytes of an id encode its
//! role. A copy must not return to the store and path where it began, but an answer to it must. The target drops such
//! echoes, because leaving them out at the sender would change the counters of its messages. A shift ignores the order of
//! steps, so a copy of `a.b` that returns as `b.a` counts as an echo.

use std::ops::Range;

use dhlrs_bag::{Change, ChangeKind, Changes, Snapshot, SubscriberId};
use dhlrs_feed::StoreId;
use dhlrs_path::{Path, StoreAddress};
use dhlrs_wire::SenderId;

use crate::config::Forward;

/// [`COPY`] or [`ANSWER`]. The other fields exist only in the id of a copy.
const TAG: Range<usize> = 0..3;
/// The [`shift`] of a forward. 0: paths stay as they are.
const SHIFT: Range<usize> = 3..7;
/// A prefix of the id of the forward's store. 0: the store is not replicated.
const REPLICA: Range<usize> = 7..9;
/// The index of a flag byte. The byte is 1 if a removal followed by new content in the message represents a replaced
/// bag.
const REPLACES: usize = 9;
/// A suffix of the sender's plain id.
const SENDER: Range<usize> = 10..16;
/// The upper half of a trigger's number. Triggers are numbered from 1 in each process.
const TRIGGER_ZEROS: Range<usize> = 8..12;

const COPY: [u8; 3] = [0xc0, 0x91, 0xed];
const ANSWER: [u8; 3] = [0xa5, 0x3e, 0x4d];

/// The role that a subscriber played in a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// A forward or a publication has copied the change.
    Copy,
    /// The change is a reaction by this subscriber, or by a later subscriber.
    Answer,
    /// The id is plain: it identifies a forward, a publication or a rule of a release whose ids encode no role.
    Unknown,
}

impl Role {
    pub fn of(id: &SubscriberId) -> Self {
        if id.0[TAG] == COPY {
            Self::Copy
        } else if id.0[TAG] == ANSWER || id.0[TRIGGER_ZEROS] == [0; 4] {
            Self::Answer
        } else {
            Self::Unknown
        }
    }
}

/// Returns the plain id of a forward. Other processes may have the same forward, so the id depends on the name of the
/// process.
pub fn plain_id(store: &StoreAddress, Forward { pattern, to }: &Forward) -> SubscriberId {
    let name = format!("{}\n{}\n{pattern}\n{to}", store.node(), store.store());
    SubscriberId(named("dhlrs forwarding subscriber 1", name))
}

/// Returns the id that a sender with this plain id adds to the cause of its copies.
pub fn copy_id(plain: SubscriberId, shift: u32, replica: Option<StoreId>) -> SubscriberId {
    let mut id = [0; 16];
    id[TAG].copy_from_slice(&COPY);
    id[SHIFT].copy_from_slice(&shift.to_be_bytes());
    if let Some(store) = replica {
        id[REPLICA].copy_from_slice(&store.as_bytes()[..REPLICA.len()]);
    }
    id[SENDER].copy_from_slice(&plain.0[SENDER]);
    SubscriberId(id)
}

/// Returns the part of a forward's id by which its target lists it.
pub fn sender_id(id: &SubscriberId) -> SenderId {
    id.0[SENDER].try_into().unwrap_or_default()
}

/// Whether `id` indicates that the sender with this plain id has copied the change.
pub fn is_copy_by(id: &SubscriberId, plain: &SubscriberId) -> bool {
    id == plain || Role::of(id) == Role::Copy && id.0[SENDER] == plain.0[SENDER]
}

/// Whether both ids belong to forwards of the same replicated store.
pub fn is_same_replicated_store(id: &SubscriberId, own: &SubscriberId) -> bool {
    Role::of(id) == Role::Copy && own.0[REPLICA] != [0; 2] && id.0[REPLICA] == own.0[REPLICA]
}

/// Returns the cause for a revision's messages. Replacing a bag produces the same messages as removing and recreating
/// it. Only the latter resets the target's counters and policies, so the forward's id distinguishes the two cases.
pub fn of_copy(mut id: SubscriberId, changes: &Changes, after: &Snapshot) -> Vec<SubscriberId> {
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
pub fn is_copy(cause: &[SubscriberId]) -> bool {
    cause.last().is_some_and(|id| Role::of(id) == Role::Copy)
}

/// Whether a write is a forward's message in which a removal followed by new content represents a replaced bag.
pub fn replaces(cause: &[SubscriberId]) -> bool {
    (cause.last()).is_some_and(|id| Role::of(id) == Role::Copy && id.0[REPLACES] == 1)
}

/// Returns the sum of the hashes of the steps that a forward adds to a path, minus the hashes of the steps that it
/// removes. The shifts along a route that returns to its starting path sum to 0.
pub fn shift(forward: &Forward) -> u32 {
    let sum = |path: &Path<'_>| {
        let hashes = path.step_texts().map(|step| named("dhlrs step 1", step));
        hashes.fold(0_u32, |sum, [a, b, c, d, ..]| {
            sum.wrapping_add(u32::from_be_bytes([a, b, c, d]))
        })
    };
    sum(forward.to.path()).wrapping_sub(sum(&forward.pattern.literal_prefix()))
}

/// Whether a route of copies ends at the path where it started. `None`: one of the ids is not the id of a copy.
pub fn keeps_path(route: &[SubscriberId]) -> Option<bool> {
    let sum = route.iter().try_fold(0_u32, |sum, id| {
        let shift = u32::from_be_bytes(id.0[SHIFT].try_into().ok()?);
        (Role::of(id) == Role::Copy).then(|| sum.wrapping_add(shift))
    });
    sum.map(|sum| sum == 0)
}

/// Sets an id's role to *answer*. No sender recognises the id any more, but it still counts towards the length limit of
/// a cause.
pub fn answer_id(mut id: SubscriberId) -> SubscriberId {
    id.0[TAG].copy_from_slice(&ANSWER);
    id
}

/// Converts a change's cause to the cause of a reaction to that change. The original change's senders then pass the
/// reaction on as a new change.
pub fn mark_answered(cause: &mut [SubscriberId]) {
    // A plain id (from an older release) does not show whether it belongs to a sender or a rule. Rules write only
    // within their own process, so the plain id that delivered the change to a newer release must be a sender's. Leave
    // other plain ids unchanged: they may belong to rules, which must still recognise their own ids.
    let mut has_arrived = true;
    for id in cause.iter_mut().rev() {
        let role = Role::of(id);
        if role == Role::Copy || role == Role::Unknown && has_arrived {
            *id = answer_id(*id);
        }
        has_arrived = role == Role::Copy;
    }
}

/// Derives an id of 16 bytes from a name. Each context produces a different id.
pub fn named(context: &str, name: impl AsRef<[u8]>) -> [u8; 16] {
    let hash = blake3::derive_key(context, name.as_ref());
    let mut id = [0; 16];
    id.copy_from_slice(&hash[..16]);
    id
}
