//! A store's options for its rules.

use crate::{MATCHES_MAX, REACTIONS_MAX};

/// Settings of a [`Reasoner`](crate::Reasoner).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Options {
    /// Random bytes that distinguish the keys of this store from the keys of other stores. The bytes must not change
    /// while reaction records exist.
    pub store_id: [u8; 16],
    /// The rate limit of each rule: the maximum number of due matches, and of reactions per minute.
    pub reactions_max: u64,
    /// The maximum number of matches, or partial matches, that one condition of a rule may hold.
    pub matches_max: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            store_id: [0; 16],
            reactions_max: REACTIONS_MAX,
            matches_max: MATCHES_MAX,
        }
    }
}

impl Options {
    /// Settings for a store with this random id.
    pub fn of_store(store_id: [u8; 16]) -> Self {
        Self {
            store_id,
            ..Self::default()
        }
    }
}
