//! Reads the data that earlier releases have stored. The functions run when a record is replayed or a store opens, and
//! rewrite no file.
//!
//! These old forms need no code here:
//!
//! - A forward's backlog may be in the log, and not in a spool. Replaying the log fills the backlog, and the disk limit
//!   never applies to the entries that a process finds at its start.
//! - Two fields of a replica's records contain a time that other clocks have reported. They are ignored.

use std::collections::BTreeMap;

use bytes::Bytes;
use dhlrs_bag::{BagNode, Edit, GuardedEdit, SubscriberId, Tree};
use dhlrs_clock::Time;
use dhlrs_codec::{self as codec, DecodeError};
use dhlrs_feed::{FeedId, FeedSet};
use dhlrs_path::Path;
use dhlrs_wire::{
    ATTRIBUTION_BYTES_MAX, DraftCause, Refusal, RefusalCause, RefusalKind, ReplacedBag, Reply,
    Revision, WriteOutcome,
};
use serde::Deserialize;

use crate::durable::answer::StoredRefusal;
use crate::durable::cursor::{ForwardCursor, ForwardId, TopicCursor};
use crate::durable::entry::{push_piece, split_piece};
use crate::durable::gap::{Gaps, from_cursor};
use crate::durable::record::{Left, Merged, Record, Writer};
use crate::error::StoreError;
use crate::kinds::cluster_layout::{RESERVED, SESSIONS, is_random_label, member_of, session_path};
use crate::kinds::replicated::replica::Replica;
use crate::kinds::replicated::{ReplicaContext, Replicated};
use crate::serving::forward::cause::answer_id;

/// Decodes the gaps of an outlet. Up to 0.1.3, they end before the field `seen`.
pub(crate) fn decode_gaps(cursor: &TopicCursor) -> Result<Gaps, StoreError> {
    from_cursor(cursor).or_else(|_| {
        let mut longer = cursor.clone();
        // A zero byte encodes `None` or `false`.
        let text = longer.position.get_or_insert_default();
        text.push_str("\0\0\0\0\0");
        from_cursor(&longer)
    })
}

/// Decodes the note that 0.1 has stored for a revision, outside its record. `Ok(None)`: the note is empty.
pub(crate) fn revision_writer(note: &[u8]) -> Result<Option<Writer>, DecodeError> {
    (!note.is_empty())
        .then(|| codec::decode(note, ATTRIBUTION_BYTES_MAX))
        .transpose()
}

/// Returns the records of a Raft entry of 0.1, with a `Writer` before each change. `spans` are the notes that followed
/// the entry. `None`: a record or a note is invalid.
#[must_use]
pub fn records_with_writers(mut records: &[u8], mut spans: &[u8]) -> Option<Bytes> {
    let mut joined = Vec::new();
    while !records.is_empty() {
        let (record, rest) = split_piece(records)?;
        if let Record::Change { meta, .. } = Record::decode(record).ok()? {
            let note = note_of(&mut spans, meta.revision).unwrap_or_default();
            let written_ms = meta.stamp.map_or(0, |(wall_ms, _)| wall_ms);
            let writer = revision_writer(note)
                .ok()?
                .unwrap_or(Writer::at(written_ms));
            push_piece(&mut joined, &Record::Writer(writer).encode().ok()?);
        }
        push_piece(&mut joined, record);
        records = rest;
    }
    Some(joined.into())
}

/// Drops the spans before a revision, and returns its note. A span is a piece with its first and last revision, and its
/// note. `None`: the revision has no note.
fn note_of<'a>(spans: &mut &'a [u8], revision: u64) -> Option<&'a [u8]> {
    loop {
        let (span, rest) = split_piece(spans)?;
        let (first, span) = span.split_first_chunk()?;
        let (last, note) = span.split_first_chunk()?;
        if revision <= u64::from_le_bytes(*last) {
            return (u64::from_le_bytes(*first) <= revision).then_some(note);
        }
        *spans = rest;
    }
}

