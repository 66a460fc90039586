//! One revision in a replay window. Few old revisions are ever read, so they are packed to about a quarter.

use std::sync::{Arc, OnceLock};

use dhlrs_bag::{CAUSE_SUBSCRIBERS_MAX, Changes, REASON_BYTES_MAX};
use serde::{Deserialize, Serialize};

use super::{change_bytes, is_overlay};
use crate::departed::Departed;

/// A larger change stays unpacked, because it shares its long values with the tree. A smaller one is also within the
/// decoder's limits for paths and values.
const PACKED_CHANGE_BYTES_MAX: usize = 1024;

// Invariant: `unpacked` or `packed` is set.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) revision: u64,
    pub(super) is_overlay: bool,
    /// Whether changes of derived values follow the stored changes.
    ends_with_overlay: bool,
    /// The number of changes in this entry and all earlier ones, modulo 2^32.
    pub(super) changes_upto: u32,
    /// The size that counts towards the window's limit, whether the entry is packed or not.
    pub(super) bytes: usize,
    pub(super) departed: Option<Box<Departed>>,
    unpacked: OnceLock<Arc<Changes>>,
    packed: Option<Box<[u8]>>,
}

/// An entry as a checkpoint stores it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SavedEntry {
    revision: u64,
    /// The number of changes.
    pub(super) count: u32,
    /// [`Entry::bytes`].
    bytes: u32,
    departed: Option<Box<Departed>>,
    /// The encoded [`Changes`].
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "dhlrs_codec::bounded_bytes::<_, { usize::MAX }>"
    )]
    packed: Vec<u8>,
}

impl From<SavedEntry> for Entry {
    fn from(saved: SavedEntry) -> Self {
        let departed_bytes = saved.departed.as_deref().map_or(0, Departed::bytes);
        Self {
            revision: saved.revision,
            is_overlay: false,
            ends_with_overlay: false,
            changes_upto: 0,
            bytes: departed_bytes.max(saved.bytes as usize),
            departed: saved.departed,
            unpacked: OnceLock::new(),
            packed: Some(saved.packed.into()),
        }
    }
}

impl Entry {
    pub(super) fn new(changes: Arc<Changes>, mut departed: Departed, is_all_overlay: bool) -> Self {
        departed.sort();
        Self {
            revision: changes.meta.revision,
            is_overlay: is_all_overlay,
            ends_with_overlay: changes.list.last().is_some_and(is_overlay),
            changes_upto: 0,
            bytes: changes.list.iter().map(change_bytes).sum::<usize>() + departed.bytes(),
            departed: (!departed.is_empty()).then(|| Box::new(departed)),
            unpacked: changes.into(),
            packed: None,
        }
    }

    /// Encodes an entry of `count` changes. Derived values are left out, because a later process computes its own.
    /// `None`: the changes exceed a limit of the decoder.
    pub(super) fn save(&self, count: u32) -> Option<SavedEntry> {
        let (packed, count) = match &self.packed {
            Some(packed) if !self.ends_with_overlay => (packed.to_vec(), count),
            _ => {
                let mut changes = Arc::unwrap_or_clone(self.peek());
                while changes.list.pop_if(|change| is_overlay(change)).is_some() {}
                let packed = dhlrs_codec::encode(&changes, usize::MAX).ok()?;
                dhlrs_codec::decode::<Changes>(&packed, usize::MAX).ok()?;
                (packed, changes.list.len() as u32)
            }
        };
        Some(SavedEntry {
            revision: self.revision,
            count,
            bytes: self.bytes.try_into().ok()?,
            departed: self.departed.clone(),
            packed,
        })
    }

    /// Returns the changes. If they have to be unpacked, `note` gets the bytes of memory that this adds.
    pub(super) fn changes(&self, note: impl FnOnce(usize)) -> &Arc<Changes> {
        self.unpacked.get_or_init(|| {
            note(self.unpacked_bytes());
            self.unpack()
        })
    }

    /// Like [`changes`](Self::changes), but a packed entry stays packed.
    pub(super) fn peek(&self) -> Arc<Changes> {
        self.unpacked
            .get()
            .cloned()
            .unwrap_or_else(|| self.unpack())
    }

    pub(super) fn pack(&mut self) {
        if self.packed.is_none() {
            self.packed = self.unpacked.get().and_then(|changes| pack(changes));
        }
        if self.packed.is_some() {
            self.unpacked.take();
        }
    }

    pub(super) fn memory_bytes(&self) -> usize {
        size_of::<Self>()
            + self.departed_bytes()
            + self.packed.as_ref().map_or(0, |packed| packed.len())
            + self.unpacked.get().map_or(0, |_| self.unpacked_bytes())
    }

    fn unpack(&self) -> Arc<Changes> {
        Arc::new(unpack(self.packed.as_deref().unwrap_or_default()))
    }

    fn unpacked_bytes(&self) -> usize {
        size_of::<Changes>() + self.bytes - self.departed_bytes()
    }

    fn departed_bytes(&self) -> usize {
        self.departed.as_deref().map_or(0, Departed::bytes)
    }
}

/// `None`: the changes have to stay unpacked.
fn pack(changes: &Changes) -> Option<Box<[u8]>> {
    let Changes { meta, list, .. } = changes;
    if meta.cause.len() > CAUSE_SUBSCRIBERS_MAX
        || meta
            .reason
            .as_ref()
            .is_some_and(|reason| reason.len() > REASON_BYTES_MAX)
        || list
            .iter()
            .any(|change| change_bytes(change) > PACKED_CHANGE_BYTES_MAX)
    {
        return None;
    }
    let bytes = dhlrs_codec::encode(changes, usize::MAX).ok()?;
    debug_assert_eq!(unpack(&bytes), *changes);
    // An allocator may leave a shrunk vector in its larger block.
    Some(bytes.as_slice().into())
}

/// [`pack`] or [`Entry::save`] has checked the decoder's limits.
fn unpack(bytes: &[u8]) -> Changes {
    dhlrs_codec::decode(bytes, usize::MAX).unwrap_or_else(|_| Changes {
        meta: dhlrs_bag::Meta::default(),
        list: Vec::new(),
        transaction: false,
    })
}
