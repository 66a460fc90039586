//! The encoding of a strong store's commit group as a Raft log entry. Each record is prefixed with its length, in four
//! little-endian bytes.

use bytes::Bytes;
use dhlrs_wire::Incarnation;

use crate::durable::record::Record;
use crate::error::{StoreError, StoreErrorKind};

/// The first record of each batch and checkpoint in the log of a cluster's member. No other kind of store can decode
/// this marker.
pub const RAFT_LOG_MARK: &[u8] = b"dhlrs raft 1";

/// Returns the first log entry of a recovered cluster. The entry starts a new incarnation, and raises the revision to
/// at least `revision`.
///
/// # Errors
///
/// Does not fail in practice: both records are far below the size limit.
pub fn records_of_recovery(incarnation: u64, revision: u64) -> Result<Bytes, StoreError> {
    let begins = Record::Incarnation(Incarnation(incarnation)).encode()?;
    Ok(pack(&[begins, Record::Raised { revision }.encode()?]))
}

pub fn pack(records: &[Vec<u8>]) -> Bytes {
    let mut packed = Vec::with_capacity(records.iter().map(|record| record.len() + 4).sum());
    for record in records {
        push_piece(&mut packed, record);
    }
    packed.into()
}

pub fn unpack(mut packed: &[u8]) -> Result<Vec<Record>, StoreError> {
    let mut records = Vec::new();
    while !packed.is_empty() {
        let cut_off = || StoreError::new(StoreErrorKind::Corrupt, "a record is truncated");
        let (record, rest) = split_piece(packed).ok_or_else(cut_off)?;
        records.push(Record::decode(record)?);
        packed = rest;
    }
    Ok(records)
}

/// Appends a record or a part of an image, prefixed with its length.
pub fn push_piece(to: &mut Vec<u8>, piece: &[u8]) {
    let length = u32::try_from(piece.len()).unwrap_or(u32::MAX);
    to.extend_from_slice(&length.to_le_bytes());
    to.extend_from_slice(piece);
}

/// Splits off the first length-prefixed item, and returns it with the remaining bytes. `None`: the item is truncated.
pub fn split_piece(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, after) = bytes.split_first_chunk::<4>()?;
    after.split_at_checked(usize::try_from(u32::from_le_bytes(*length)).ok()?)
}
