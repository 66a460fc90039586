//! Domain-separated hashes, using blake3's key derivation with a key that is computed once.

use std::sync::OnceLock;

use blake3::hazmat::{self, HasherExt};

/// The domain of a hash. Identical input hashes differently in different contexts.
pub(crate) struct Context {
    name: &'static str,
    key: OnceLock<[u8; 32]>,
}

impl Context {
    pub(crate) const fn new(name: &'static str) -> Self {
        Self {
            name,
            key: OnceLock::new(),
        }
    }

    /// The hash of `head` followed by `rest`.
    #[inline]
    pub(crate) fn hash<const HEAD: usize>(&self, head: &[u8; HEAD], rest: &[u8]) -> blake3::Hash {
        let mut hasher = self.hasher();
        // Most inputs fit one block, and each `update` costs as much as hashing a short string.
        let mut block = [0; blake3::BLOCK_LEN];
        match block.get_mut(..HEAD + rest.len()) {
            Some(both) => {
                let (front, back) = both.split_at_mut(HEAD);
                front.copy_from_slice(head);
                back.copy_from_slice(rest);
                hasher.update(both)
            }
            None => hasher.update(head).update(rest),
        }
        .finalize()
    }

    #[inline]
    pub(crate) fn hasher(&self) -> blake3::Hasher {
        let key = self
            .key
            .get_or_init(|| hazmat::hash_derive_key_context(self.name));
        blake3::Hasher::new_from_context_key(key)
    }
}