/// Returns the cluster sessions of releases up to 0.1.3, with their timeouts in ms. They are in the bag `sessions`, beside
/// the data of users.
pub fn old_sessions(tree: &Tree) -> impl Iterator<Item = (BagNode<'_>, u64)> {
    let root = tree.root();
    let bag = root
        .child(SESSIONS)
        .filter(|_| root.child(RESERVED).is_none());
    bag.into_iter()
        .flat_map(|bag| bag.children())
        .filter_map(|session| {
            let timeout_ms = session.attribute("timeout_ms")?.as_int()?.try_into().ok()?;
            let is_session =
                is_random_label(session.label().as_str()) && member_of(session).is_some();
            is_session.then_some((session, timeout_ms))
        })
}

/// Returns the edits that move each of the [`old_sessions`] under the reserved label, its new path, and its timeout in ms.
pub(crate) fn moves_of_sessions(tree: &Tree) -> Vec<(Vec<GuardedEdit>, Path<'static>, u64)> {
    let moves = (1..)
        .zip(old_sessions(tree))
        .filter_map(|(count, (old, timeout_ms))| {
            let new = session_path(old.label().as_str()).ok()?;
            let copy = Edit::SetAttributes {
                path: new.clone(),
                attributes: old.attributes().clone(),
            };
            let emptied = old
                .parent()
                .filter(|bag| bag.len() == count && bag.attributes().is_empty());
            let path = emptied.unwrap_or(old).path();
            Some((
                vec![copy.into(), Edit::Remove { path }.into()],
                new,
                timeout_ms,
            ))
        });
    moves.collect()
}

/// Signs the events that an earlier release has left unsigned in a store with a root key.
pub(crate) fn sign_unsigned_events(own: &mut Replicated, cx: &mut ReplicaContext<'_>, now: Time) {
    own.seal(cx, now);
}

/// Reapplies, in a new feed, the events that an earlier release has left unsigned in a store without a root key. No
/// other replica has these events.
pub(crate) fn reapply_unsigned_events(
    own: &mut Replicated,
    cx: &mut ReplicaContext<'_>,
    now: Time,
) {
    let Some(last) = &own.replica.own else {
        return;
    };
    let feed = *last.writer.feed();
    let left = Left {
        feed,
        why: DraftCause::Restored,
        void_from: last.signed.0.seq + 1,
    };
    own.merge(cx, now, vec![Merged::Left(left)], left.into());
    own.copy_withdrawn(cx, now, feed, false);
}

/// Fills in the number of events that the replica has written to its feed, if the checkpoint lacks that number.
pub(crate) fn count_written_events(replica: &mut Replica) {
    if let Some(own) = &replica.own {
        let (feed, end) = (*own.writer.feed(), own.writer.head());
        replica.written.entry(feed).or_insert(end.seq);
    }
}

/// Drops a logged [`Merged::Unheard`] in a store without a root key, where only earlier releases wrote one. In such a
/// store, neighbours may have heard of every run on disk.
pub(crate) fn unheard_if_rooted(
    first: Option<(FeedId, u64)>,
    set: &FeedSet,
) -> Option<(FeedId, u64)> {
    first.filter(|_| set.control().is_some())
}

/// Whether a release without policies has merged the shares of this replica. Its log has no [`Merged::Policies`].
pub(crate) fn has_shares_without_policies(replica: &Replica) -> bool {
    replica.merged_by.is_none() && replica.reducer.has_shares()
}

/// Ends the sessions of the forwards of a replica that [has shares without policies](has_shares_without_policies). That
/// release produced other messages for the last revisions, so the targets would mistake the next ones for duplicates.
pub(crate) fn end_sessions_without_policies(cursors: &mut BTreeMap<ForwardId, ForwardCursor>) {
    for cursor in cursors.values_mut() {
        cursor.session = None;
    }
}

/// Returns the cursor of a forward that has got an answer at `revision`. A strong store of a7a8b6a leaves cursors out of
/// its checkpoints, so a missing cursor is created.
pub(crate) fn answered_cursor(
    cursors: &mut BTreeMap<ForwardId, ForwardCursor>,
    forward: ForwardId,
    revision: u64,
) -> &mut ForwardCursor {
    let cursor = cursors.entry(forward);
    cursor.or_insert_with(|| ForwardCursor::new(revision))
}

/// Whether `stored` is the hash of this file of rules with a byte order mark, which earlier releases did not strip.
pub(crate) fn is_hash_with_byte_order_mark(stored: &str, file: &str) -> bool {
    stored
        == blake3::hash(format!("\u{feff}{file}").as_bytes())
            .to_hex()
            .as_str()
}

