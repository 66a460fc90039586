//! Tracks siblings that compete for one label. Needed when a child uses a label but is not the first bag node created
//! under that label.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::NodeId;
use dhlrs_clock::Stamp;

/// The timestamp of a child's claim to its label; `None`: no live event supports the claim. The greatest timestamp
/// wins, then the greatest id.
pub(crate) type Claim = Option<Stamp>;

/// The children of one bag that claim one label.
#[derive(Clone, Debug, Default)]
pub(crate) struct Claims {
    known: BTreeMap<NodeId, Claim>,
    ranked: BTreeSet<(Claim, NodeId)>,
}

impl Claims {
    pub(crate) fn put(&mut self, id: NodeId, claim: Claim) {
        self.take(id);
        self.known.insert(id, claim);
        self.ranked.insert((claim, id));
    }

    pub(crate) fn take(&mut self, id: NodeId) {
        if let Some(claim) = self.known.remove(&id) {
            self.ranked.remove(&(claim, id));
        }
    }

    /// The child that wins the label; the others are displaced.
    pub(crate) fn keeper(&self) -> Option<NodeId> {
        self.ranked.last().map(|(_, id)| *id)
    }

    pub(crate) fn len(&self) -> usize {
        self.known.len()
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.known.keys().copied()
    }
}
