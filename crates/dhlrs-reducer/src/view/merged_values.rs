//! The merged values of the bag nodes that have shares. Each is computed once after a change of its shares.

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_bag::NodeId;
use dhlrs_feed::IdMap;
use dhlrs_policy::{MergedValue, Policies, PolicyName, RunningCount};

use crate::tree::Tree;
use crate::tree::node::Node;
use crate::tree::shares::possible_holder;
use crate::tree::world::World;

#[derive(Clone, Debug, Default)]
pub(crate) struct MergedValues {
    pub(crate) policies: Policies,
    pub(crate) by_holder: IdMap<Merged>,
    /// The counters with at least [`RUNNING_SHARES_MIN`] shares.
    running: IdMap<Arc<RunningCount>>,
    /// The policies whose functions were needed but missing, at most [`LACKING_MAX`].
    pub(crate) lacking: BTreeSet<PolicyName>,
}

/// The maximum number of missing functions that a reducer remembers.
const LACKING_MAX: usize = 64;

/// With fewer shares, a running count is not worth its memory.
const RUNNING_SHARES_MIN: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Merged {
    pub(crate) shown: MergedValue,
    /// Whether other children of the holder hide the value.
    pub(crate) is_hidden: bool,
}

impl Merged {
    /// Whether the merged value is in conflict and needs human review.
    pub(crate) const fn is_in_conflict(&self) -> bool {
        match self.is_hidden {
            true => !self.shown.value.is_null(),
            false => self.shown.conflict.is_some(),
        }
    }
}

impl MergedValues {
    pub(crate) fn get(&self, holder: NodeId) -> Option<&Merged> {
        self.by_holder.get(&holder)
    }

    pub(crate) fn in_conflict(&self) -> impl Iterator<Item = NodeId> {
        let all = self.by_holder.iter();
        all.filter_map(|(id, merged)| merged.is_in_conflict().then_some(*id))
    }

    pub(crate) fn running(&self, holder: NodeId) -> Option<&RunningCount> {
        self.running.get(&holder).map(Arc::as_ref)
    }

    /// Returns the bag nodes whose merged values may be affected by the given changed nodes. Each result is paired with
    /// the changed node.
    pub(crate) fn concerned<'a>(
        &self,
        tree: &Tree,
        ids: impl Iterator<Item = &'a NodeId>,
    ) -> Vec<(NodeId, NodeId)> {
        let mut holders = Vec::new();
        for id in ids.take_while(|_| tree.may_have_shares) {
            let Some(node) = tree.nodes.get(id) else {
                continue;
            };
            holders.extend(possible_holder(&node.home).map(|bag| (bag.id(), *id)));
            holders.extend(node.shares().map(|_| (*id, *id)));
        }
        holders
    }

    /// Returns every bag node that has a merged value in the old or the new tree. Used after the tree was replaced.
    /// Each node is paired with itself as the changed node.
    pub(crate) fn all(&self, tree: &Tree) -> Vec<(NodeId, NodeId)> {
        let holders = tree.holders();
        let ids = holders.iter().chain(self.by_holder.keys());
        ids.map(|id| (*id, *id)).collect()
    }

    /// Recomputes the merged values of these bag nodes. Returns the nodes whose merged value has changed, sorted.
    pub(crate) fn update(
        &mut self,
        world: &World,
        mut causes: Vec<(NodeId, NodeId)>,
    ) -> Vec<NodeId> {
        causes.sort_unstable();
        causes.dedup();
        let mut changed = Vec::new();
        for causes in causes.chunk_by(|one, next| one.0 == next.0) {
            let id = causes[0].0;
            let running = self.running.remove(&id);
            let holder = world.node(id);
            let holder = holder.filter(|node| id != NodeId::ROOT && node.shares().is_some());
            let now = holder.and_then(|holder| {
                let counted =
                    running.and_then(|running| self.count_on(world, holder, running, causes));
                Some(Merged {
                    shown: counted.or_else(|| self.merge(world, holder))?,
                    is_hidden: holder.has_children(),
                })
            });
            let before = match now.clone() {
                Some(now) => self.by_holder.insert(id, now),
                None => self.by_holder.remove(&id),
            };
            changed.extend((before != now).then_some(id));
        }
        changed
    }

    /// Incrementally updates a counter after adds to known shares. Returns `None` if anything other than such adds has
    /// happened.
    fn count_on(
        &mut self,
        World {
            tree, causality, ..
        }: &World,
        holder: &Node,
        mut running: Arc<RunningCount>,
        causes: &[(NodeId, NodeId)],
    ) -> Option<MergedValue> {
        let mut shown = self.by_holder.get(&holder.home.id())?.shown.clone();
        let shares = holder
            .shares()
            .filter(|shares| shares.len() == running.shares())?;
        for (_, share) in causes {
            let label = shares.get(share)?;
            let (_, tally) = tree.counting_write(causality, tree.nodes.get(share)?, Some(label))?;
            shown.value = Arc::make_mut(&mut running).advance(label, tally)?.clone();
        }
        debug_assert_eq!(
            Some(&shown),
            tree.live_shares(causality, holder)
                .show(&self.policies)
                .as_ref()
        );
        self.running.insert(holder.home.id(), running);
        Some(shown)
    }

    fn merge(&mut self, world: &World, holder: &Node) -> Option<MergedValue> {
        let shares = world.tree.live_shares(&world.causality, holder);
        let shown = shares.show(&self.policies)?;
        if self.lacking.len() < LACKING_MAX {
            self.lacking.extend(shown.lacks.clone());
        }
        if holder.shares()?.len() >= RUNNING_SHARES_MIN
            && let Some(running) = shares.running_count()
        {
            self.running.insert(holder.home.id(), Arc::new(running));
        }
        Some(shown)
    }
}
