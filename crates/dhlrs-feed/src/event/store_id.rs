//! The id of a replicated store, which is equal for all processes that open the store.

use core::fmt;

use dhlrs_identity::PublicKey;
use serde::{Deserialize, Serialize};

const STORE: &str = "dhlrs 1 store id";

/// Identifies a replicated store. Processes derive the same id independently, without ever having communicated.
///
/// Every signature covers the store id, so an event batch of one store is invalid in another.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StoreId([u8; 32]);

impl StoreId {
    /// Derives the id from the store's name and root key. Pass `None` for a store without a root key.
    #[must_use]
    pub fn new(name: &str, root: Option<&PublicKey>) -> Self {
        let none = PublicKey::from_bytes([0; 32]);
        let hash = blake3::Hasher::new_derive_key(STORE)
            .update(&(name.len() as u64).to_le_bytes())
            .update(name.as_bytes())
            .update(root.unwrap_or(&none).as_bytes())
            .finalize();
        Self(*hash.as_bytes())
    }

    /// Returns the raw bytes of the id.
    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Debug for StoreId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let &[a, b, c, d, ..] = &self.0;
        write!(f, "StoreId({a:02x}{b:02x}{c:02x}{d:02x})")
    }
}
