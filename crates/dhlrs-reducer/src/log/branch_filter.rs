//! Finds the events that may concern a branch, without unpacking the blocks of other branches.
//!
//! An event has a few *keys*, which are hashes of the labels in its creation paths. Incarnations are ignored, so all
//! bag nodes that were created at one path have the same keys. A collision only selects more events.

use std::collections::BTreeSet;

use dhlrs_bag::Label;
use dhlrs_clock::Stamp;
use dhlrs_feed::{Event, HomePath, Payload, TreeOp};
use smallvec::SmallVec;

use crate::EventHistory;
use crate::log::block::{Block, StoredEvent};
use crate::tree::Tree;
use crate::tree::node::first_label;

/// The maximum number of keys to which Moves and Renames extend a filter.
const FILTER_KEYS_MAX: usize = 1_024;
/// The maximum number of passes in which Moves and Renames extend a filter.
const FILTER_PASSES_MAX: usize = 8;
/// The hash of the empty path: the offset basis of FNV-1a.
const ROOT_HASH: u32 = 0x811c_9dc5;

/// The relation of an event to a hashed path or label.
#[derive(Clone, Copy)]
enum Key {
    /// The event's bag node, or the bag into which it moves, was created at or below the path.
    Within,
    /// The event's bag node was created at the path.
    At,
    /// The event is a Move or a Rename that may put its bag node under the label.
    Claims,
}

/// The facts about a block that let a read skip it.
#[derive(Clone, Debug)]
pub(crate) struct BlockSummary {
    // Invariant: sorted, without duplicates.
    keys: Box<[u32]>,
    pub(crate) greatest: Stamp,
    pub(crate) ends_transaction: bool,
}

/// Selects the events that have one of these keys.
#[derive(Clone, Debug, Default)]
pub(crate) struct BranchFilter(BTreeSet<u32>);

impl BlockSummary {
    pub(crate) fn of(events: &[StoredEvent]) -> Self {
        let mut keys = Vec::from_iter(events.iter().flat_map(|(event, _)| keys_of(event)));
        keys.sort_unstable();
        keys.dedup();
        let stamps = events.iter().map(|(event, _)| event.stamp);
        Self {
            keys: keys.into(),
            greatest: stamps.max().unwrap_or_default(),
            ends_transaction: events.last().is_some_and(|(event, _)| event.following == 0),
        }
    }
}

impl BranchFilter {
    /// Selects the events of a bag node, of its ancestors and of its descendants, by their creation paths.
    pub(crate) fn of(node: &HomePath) -> Self {
        let mut filter = Self::default();
        filter.add_branch(node);
        filter
    }

    pub(crate) fn add_branch(&mut self, node: &HomePath) {
        self.add_way(node);
        self.0.extend(Key::Within.along(node).last());
    }

    pub(crate) fn add_claims(&mut self, label: &Label) {
        self.0.insert(claim_of(label));
    }

    fn add_way(&mut self, node: &HomePath) {
        self.0.extend(Key::At.along(node));
    }

    pub(crate) fn may_select(&self, block: &Block) -> bool {
        let is_listed = |key| block.summary().keys.binary_search(key).is_ok();
        self.0.contains(&Key::Within.of(ROOT_HASH)) || self.0.iter().any(is_listed)
    }

    fn has_any(&self, keys: impl IntoIterator<Item = u32>) -> bool {
        keys.into_iter().any(|key| self.0.contains(&key))
    }

    /// Extends the filter for a Move into `parent`, or for a Rename, after which `node` may have `label`.
    fn follow(&mut self, node: &HomePath, parent: Option<&HomePath>, label: Option<&Label>) {
        let enters = parent.into_iter().flat_map(|bag| Key::Within.along(bag));
        if self.has_any(enters.chain(label.map(claim_of))) {
            self.add_branch(node);
        }
        // The ancestors of the new parent decide whether the Move makes a cycle, and which Removes reach the bag node.
        if let Some(parent) = parent
            && self.has_any(node_keys(node))
        {
            self.add_way(parent);
        }
    }

