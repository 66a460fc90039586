//! The state that is derived from the current tree, and its update after a delivery.

use std::sync::{Arc, OnceLock};

use dhlrs_bag::NodeId;
use dhlrs_feed::IdMap;
use dhlrs_policy::Policies;

use crate::fault::Fault;
use crate::tree::state_hash::{StateHash, Sum};
use crate::tree::world::World;
use crate::view::conflict_index::ConflictIndex;
use crate::view::merged_values::{Merged, MergedValues};
use crate::view::previous_head::Before;
use crate::view::{NodeView, ViewChanges};

/// The values, indexes and hashes that follow from the current state (the head).
#[derive(Clone, Debug, Default)]
pub(crate) struct DerivedState {
    pub(crate) merged: MergedValues,
    pub(crate) sum: Sum,
    pub(crate) conflicts: ConflictIndex,
    /// The state before the head was reset, kept during the rebuild to compute the differences. `None`: the head was
    /// not reset.
    pub(crate) before: Option<Box<Before>>,
    /// The visible state of bag nodes, by id. Empty until the first call of `node`.
    views: OnceLock<IdMap<Arc<NodeView>>>,
}

impl DerivedState {
    /// Updates the view and returns its changes, without the list of the ops.
    pub(crate) fn settle(&mut self, head: &mut World) -> ViewChanges {
        head.tree.settle(&head.causality);
        let mut written = std::mem::take(&mut head.tree.written);
        self.sum.outdate(head.tree.changed.iter().copied());
        self.sum.outdate(written.iter().copied());
        self.sum.outdate(head.tree.new_fields());
        let has_new_fields = head.tree.has_new_fields();
        if has_new_fields {
            self.views.take();
        }
        if self.before.is_some() {
            // After a rebuild, every bag node that is not visible in the compacted snapshot counts as new. Readers may
            // already have seen such a node, so treat its content as changed too.
            written.extend(&head.tree.changed);
        }
        let known = head.tree.nodes.len();
        self.conflicts
            .outdate(head.tree.changed.iter().copied(), known);
        let mut causes =
            (self.merged).concerned(&head.tree, head.tree.changed.iter().chain(&written));
        let mut nodes = head.tree.look(&head.causality);
        if self.before.is_some() {
            causes = self.merged.all(&head.tree);
        }
        written.extend(causes.iter().map(|(holder, _)| *holder));
        let mut holders = self.merged.update(head, causes);
        holders.retain(|id| self.merged.get(*id).is_some_and(Merged::is_in_conflict));
        if let Some(before) = self.before.take() {
            // A call of `node` between `take_back` and `reduce` may have cached views of a partly rebuilt tree.
            self.views.take();
            self.sum.outdate_all();
            self.conflicts = ConflictIndex::default();
            nodes = head.tree.differences(&before.tree);
            // An event that is now invalid may have been valid before the rebuild. In that case, any bag node may have
            // changed.
            match before.written.filter(|_| head.void.is_empty()) {
                Some(earlier) => written.extend(earlier),
                None => written.extend(head.tree.nodes.ids()),
            }
        }
        if let Some(views) = self.views.get_mut() {
            for (id, (_, now)) in &nodes {
                match now {
                    Some(now) => _ = views.insert(*id, now.clone()),
                    None => _ = views.remove(id),
                }
            }
        }
        written.sort_unstable();
        written.dedup();
        let viewed = nodes.iter().map(|(id, _)| id);
        self.conflicts
            .outdate(viewed.chain(&written).copied(), known);
        // Both lists are sorted by id.
        let mut changed = nodes.iter().map(|(id, _)| *id).peekable();
        let stays = |id: &NodeId| {
            while changed.next_if(|other| *other < *id).is_some() {}
            *id == NodeId::ROOT || changed.peek() != Some(id) && head.tree.shows(*id)
        };
        written.retain(stays);
        ViewChanges {
            nodes,
            has_new_fields,
            written,
            merged_conflicts: holders,
            ..ViewChanges::default()
        }
    }

    pub(crate) fn node(&self, head: &World, id: NodeId) -> Option<&NodeView> {
        let views = self.views.get_or_init(|| {
            let all = head.tree.nodes.ids();
            all.filter_map(|id| Some((id, head.tree.view(id)?)))
                .collect()
        });
        views.get(&id).map(|view| &**view)
    }

    pub(crate) fn set_policies(&mut self, head: &World, policies: Policies) {
        self.conflicts = ConflictIndex::default();
        self.merged = MergedValues::default();
        self.merged.policies = policies;
        self.merged.update(head, self.merged.all(&head.tree));
    }

    pub(crate) fn state_hash(&mut self, head: &mut World) -> StateHash {
        self.sum.update(&mut head.tree, &head.causality);
        match head.tree.planted.has(Fault::ConstantHash) {
            true => Sum::default().finish(&head.frontier()),
            false => self.sum.finish(&head.frontier()),
        }
    }
}
