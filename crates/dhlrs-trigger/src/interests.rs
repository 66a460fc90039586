//! Finds the subscribers that a change affects, without invoking callbacks.

use std::collections::BTreeMap;

use dhlrs_bag::{Change, Changes};

use crate::error::{SubscribeError, SubscribeErrorKind};
use crate::index::Index;
use crate::kinds::Kinds;
use crate::target::Target;
use crate::triggers::SUBSCRIPTIONS_MAX;

/// A set of subscriptions, each identified by a key. The caller decides what a key represents, such as a watch, a
/// forward or a resolver binding.
///
/// The cost of matching a change depends on the number of affected keys, not on the number of registered keys.
#[derive(Debug, Default)]
pub struct Interests {
    index: Index,
}

/// The part of some [`Changes`] that concerns one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interest {
    /// The key.
    pub key: u64,
    /// The positions of the matching changes in [`Changes::list`], in order; at least one.
    pub matching: Vec<usize>,
}

impl Interest {
    /// The matching changes, in order.
    pub fn changes<'a>(&self, changes: &'a Changes) -> impl Iterator<Item = &'a Change> {
        self.matching.iter().filter_map(|&at| changes.list.get(at))
    }
}

impl Interests {
    /// Creates an empty set. Use a random seed if patterns are untrusted. The seed does not affect observable
    /// behaviour.
    pub fn with_seed(seed: u64) -> Self {
        Self {
            index: Index::with_seed(seed),
        }
    }

    /// Registers a key.
    ///
    /// # Errors
    ///
    /// Returns `KeyInUse` if the key is already registered, or `TooMany` if [`SUBSCRIPTIONS_MAX`] would be exceeded.
    pub fn insert(
        &mut self,
        key: u64,
        target: impl Into<Target>,
        kinds: Kinds,
    ) -> Result<(), SubscribeError> {
        if self.index.contains(key) {
            return Err(SubscribeError::new(SubscribeErrorKind::KeyInUse));
        }
        if self.index.len() >= SUBSCRIPTIONS_MAX {
            return Err(SubscribeError::new(SubscribeErrorKind::TooMany));
        }
        self.index.insert(key, target.into(), kinds);
        Ok(())
    }

    /// Removes a key. Returns whether it was present.
    pub fn remove(&mut self, key: u64) -> bool {
        self.index.remove(key)
    }

    /// Returns the number of registered keys.
    pub fn len(&self) -> usize {
        self.index.len()
    }

    /// Whether there is no key.
    pub fn is_empty(&self) -> bool {
        self.index.len() == 0
    }

    /// Returns the keys that the changes concern, each with its changes. A change to an ancestor of a target is
    /// reported once. The caller must pass all changes of a store once and in order, because targets are followed when
    /// they move.
    pub fn matching(&mut self, changes: &Changes) -> Vec<Interest> {
        let mut found = BTreeMap::<u64, Vec<usize>>::new();
        let mut reaches = Vec::new();
        for (at, change) in changes.list.iter().enumerate() {
            self.index.reach(change, changes.transaction, &mut reaches);
            for reach in &reaches {
                let matching = found.entry(reach.key).or_default();
                if matching.last() != Some(&at) {
                    matching.push(at);
                }
            }
        }
        found
            .into_iter()
            .map(|(key, matching)| Interest { key, matching })
            .collect()
    }
}
