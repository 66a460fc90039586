//! The keys that may connect, and the names that they may use.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;

use crate::Peer;

/// The reason for refusing a key that has no rights.
pub const NOT_LISTED: &str = "the key is not listed here";

/// How a peer was met. Without an access file, this can admit a key that is not listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Approach {
    /// A process of this user has connected to a listener that only this machine can reach.
    OwnUser,
    /// This process has dialled a process of its own user.
    DialledOwnUser,
    /// This process has dialled any other peer.
    Dialled,
    /// Only the peer's key is known.
    Unknown,
}

impl Approach {
    /// Whether the peer is a process of this user.
    #[must_use]
    pub const fn is_own_user(self) -> bool {
        matches!(self, Self::OwnUser | Self::DialledOwnUser)
    }
}

/// The keys that may connect, and the names that are reserved for some of them.
///
/// A key without names may use any name that is not reserved for other keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Admission {
    keys: BTreeMap<PublicKey, BTreeSet<NodeName>>,
    // Invariant: contains the same pairs as `keys`, keyed by name.
    names: BTreeMap<NodeName, BTreeSet<PublicKey>>,
    admits_any: bool,
    /// The keys of the access file.
    listed: BTreeSet<PublicKey>,
    /// The keys of signed-in users, each with the only name that it may use.
    lent: BTreeMap<PublicKey, NodeName>,
    /// Whether only keys count, and no [`Approach`].
    requires_key: bool,
    /// A key that everybody can derive, so that it counts only from a process of this user.
    derivable: Option<PublicKey>,
    /// Whether newer rights may be on their way, so that an unlisted key may be listed soon.
    pub(crate) is_provisional: bool,
}

impl Admission {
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

    /// Lets the key of a signed-in user connect under one name, wherever a listed key may.
    pub fn lend(&mut self, peer: &Peer) {
        self.lent.insert(peer.key, peer.name.clone());
    }

    /// Reverses [`lend`](Self::lend).
    pub fn end_loan(&mut self, key: &PublicKey) {
        self.lent.remove(key);
    }

    /// Replaces all keys except those of signed-in users.
    pub fn replace_keys(&mut self, new: Self) {
        let lent = std::mem::take(&mut self.lent);
        *self = Self { lent, ..new };
    }

    /// Admits only allowed keys, however their peers were met.
    pub const fn require_key(&mut self) {
        self.requires_key = true;
    }

    /// Admits this key only from processes of this user, because everybody can derive it.
    pub const fn mark_derivable(&mut self, key: PublicKey) {
        self.derivable = Some(key);
    }

    /// Tells unlisted keys to connect again later, instead of denying them.
    pub const fn mark_provisional(&mut self) {
        self.is_provisional = true;
    }

    /// The keys for which a name is reserved.
    pub fn keys_named(&self, name: &NodeName) -> impl Iterator<Item = &PublicKey> {
        self.names.get(name).into_iter().flatten()
    }

    /// Whether the name is reserved for other keys than this one.
    #[must_use]
    pub fn reserves(&self, name: &NodeName, key: &PublicKey) -> bool {
        self.names.get(name).is_some_and(|keys| !keys.contains(key))
    }

    pub(crate) fn lists(&self, key: &PublicKey) -> bool {
        self.listed.contains(key) || self.lent.contains_key(key)
    }

    /// Lets every key connect at every listener. Reserved names stay reserved.
    pub const fn allow_any(&mut self) {
        self.admits_any = true;
    }

    /// Whether the key may connect under some name.
    #[must_use]
    pub fn admits_key(&self, key: &PublicKey) -> bool {
        self.admits_any || self.keys.contains_key(key)
    }

    /// Returns the reason why `peer` may not connect. `None`: the peer may connect.
    #[must_use]
    pub fn denies(&self, peer: &Peer, approach: Approach) -> Option<&'static str> {
        if self.reserves(&peer.name, &peer.key) {
            return Some("the name is reserved for another key");
        }
        if self.derivable == Some(peer.key) && !approach.is_own_user() {
            return Some(
                "a cluster without a secret admits only processes of its own user, and only on Linux; give all \
                 members the same $DHLRS_SECRET",
            );
        }
        let lent_name = self.lent.get(&peer.key);
        if lent_name.is_some_and(|name| *name != peer.name) && !self.keys.contains_key(&peer.key) {
            return Some("the key is signed in under another name");
        }
        if self.admits_any || approach != Approach::Unknown && !self.requires_key {
            return None;
        }
        match self.keys.get(&peer.key) {
            None if lent_name.is_some() => None,
            None => Some(NOT_LISTED),
            Some(names) if !names.is_empty() && !names.contains(&peer.name) => {
                Some("the key is listed for other names only")
            }
            Some(_) => None,
        }
    }
}
