//! The keys that may connect, and the names that they may use.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;

use crate::Peer;

/// The keys that may connect, and the names that are reserved for some of them.
///
/// A listed key without names may use any name that is not reserved for other keys. On an open listener every key may
/// connect, but reserved names stay reserved.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Admission {
    keys: BTreeMap<PublicKey, BTreeSet<NodeName>>,
    // Invariant: contains the same pairs as `keys`, keyed by name.
    names: BTreeMap<NodeName, BTreeSet<PublicKey>>,
    admits_any: bool,
    /// The keys of the access file.
    listed: BTreeSet<PublicKey>,
    /// Removed keys. Even an open listener does not admit them automatically.
    removed: BTreeSet<PublicKey>,
    /// Whether the access file is still to come, so that an unlisted key may be listed soon.
    pub(crate) is_provisional: bool,
}

impl Admission {
    /// Creates an empty list, which admits no key.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Lets a key connect. If `name` is given, the key may use only the names that it was allowed with. The name is
    /// then reserved for the keys that were allowed with that name.
    pub fn allow(&mut self, key: PublicKey, name: Option<NodeName>) {
        let names = self.keys.entry(key).or_default();
        if let Some(name) = name {
            names.insert(name.clone());
            self.names.entry(name).or_default().insert(key);
        }
    }

    /// Reserves a name for a key, which may use other names too.
    pub fn reserve(&mut self, name: NodeName, key: PublicKey) {
        self.names.entry(name).or_default().insert(key);
    }

    /// Allows a key of the access file.
    pub fn list(&mut self, key: PublicKey) {
        self.allow(key, None);
        self.listed.insert(key);
    }

    /// Marks a key as removed, so that open listeners no longer admit the key automatically.
    pub fn note_removed(&mut self, key: PublicKey) {
        self.removed.insert(key);
    }

    /// Tells unlisted keys to connect again later, instead of denying them.
    pub const fn mark_provisional(&mut self) {
        self.is_provisional = true;
    }

    /// The keys for which a name is reserved.
    pub fn keys_named(&self, name: &NodeName) -> impl Iterator<Item = &PublicKey> {
        self.names.get(name).into_iter().flatten()
    }

    pub(crate) fn lists(&self, key: &PublicKey) -> bool {
        self.listed.contains(key)
    }

    /// Lets every key connect at every listener. Reserved names stay reserved. Unlike an open listener, this does not make
    /// [`Links::takes_anybody`](crate::Links::takes_anybody) true.
    pub const fn allow_any(&mut self) {
        self.admits_any = true;
    }

    /// Whether no key is listed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Whether the key may connect under some name.
    #[must_use]
    pub fn admits_key(&self, key: &PublicKey) -> bool {
        self.admits_any || self.keys.contains_key(key)
    }

    /// Returns the reason why `peer` may not connect. `None`: the peer may connect. `open` says whether the listener
    /// admits unlisted keys.
    #[must_use]
    pub fn denies(&self, peer: &Peer, open: bool) -> Option<&'static str> {
        if self.reserves_for_others(peer) {
            return Some("the name is reserved for another key");
        }
        if open && !self.removed.contains(&peer.key) || self.admits_any {
            return None;
        }
        match self.keys.get(&peer.key) {
            None => Some("the key is not listed here"),
            Some(names) if !names.is_empty() && !names.contains(&peer.name) => {
                Some("the key is listed for other names only")
            }
            Some(_) => None,
        }
    }

    pub(crate) fn reserves_for_others(&self, peer: &Peer) -> bool {
        self.names
            .get(&peer.name)
            .is_some_and(|keys| !keys.contains(&peer.key))
    }
}
