//! The names of neighbours that have shared a replicated store with this process. Events identify their authors only by
//! key.

use std::collections::BTreeSet;

use dhlrs_identity::PublicKey;
use dhlrs_link::Peer;
use dhlrs_wire::{KnownName, NAMES_MAX};

use crate::port::Output;

/// The names, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct KnownNames(Vec<KnownName>);

impl KnownNames {
    /// Restores the last [`Output::Names`] from before the restart.
    pub(crate) fn restore(&mut self, names: impl IntoIterator<Item = KnownName>) {
        self.0 = names.into_iter().take(NAMES_MAX).collect();
    }

    /// Remembers the name of a neighbour. At the limit of [`NAMES_MAX`] names, the oldest name is evicted.
    pub(crate) fn remember(&mut self, peer: &Peer, out: &mut Vec<Output>) {
        let (key, node) = (peer.key, peer.name.clone());
        let name = KnownName { key, node };
        if self.0.contains(&name) {
            return;
        }
        self.0.retain(|known| known.key != key);
        if self.0.len() >= NAMES_MAX {
            self.0.remove(0);
        }
        self.0.push(name);
        out.push(Output::Names(self.0.clone()));
    }

    /// Returns the name of a key, or else the key.
    pub(crate) fn name_of(&self, key: PublicKey) -> String {
        let known = self.0.iter().find(|known| known.key == key);
        known.map_or_else(|| key.to_string(), |known| known.node.to_string())
    }

    pub(crate) fn of_keys(&self, keys: Vec<PublicKey>) -> Vec<KnownName> {
        let keys = BTreeSet::from_iter(keys);
        let known = self.0.iter().filter(|known| keys.contains(&known.key));
        known.cloned().collect()
    }
}
