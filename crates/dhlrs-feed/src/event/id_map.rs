//! Maps and sets by the id of a bag node. Their order never shows: code that iterates over one sorts first.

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

/// The hasher of [`IdMap`]: ids are the bytes of a cryptographic hash, so that half of one is a good hash of it.
///
/// To make two paths whose ids share their first n bits, an attacker has to try about 2^n labels, and adds n steps to a
/// look-up.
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
    // The ids in a fork of a tree are small numbers. A map looks at the lowest bits, in which these differ, and at the
    // highest, to which the product carries them.
    let id = u128::from_be_bytes(*id.as_bytes());
    (id as u64 ^ (id >> 64) as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15)
}
