//! Maps and sets keyed by bag node id. Their order is never observable, because code that iterates over them sorts
//! first.

#![expect(
    clippy::disallowed_types,
    reason = "the hasher has no seed, so that the order is the same in every run; nor does it show"
)]

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasherDefault, Hasher};

use dhlrs_bag::NodeId;

/// A map with the ids of bag nodes as keys.
pub type IdMap<T> = HashMap<NodeId, T, BuildHasherDefault<IdHasher>>;
/// A set of bag nodes.
pub type IdSet = HashSet<NodeId, BuildHasherDefault<IdHasher>>;

/// The hasher of [`IdMap`]. Ids are already cryptographic hashes, so half of an id's bytes make a good hash value.
///
/// To make two paths whose ids share their first n bits, an attacker has to try about 2^n labels, which adds only n
/// steps to a look-up.
#[derive(Clone, Copy, Debug, Default)]
pub struct IdHasher(u64);

impl Hasher for IdHasher {
    #[inline]
    fn finish(&self) -> u64 {
        self.0
    }

    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        if let Ok(id) = <&[u8; 16]>::try_from(bytes) {
            self.0 = hash_of_id(&NodeId::from_bytes(*id));
            return;
        }
        for part in bytes.chunks(8) {
            let mut word = [0; 8];
            word.iter_mut().zip(part).for_each(|(to, from)| *to = *from);
            self.0 = self.0.rotate_left(32) ^ u64::from_le_bytes(word);
        }
    }

    #[inline]
    fn write_usize(&mut self, _: usize) {}
}

#[inline]
pub(crate) fn hash_of_id(id: &NodeId) -> u64 {
    // In a temporary copy (fork) of a tree, ids are small numbers that differ only in their low bits. A hash map also
    // uses the highest bits, so multiply to spread the difference upwards.
    let id = u128::from_be_bytes(*id.as_bytes());
    (id as u64 ^ (id >> 64) as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15)
}