    /// Returns the wanted events that the filter selects, newest first. The filter is extended by the bag nodes that
    /// wanted or compacted Moves and Renames connect with its branches. `None`: there are too many of those.
    pub(crate) fn connected_events(
        mut self,
        history: EventHistory<'_>,
        is_wanted: impl Fn(&Event) -> bool,
    ) -> Option<Vec<Event>> {
        self.follow_compacted(&history.base.tree);
        for _ in 0..FILTER_PASSES_MAX {
            let known = self.0.len();
            if known > FILTER_KEYS_MAX {
                return None;
            }
            let events = history.copied_log(None, &self);
            let events = events.filter(|event| is_wanted(event) && self.has_any(keys_of(event)));
            let events = Vec::from_iter(events);
            for event in &events {
                if let Payload::Tree(op @ (TreeOp::Move { .. } | TreeOp::Rename { .. })) =
                    &event.payload
                {
                    self.follow(op.node(), new_parent(op), claimed_label(op).as_ref());
                }
            }
            self.follow_compacted(&history.base.tree);
            if self.0.len() == known {
                return Some(events);
            }
        }
        None
    }

    fn follow_compacted(&mut self, tree: &Tree) {
        let home = |id| Some(tree.nodes.peek(&id)?.home.clone());
        for node in tree.nodes.pages.unusual() {
            let rare = node.rare();
            if rare.edge.is_some() || rare.renamed.is_some() {
                let parent = rare.edge.as_ref().and_then(|edge| home(edge.parent));
                self.follow(&node.home, parent.as_ref(), node.label().as_ref());
            }
        }
        // A later event can undo these Moves.
        for entry in tree.moves.entries.values() {
            let Some(node) = tree.nodes.peek(&entry.node) else {
                continue;
            };
            let former = entry.replaced.iter().flatten().map(|edge| edge.parent);
            for parent in former.chain([entry.parent]).filter_map(home) {
                self.follow(&node.home, Some(&parent), node.label().as_ref());
            }
        }
    }
}

impl Key {
    const fn of(self, hash: u32) -> u32 {
        hash.wrapping_add(self as u32)
    }

    /// Returns the keys of the root, and of each further path down to the bag node.
    fn along(self, node: &HomePath) -> impl Iterator<Item = u32> + use<> {
        let hashes = hashes(node).into_iter();
        hashes.map(move |hash| self.of(hash))
    }
}

fn keys_of(event: &Event) -> SmallVec<u32, 8> {
    let mut keys = SmallVec::new();
    if let Payload::Tree(op) = &event.payload {
        keys.extend(node_keys(op.node()));
        if let Some(parent) = new_parent(op) {
            keys.extend(Key::Within.along(parent));
        }
        keys.extend(claimed_label(op).as_ref().map(claim_of));
    }
    keys
}

fn node_keys(node: &HomePath) -> impl Iterator<Item = u32> + use<> {
    let hashes = hashes(node);
    let own = hashes.last().map(|hash| Key::At.of(*hash));
    let around = hashes.into_iter().map(|hash| Key::Within.of(hash));
    around.chain(own)
}

const fn new_parent(op: &TreeOp) -> Option<&HomePath> {
    match op {
        TreeOp::Move { parent, .. } => Some(parent),
        _ => None,
    }
}

fn claimed_label(op: &TreeOp) -> Option<Label> {
    match op {
        TreeOp::Move { node, .. } => first_label(node),
        TreeOp::Rename { label, .. } => Some(label.clone()),
        _ => None,
    }
}

fn claim_of(label: &Label) -> u32 {
    Key::Claims.of(hash_below(ROOT_HASH, label.as_bytes()))
}

/// Returns the hashes of the root, and of each further path down to the bag node.
fn hashes(node: &HomePath) -> SmallVec<u32, 8> {
    let mut way: SmallVec<&HomePath, 8> =
        std::iter::successors(Some(node), |at| Some(at.home()?.0)).collect();
    way.reverse();
    let hashes = way.into_iter().scan(ROOT_HASH, |hash, at| {
        if let Some(label) = first_label(at) {
            *hash = hash_below(*hash, label.as_bytes());
        }
        Some(*hash)
    });
    hashes.collect()
}

/// Continues an FNV-1a hash with a label, and with a byte that no label has.
fn hash_below(hash: u32, label: &[u8]) -> u32 {
    let step = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
    label.iter().chain(&[0xff]).fold(hash, step)
}
