//! The cache entry of one node.

use std::sync::Arc;

use dhlrs_bag::Content;

use crate::call::Key;
use crate::error::ResolveError;
use crate::output::FlightId;

/// The approximate overhead of an entry, excluding its content.
pub(crate) const ENTRY_BYTES: u64 = 256;
/// The approximate overhead of a row of a branch, excluding its encoded size.
const ROW_BYTES: usize = 32;

/// The cached state of one slot.
#[derive(Debug)]
pub(crate) struct Entry {
    // The parameters of the last read. The fields below are valid only for these parameters.
    pub(crate) key: Arc<Key>,
    pub(crate) kept: Option<Kept>,
    pub(crate) negative: Option<Negative>,
    pub(crate) due_ms: Option<u64>,
    // All in-flight calls of the slot, including invalidated calls, oldest first.
    pub(crate) flights: Vec<FlightId>,
    // Invariant: the size and position that `Cache` has recorded for this entry.
    pub(crate) counted_bytes: u64,
    pub(crate) used: u64,
}

#[derive(Debug)]
pub(crate) struct Kept {
    pub(crate) resolved_ms: u64,
    pub(crate) bytes: u64,
    // `None`: the content is in the tree, and reads are not served from this entry.
    pub(crate) content: Option<Arc<Content>>,
    pub(crate) stored: bool,
}

#[derive(Debug)]
pub(crate) struct Negative {
    pub(crate) until_ms: u64,
    pub(crate) error: ResolveError,
}

impl Entry {
    pub(crate) fn new(key: Arc<Key>) -> Self {
        Self {
            key,
            kept: None,
            negative: None,
            due_ms: None,
            flights: Vec::new(),
            counted_bytes: 0,
            used: 0,
        }
    }

    /// Returns the bytes that an eviction would free, possibly 0.
    pub(crate) fn evictable_bytes(&self) -> u64 {
        if self.kept.is_none() && self.negative.is_none() && self.due_ms.is_none() {
            return 0;
        }
        let kept = self.kept.as_ref().map_or(0, |kept| kept.bytes);
        let negative = self
            .negative
            .as_ref()
            .map_or(0, |negative| negative.error.message().len() as u64);
        ENTRY_BYTES + self.key.bytes() + kept + negative
    }
}

pub(crate) fn content_bytes(content: &Content) -> u64 {
    let bytes = match content {
        Content::Value(value) => value.encoded_bytes(),
        Content::Branch(branch) => branch.encoded_bytes() + ROW_BYTES * branch.len(),
    };
    bytes as u64
}
