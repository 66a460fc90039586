//! The files of a spool. Each holds one chunk: consecutive entries of one outlet's backlog.
//!
//! A file's name describes its chunk, so no file is read at start-up. An entry consists of its revision and its time,
//! eight little-endian bytes each, and its length-prefixed payload.

use std::sync::Arc;

use dhlrs_bag::{GuardedEdit, SubscriberId};
use dhlrs_clock::Stamp;
use dhlrs_codec::DecodeError;
use dhlrs_wire::Incarnation;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::durable::cursor::ForwardId;
use crate::durable::entry::{push_piece, split_piece};

/// The per-entry overhead in a file, in bytes, excluding the payload.
pub const ENTRY_FILE_BYTES: u64 = 20;
const PAYLOAD_BYTES_MAX: usize = u32::MAX as usize;

/// The messages or records of one revision.
#[derive(Clone, Debug)]
pub struct Entry {
    pub revision: u64,
    /// The time of the change, in ms since 1970. 0: it is unknown.
    pub wall_ms: u64,
    /// Encoded [`ForwardPayload`] or [`TopicPayload`]. Empty: the entry only marks its revision.
    pub payload: Arc<[u8]>,
}

/// The messages of a forward for one revision.
#[derive(Serialize, Deserialize)]
pub struct ForwardPayload {
    pub stamp: Stamp,
    pub reason: Option<String>,
    /// The cause of the change, followed by the forward's own id.
    pub cause: Vec<SubscriberId>,
    pub messages: Vec<Vec<GuardedEdit>>,
}

/// The records of a publication for one revision.
#[derive(Debug, Serialize, Deserialize)]
pub struct TopicPayload {
    /// The incarnation that produced the revision.
    pub incarnation: Incarnation,
    pub reason: Option<String>,
    pub cause: Vec<SubscriberId>,
    /// The path and the JSON of each bag node. `None`: the bag node was removed.
    pub nodes: Vec<(String, Option<String>)>,
}

impl Entry {
    /// Encodes an entry. Returns `None` if the payload exceeds 4 GiB.
    pub fn new(revision: u64, wall_ms: u64, payload: &impl Serialize) -> Option<Self> {
        let payload = dhlrs_codec::encode(payload, PAYLOAD_BYTES_MAX).ok()?.into();
        Some(Self {
            revision,
            wall_ms,
            payload,
        })
    }

    pub fn marker(revision: u64) -> Self {
        Self {
            revision,
            wall_ms: 0,
            payload: Arc::default(),
        }
    }

    pub fn is_change(&self) -> bool {
        !self.payload.is_empty()
    }

    /// Decodes the payload. `Ok(None)`: the entry only marks its revision.
    pub fn decode<T: DeserializeOwned>(&self) -> Result<Option<T>, DecodeError> {
        if !self.is_change() {
            return Ok(None);
        }
        dhlrs_codec::decode(&self.payload, PAYLOAD_BYTES_MAX).map(Some)
    }
}

/// The size of a part of a backlog.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Amount {
    pub changes: u64,
    pub bytes: u64,
    /// The first known time of a change, in ms since 1970. 0: no time is known.
    pub first_ms: u64,
}

impl Amount {
    pub const fn followed_by(self, later: Self) -> Self {
        Self {
            changes: self.changes.saturating_add(later.changes),
            bytes: self.bytes.saturating_add(later.bytes),
            first_ms: if self.first_ms == 0 {
                later.first_ms
            } else {
                self.first_ms
            },
        }
    }
}

/// The description of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    pub outlet: ForwardId,
    /// The revision of the entry before the chunk, used to detect a missing chunk.
    pub after: u64,
    /// The revision of the last entry.
    pub upto: u64,
    pub amount: Amount,
}

impl Span {
    pub(crate) fn file_name(&self) -> String {
        let outlet = u128::from_be_bytes(self.outlet);
        let Self { after, upto, .. } = self;
        let Amount {
            changes,
            bytes,
            first_ms,
        } = self.amount;
        format!("{outlet:032x}-{after}-{upto}-{changes}-{bytes}-{first_ms}")
    }

    /// Parses a chunk's file name. Returns `None` if the name is invalid.
    pub fn of_file(name: &str) -> Option<Self> {
        let mut parts = name.split('-');
        let outlet = u128::from_str_radix(parts.next()?, 16).ok()?.to_be_bytes();
        let mut number = || parts.next()?.parse().ok();
        let span = Self {
            outlet,
            after: number()?,
            upto: number()?,
            amount: Amount {
                changes: number()?,
                bytes: number()?,
                first_ms: number()?,
            },
        };
        (span.file_name() == name).then_some(span)
    }
}

pub(crate) fn encode(entries: &[Entry]) -> Vec<u8> {
    let mut file = Vec::new();
    for entry in entries {
        file.extend_from_slice(&entry.revision.to_le_bytes());
        file.extend_from_slice(&entry.wall_ms.to_le_bytes());
        push_piece(&mut file, &entry.payload);
    }
    file
}

/// Decodes a chunk file. Returns `None` if the file does not contain the chunk that `span` describes.
pub(crate) fn decode(span: &Span, mut file: &[u8]) -> Option<Arc<[Entry]>> {
    let mut entries = Vec::new();
    while !file.is_empty() {
        let (revision, rest) = file.split_first_chunk()?;
        let (wall_ms, rest) = rest.split_first_chunk()?;
        let (payload, rest) = split_piece(rest)?;
        entries.push(Entry {
            revision: u64::from_le_bytes(*revision),
            wall_ms: u64::from_le_bytes(*wall_ms),
            payload: payload.into(),
        });
        file = rest;
    }
    (entries.last()?.revision == span.upto).then(|| entries.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_marker_has_no_payload_and_another_payload_is_an_error() {
        assert!(Entry::marker(1).decode::<TopicPayload>().unwrap().is_none());
        let entry = Entry::new(1, 0, &7_u8).unwrap();
        assert_eq!(entry.decode::<u8>().unwrap(), Some(7));
        assert!(entry.decode::<TopicPayload>().is_err());
    }
}
