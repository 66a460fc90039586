//! The place of a strong store among the shards of its cluster.

use dhlrs_bag::Tree;
use dhlrs_path::Path;

/// The bag of maps.
pub const MAPS: &str = "maps";
/// The number of path steps in `maps.MAP.KEY`.
pub const KEY_DEPTH: usize = 3;

/// Returns the shard of a map's key: the first 8 bytes of the label's hash, little-endian, modulo the number of shards.
/// Stored data depends on this function, so it must not change.
#[must_use]
pub fn shard_of(label: &str, shards: usize) -> usize {
    let hash = blake3::hash(label.as_bytes());
    let first = hash.as_bytes().first_chunk().copied();
    (u64::from_le_bytes(first.unwrap_or_default()) % shards as u64) as usize
}

/// One of several shards, whose forwards may write to one target.
#[derive(Clone, Copy, Debug)]
pub struct Shard {
    /// The number of this shard, from 0.
    pub index: usize,
    /// The number of shards.
    pub count: usize,
}

impl Shard {
    /// Whether the bag at this path may contain keys of several shards.
    pub fn shares_bag(path: &Path<'_>) -> bool {
        path.depth() < KEY_DEPTH && path.step_texts().next().is_none_or(|top| top == MAPS)
    }

    /// Whether another shard may have sent the target's bag node for this path. `tree` is the tree of this shard.
    pub fn may_be_of_another(self, tree: &Tree, path: &Path<'_>) -> bool {
        let lacks = |depth: usize| {
            let top = path.head(depth.min(path.depth()));
            tree.stored_node(&top).is_none()
        };
        if path.step_texts().next() != Some(MAPS) {
            return self.index > 0 && lacks(1);
        }
        let key = path.steps().nth(KEY_DEPTH - 1);
        let owner = key.and_then(|key| Some(shard_of(key.label()?, self.count)));
        // The first shard has all keys of a plain map, whatever their hash.
        let may_be_plain = self.index > 0 && lacks(KEY_DEPTH - 1);
        lacks(KEY_DEPTH) && (owner != Some(self.index) || may_be_plain)
    }
}
