//! The merged values of the bag nodes that have shares. Each is computed once after a change of its shares.

use std::collections::BTreeSet;

use dhlrs_bag::NodeId;
use dhlrs_feed::{Cell, HomePath, IdMap, TreeOp};
use dhlrs_policy::{MergedValue, Policies, PolicyName, ShareLabel, lowers_share};

use crate::Reducer;
use crate::tree::Tree;
use crate::tree::shares::{possible_holder, share_label};
use crate::tree::world::World;

#[derive(Clone, Debug, Default)]
pub(crate) struct MergedValues {
    pub(crate) policies: Policies,
    by_holder: IdMap<Merged>,
    /// The policies whose functions were missed, at most [`LACKING_MAX`].
    lacking: BTreeSet<PolicyName>,
}

/// The most missing functions that a reducer remembers.
const LACKING_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Merged {
    pub(crate) shown: MergedValue,
    /// Whether other children of the holder hide the value.
    pub(crate) is_hidden: bool,
}

impl Merged {
    /// Whether a person should look at it.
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

    /// The holders whose values may change with these bag nodes.
    pub(crate) fn concerned<'a>(
        &self,
        tree: &Tree,
        ids: impl Iterator<Item = &'a NodeId>,
    ) -> Vec<NodeId> {
        let mut holders = Vec::new();
        for id in ids.take_while(|_| tree.may_have_shares) {
            let Some(node) = tree.nodes.get(id) else {
                continue;
            };
            holders.extend(possible_holder(&node.home).map(|bag| bag.id()));
            holders.extend(node.shares().map(|_| *id));
        }
        holders
    }

    /// The holders in a tree that has replaced the former one, and those of the former tree.
    pub(crate) fn all(&self, tree: &Tree) -> Vec<NodeId> {
        let mut holders = tree.holders();
        holders.extend(self.by_holder.keys());
        holders
    }

    /// Merges the shares of these bag nodes again. Keeps those whose result has changed, sorted.
    pub(crate) fn update(&mut self, world: &World, holders: &mut Vec<NodeId>) {
        holders.sort_unstable();
        holders.dedup();
        holders.retain(|id| {
            let holder = world.tree.nodes.get(id).filter(|_| *id != NodeId::ROOT);
            let now = holder
                .filter(|node| node.shares().is_some())
                .and_then(|node| {
                    let shares = world.tree.live_shares(&world.causality, node);
                    Some(Merged {
                        shown: shares.show(&self.policies)?,
                        is_hidden: node.has_children(),
                    })
                });
            let Some(now) = now else {
                return self.by_holder.remove(id).is_some();
            };
            if self.lacking.len() < LACKING_MAX {
                self.lacking.extend(now.shown.lacks.clone());
            }
            self.by_holder.insert(*id, now.clone()) != Some(now)
        });
    }
}

impl Reducer {
    /// Merges all shares with these functions from now on. [`Reducer::show_shares`] then brings a bag up to date.
    pub fn set_policies(&mut self, policies: Policies) {
        self.merged = MergedValues {
            policies,
            ..MergedValues::default()
        };
        self.merged
            .update(&self.head, &mut self.head.tree.holders());
    }

    /// The functions with which shares are merged.
    #[must_use]
    pub const fn policies(&self) -> &Policies {
        &self.merged.policies
    }

    /// The policies whose functions were needed for a value and are missing, at most 64.
    #[must_use]
    pub const fn lacking_policies(&self) -> &BTreeSet<PolicyName> {
        &self.merged.lacking
    }

    /// Whether a bag node has a value that is merged from shares.
    #[must_use]
    pub fn has_shares(&self) -> bool {
        !self.merged.by_holder.is_empty()
    }

    /// The label of a share, and the bag node whose value it is a part of. `None`: this is no share.
    #[doc(hidden)]
    #[must_use]
    pub fn as_share(node: &HomePath) -> Option<(ShareLabel, &HomePath)> {
        share_label(node).zip(possible_holder(node))
    }

    /// Whether an op of a draft would replace a live share of a counter that has at least as many adds.
    #[doc(hidden)]
    #[must_use]
    pub fn lowers_share(&self, op: &TreeOp) -> bool {
        let TreeOp::Write {
            node,
            cell: Cell::Scalar,
            value,
        } = op
        else {
            return false;
        };
        share_label(node).is_some_and(|label| {
            let live = self.siblings(node.id(), &Cell::Scalar);
            live.iter()
                .any(|(_, live)| lowers_share(&label, live, value))
        })
    }
}
