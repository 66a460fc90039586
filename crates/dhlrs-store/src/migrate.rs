//! Reads the Raft entries, notes and cluster sessions that earlier releases have stored. No function rewrites a file.

use bytes::Bytes;
use dhlrs_bag::{BagNode, Edit, GuardedEdit, Tree};
use dhlrs_codec as codec;
use dhlrs_codec::DecodeError;
use dhlrs_path::Path;
use dhlrs_store_core::durable::entry::{push_piece, split_piece};
use dhlrs_store_core::durable::record::{Record, Writer};
use dhlrs_wire::ATTRIBUTION_BYTES_MAX;

use crate::kinds::cluster_layout::{RESERVED, SESSIONS, is_random_label, member_of, session_path};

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
