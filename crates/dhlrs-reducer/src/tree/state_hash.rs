//! The state hash: replicas that have applied the same events have equal hashes, whatever was compacted.

use std::collections::BTreeMap;

use core::fmt;

use dhlrs_bag::NodeId;
use dhlrs_feed::{FeedEnd, FeedId, IdSet};
use serde::Serialize;

use crate::log::causality::Causality;
use crate::log::rank::Rank;
use crate::tree::node::Node;
use crate::tree::node_map::NodeMap;
use crate::tree::{Covering, Tree};

const NODE: &str = "dhlrs 1 state hash: bag node";
const STATE: &str = "dhlrs 1 state hash";
const LANES: usize = 1024;
/// The number of changed bag nodes that are tracked in a tree of any size.
const STALE_NODES_MIN: usize = 4096;
// An upper bound on the encoded size of a bag node, even with the largest value in every attribute.
const NODE_BYTES_MAX: usize = 1 << 30;

/// The hash of all live state, and of the position up to which each feed was applied. Prints as 64 hex digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StateHash([u8; 32]);

impl StateHash {
    /// The bytes.
    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Display for StateHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for StateHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StateHash({self})")
    }
}

/// An incremental hash of a set of bag nodes. When a node changes, its old hash is subtracted and its new hash added,
/// without reading other nodes.
///
/// The sum of 1,024 lanes of 16 bits (LtHash). Finding two sets with equal sums is as hard as finding short lattice vectors.
#[derive(Clone, Debug)]
pub(crate) struct Sum {
    lanes: Box<[u16; LANES]>,
    /// The bag nodes at the last update, from which their old hashes are computed. The tree shares their pages.
    nodes: NodeMap,
    /// Bag nodes that have changed since the last update. `None`: any bag node may have changed. `None` is the initial
    /// state, so nothing is tracked until the hash is first used.
    stale: Option<IdSet>,
    /// Whether the lanes and hashes are lent to another thread. If so, `stale` lists the changes since they were lent.
    is_lent: bool,
}

impl Default for Sum {
    fn default() -> Self {
        Self {
            lanes: Box::new([0; LANES]),
            nodes: NodeMap::default(),
            stale: None,
            is_lent: false,
        }
    }
}

impl Sum {
    /// Notes that these bag nodes have changed.
    pub(crate) fn outdate(&mut self, ids: impl IntoIterator<Item = NodeId>) {
        if let Some(stale) = &mut self.stale {
            stale.extend(ids);
            // Starting again is then about as fast, and frees the old pages.
            if !self.is_lent && stale.len() > STALE_NODES_MIN.max(self.nodes.len() / 2) {
                self.outdate_all();
            }
        }
    }

    /// Notes that any bag node may have changed.
    pub(crate) fn outdate_all(&mut self) {
        self.stale = None;
        self.nodes = NodeMap::default();
    }

    /// Returns the number of bag nodes that the next update must hash, or `None` if it must hash all of them.
    pub(crate) fn stale_len(&self) -> Option<usize> {
        self.stale
            .as_ref()
            .filter(|_| !self.is_lent)
            .map(IdSet::len)
    }

    pub(crate) fn lend(&mut self) -> Self {
        let meanwhile = Self {
            stale: Some(IdSet::default()),
            is_lent: true,
            ..Self::default()
        };
        std::mem::replace(self, meanwhile)
    }

    /// Takes back the hash state that was lent out for updating. Does nothing if `self` was reset in the meantime.
    pub(crate) fn take_back(&mut self, updated: Self) {
        if self.is_lent {
            match std::mem::replace(self, updated).stale {
                Some(changed) => self.outdate(changed),
                None => self.outdate_all(),
            }
        }
    }

    /// Updates the sum for the bag nodes that have changed.
    pub(crate) fn update(&mut self, tree: &mut Tree, causality: &Causality) {
        if std::mem::take(&mut self.is_lent) {
            self.outdate_all();
        }
        match self.stale.replace(IdSet::default()) {
            Some(stale) if stale.is_empty() => return,
            Some(stale) => stale
                .into_iter()
                .for_each(|id| self.rehash(tree, causality, id)),
            None => self.hash_all(tree, causality),
        }
        if tree.is_reported() {
            self.nodes = tree.nodes.clone();
        } else {
            // These bag nodes have changes that the sum may lack.
            self.outdate_all();
        }
    }

