//! Claims to a label, if a bag node that is not at home in the slot of that label has one.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::NodeId;
use dhlrs_clock::Stamp;

/// The stamp on which a child's claim to its label rests; `None`: no live event supports it. The greatest stamp wins, then
/// the greatest id.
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

    /// The child that shows under the label; the others are displaced.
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
