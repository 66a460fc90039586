//! The names of neighbours that have shared a replicated store with this process. Events name their authors by key alone.

use std::collections::BTreeSet;

use dhlrs_identity::PublicKey;
use dhlrs_link::Peer;
use dhlrs_wire::{ExtendedReply, KnownName, NAMES_MAX};

use crate::compat::extended::{ExtendedOutput, Outputs};
use crate::engine::Engine;

impl Engine {
    /// Takes over the last [`ExtendedOutput::Names`] of an earlier start.
    #[doc(hidden)]
    pub fn recall_names(&mut self, names: impl IntoIterator<Item = KnownName>) {
        self.names = names.into_iter().take(NAMES_MAX).collect();
    }

    /// Remembers the name of a neighbour. With [`NAMES_MAX`] names, the oldest one is forgotten.
    pub(crate) fn remember_name(&mut self, peer: &Peer, out: &mut Outputs) {
        let (key, node) = (peer.key, peer.name.clone());
        let name = KnownName { key, node };
        if self.names.contains(&name) {
            return;
        }
        self.names.retain(|known| known.key != key);
        if self.names.len() >= NAMES_MAX {
            self.names.remove(0);
        }
        self.names.push(name);
        out.push(ExtendedOutput::Names(self.names.clone()));
    }

    pub(crate) fn names_of(&self, keys: Vec<PublicKey>) -> ExtendedReply {
        let keys = BTreeSet::from_iter(keys);
        let known = self.names.iter().filter(|known| keys.contains(&known.key));
        ExtendedReply::Names(known.cloned().collect())
    }
}
