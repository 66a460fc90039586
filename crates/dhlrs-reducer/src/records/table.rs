//! The overruled edits that compaction has taken out of the tree.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::NodeId;
use dhlrs_policy::Policies;

use crate::log::rank::Rank;
use crate::records::markers::{Editors, Marker};
use crate::records::overruled::Overruled;
use crate::records::reconstruction::Rebuilder;
use crate::records::removal::Removal;
use crate::tree::world::World;

/// The size of the table in bytes from which a replica refuses to remove records. No entry is ever dropped.
const TABLE_BYTES_MAX: usize = 32 << 20;

/// Local to one replica, as the other kept conflicts are.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecordTable {
    /// A creation path has several entries only if an earlier release has used it again.
    entries: BTreeMap<NodeId, Vec<Arc<Overruled>>>,
    bytes: usize,
}

impl RecordTable {
    /// Returns the open conflicts of a settled tree, before it is compacted or replaced.
    pub(crate) fn candidates(world: &World, policies: &Policies) -> Self {
        let mut table = Self::default();
        world
            .open_records()
            .filter_map(|open| open.entry(world, policies))
            .for_each(|entry| table.push(entry));
        table
    }

    /// Adds the edits in `old` that a removal has overruled which `old` has never received.
    pub(crate) fn add_marked(&mut self, old: &World, checkpoint: &World, policies: &Policies) {
        let mut marked: BTreeMap<NodeId, Editors> = BTreeMap::new();
        for node in checkpoint.tree.nodes.nodes() {
            if let Some((record, (author, stamp))) =
                node.parent().zip(Marker::Overruled.read(&node))
            {
                marked.entry(record).or_default().insert(author, stamp);
            }
        }
        for (id, mut editors) in marked {
            let Some(record) = old.node(id).filter(|_| !self.entries.contains_key(&id)) else {
                continue;
            };
            let removal = Removal::of(&old.tree, &old.causality, record);
            let is_edit = |rank: &Rank| {
                editors
                    .get(&rank.dot().feed.author)
                    .is_some_and(|stamp| rank.stamp >= *stamp)
            };
            let ranks = removal
                .nodes()
                .flat_map(|node| node.events().map(|(_, rank)| *rank));
            let edits = Vec::from_iter(ranks.filter(is_edit));
            editors.retain(|author, _| edits.iter().any(|rank| rank.dot().feed.author == *author));
            if let Some(entry) =
                Rebuilder::new(&removal, policies, edits.into_iter().collect()).build(editors)
            {
                self.push(Arc::new(entry));
            }
        }
    }

    /// Keeps the open conflicts whose records are no longer in the tree of `base`.
    pub(crate) fn missing_from(&self, base: &World) -> Self {
        let mut table = Self::default();
        for entry in self.iter() {
            let is_open = !Marker::Settled
                .unmarked(&base.tree, &entry.home, &entry.editors)
                .is_empty();
            let is_in_tree = base.tree.nodes.find(&entry.home).is_some_and(|record| {
                let removal = Removal::of(&base.tree, &base.causality, record);
                let has_edit = |(author, stamp): (&_, &_)| {
                    let mut events = removal.nodes().flat_map(|node| node.events());
                    events
                        .any(|(_, rank)| rank.stamp == *stamp && rank.dot().feed.author == *author)
                };
                !record.origin.assertions().is_empty() && entry.editors.iter().all(has_edit)
            });
            if is_open && !is_in_tree {
                table.push(entry.clone());
            }
        }
        table
    }

    pub(crate) fn push(&mut self, entry: Arc<Overruled>) {
        self.bytes +=
            dhlrs_codec::encoded_bytes(&*entry, TABLE_BYTES_MAX).unwrap_or(TABLE_BYTES_MAX);
        self.entries.entry(entry.home.id()).or_default().push(entry);
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<Overruled>> {
        self.entries.values().flatten()
    }

    /// Whether an entry has all these edits of a record.
    pub(super) fn has(&self, id: &NodeId, editors: &Editors) -> bool {
        let mut entries = self.entries.get(id).into_iter().flatten();
        entries.any(|entry| {
            editors
                .iter()
                .all(|(author, stamp)| entry.editors.get(author) >= Some(stamp))
        })
    }

    pub(crate) const fn is_full(&self) -> bool {
        self.bytes >= TABLE_BYTES_MAX
    }
}