/// Returns the id by which a rule is known today. A stored cause may contain the id of a rule without its role.
pub(crate) fn rule_id_with_role(stored: SubscriberId) -> SubscriberId {
    answer_id(stored)
}

/// The stored answer to an accepted write of 0.1.3 and earlier. The unused variants keep the numbers of the others.
#[derive(Deserialize)]
pub(crate) enum WordedReply {
    Unused0(Never),
    Written {
        revision: Revision,
        skipped: u64,
        /// Holds three things: a receipt as `AlreadyApplied`, replaced bags as refusals with an unknown outcome, and the
        /// refusals of a batch.
        items: Vec<WordedRefusal>,
    },
    Unused2(Never),
    Unused3(Never),
    Unused4(Never),
    Done,
}

#[derive(Deserialize)]
pub(crate) enum Never {}

/// A stored refusal of 0.1.3 and earlier, whose cause and edit exist only in its words.
#[derive(Deserialize)]
pub(crate) struct WordedRefusal {
    kind: RefusalKind,
    message: String,
    outcome_unknown: bool,
}

impl From<WordedReply> for Reply {
    fn from(reply: WordedReply) -> Self {
        let WordedReply::Written {
            revision,
            skipped,
            items,
        } = reply
        else {
            return Self::Done;
        };
        let mut outcome = WriteOutcome::at(revision);
        outcome.skipped = skipped;
        for item in items {
            if let RefusalKind::AlreadyApplied { .. } = item.kind {
                outcome.receipt = Some(item.message);
            } else if item.outcome_unknown {
                outcome.replaced.push(replaced_bag(&item.message));
            } else {
                outcome.refusals.push(item.into_refusal());
            }
        }
        Self::Written(outcome)
    }
}

impl WordedRefusal {
    pub(crate) fn into_refusal(self) -> Refusal {
        let Self {
            kind,
            message,
            outcome_unknown,
        } = self;
        let (edit, reason) = match message
            .strip_prefix("edit ")
            .and_then(|rest| rest.split_once(": "))
        {
            Some((number, reason)) if let Ok(index) = number.parse::<u16>() => {
                (Some(index.into()), reason)
            }
            _ => (None, message.as_str()),
        };
        StoredRefusal {
            kind,
            cause: refusal_cause(kind, reason),
            edit,
            reason: reason.to_owned(),
            outcome_unknown,
        }
        .into_refusal()
    }
}

/// Finds the causes for which a store refuses a write that it has validated. `None`: the words add nothing to the kind.
fn refusal_cause(kind: RefusalKind, words: &str) -> Option<RefusalCause> {
    use RefusalKind::{Invalid, Missing, NotGranted, PreconditionFailed, Unavailable, Unsupported};
    Some(match kind {
        Missing if words.starts_with("there is no node") => RefusalCause::NoNode,
        Unsupported | Invalid if words.starts_with("the store is not replicated") => {
            RefusalCause::NotReplicated
        }
        Unavailable if words.contains("`dhlrs control adopt") => RefusalCause::AwaitsAdoption,
        PreconditionFailed if words.ends_with("is a bag with nodes in it") => {
            RefusalCause::BagWithNodes
        }
        NotGranted if words.ends_with("is a copy that this node may only read") => {
            RefusalCause::ReadOnlyCopy
        }
        Invalid if words.contains(" fails the check `") => RefusalCause::FailedCheck,
        Invalid if words.contains("has the type float, and an add") => RefusalCause::AddToFloat,
        Invalid if words.contains("has the type text, and an add") => RefusalCause::AddToText,
        Invalid if words.contains(" the policy `") => RefusalCause::AddUnderPolicy,
        _ => return None,
    })
}

/// Reads `PATH was a bag: the value replaced 3 nodes in it`. A message that was truncated has only the path.
fn replaced_bag(words: &str) -> ReplacedBag {
    if let Some((path, rest)) = words.rsplit_once(" was a bag: the value replaced ")
        && let Some((count, _)) = rest.split_once(' ')
        && let Ok(nodes) = count.parse()
    {
        return ReplacedBag::new(path.to_owned(), nodes);
    }
    ReplacedBag::new(words.to_owned(), 0)
}