    fn hash_all(&mut self, tree: &mut Tree, causality: &Causality) {
        self.lanes.fill(0);
        for slot in 0..tree.nodes.pages.slots() {
            tree.nodes.pages.pack_surplus();
            if let Some(hash) = tree
                .nodes
                .pages
                .peek(slot)
                .and_then(|node| node_hash(tree, causality, &node))
            {
                self.add(&hash, u16::wrapping_add);
            }
        }
    }

    fn rehash(&mut self, tree: &mut Tree, causality: &Causality, id: NodeId) {
        // Until the next rebuild, Removes and causal histories are only added. So the present ones also serve the old bag nodes.
        let [before, now] = [(); 2].map(|()| {
            std::mem::swap(&mut tree.nodes, &mut self.nodes);
            tree.nodes.pages.pack_surplus();
            node_hash(tree, causality, &*tree.nodes.peek(&id)?)
        });
        if before != now {
            before
                .iter()
                .for_each(|hash| self.add(hash, u16::wrapping_sub));
            now.iter()
                .for_each(|hash| self.add(hash, u16::wrapping_add));
        }
    }

    fn add(&mut self, hash: &[u8; 32], add: fn(u16, u16) -> u16) {
        let mut bytes = [0; 2 * LANES];
        blake3::Hasher::new_derive_key(NODE)
            .update(hash)
            .finalize_xof()
            .fill(&mut bytes);
        for (lane, pair) in self.lanes.iter_mut().zip(bytes.as_chunks().0) {
            *lane = add(*lane, u16::from_le_bytes(*pair));
        }
    }

    pub(crate) fn finish(&self, frontier: &BTreeMap<FeedId, FeedEnd>) -> StateHash {
        let mut hasher = blake3::Hasher::new_derive_key(STATE);
        for lane in self.lanes.iter() {
            hasher.update(&lane.to_le_bytes());
        }
        for (feed, end) in frontier {
            hasher
                .update(feed.author.as_bytes())
                .update(&encoded(&feed.epoch))
                .update(&end.seq.to_le_bytes())
                .update(end.id.as_bytes());
        }
        StateHash(*hasher.finalize().as_bytes())
    }
}

/// The hash of the live events and the registers of a bag node; `None` if it has neither.
fn node_hash(tree: &Tree, causality: &Causality, node: &Node) -> Option<[u8; 32]> {
    let id = node.home.id();
    let covering = Covering::of(tree, causality, id);
    let live = |ranks: &[Rank]| -> Vec<Rank> {
        let mut live: Vec<Rank> = ranks
            .iter()
            .filter(|rank| !covering.kills(&rank.dot()))
            .copied()
            .collect();
        live.sort_unstable();
        live
    };
    let edge = node
        .rare()
        .edge
        .as_ref()
        .map(|edge| (edge.parent, edge.rank));
    let (assertions, renames) = (live(node.origin.assertions()), live(&node.rare().renames));
    let mut orders = Vec::new();
    for (parent, given) in node.orders_by_bag() {
        let live = given
            .iter()
            .filter(|given| !covering.kills(&given.rank.dot()));
        let mut live: Vec<_> = live.collect();
        live.sort_by_key(|given| given.rank);
        orders.extend(live.into_iter().map(|given| (parent, given)));
    }
    let cells: Vec<_> = node
        .cells
        .iter()
        .filter_map(|(cell, _)| {
            let mut writes = node.cells.get(cell).iter().rev();
            let greatest = writes.find(|(rank, _)| !covering.kills_in(cell, &rank.dot()));
            greatest.map(|greatest| (cell, greatest))
        })
        .collect();
    let is_nothing = edge.is_none()
        && node.rare().renamed.is_none()
        && assertions.is_empty()
        && renames.is_empty()
        && orders.is_empty()
        && cells.is_empty();
    if is_nothing {
        return None;
    }
    let bytes = encoded(&(
        id,
        edge,
        &node.rare().renamed,
        assertions,
        renames,
        orders,
        cells,
    ));
    Some(*blake3::hash(&bytes).as_bytes())
}

fn encoded<T: Serialize>(value: &T) -> Vec<u8> {
    // This does not fail: the encoding supports all of these types, and no value reaches `NODE_BYTES_MAX`.
    dhlrs_codec::encode(value, NODE_BYTES_MAX).unwrap_or_default()
}
