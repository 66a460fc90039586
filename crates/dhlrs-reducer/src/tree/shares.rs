//! Shares: hidden children that each store one part of the parent's merged value.
//!
//! A living bag node is a share if it is at its creation path under a label `NAME~ID`, and has no living children. Its
//! parent is called the *holder*. Events, the reducer and the state hash treat shares like all other bag nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::{Name, NodeId, Value};
use dhlrs_feed::{Cell, FeedId, HomePath, HomeStep};
use dhlrs_policy::{ShareLabel, Shares, Sibling, lowers_share};

use crate::Attempt;
use crate::log::causality::Causality;
use crate::log::rank::Rank;
use crate::tree::node::Node;
use crate::tree::{Covering, Tree};
use crate::view::displaced_labels::looks_displaced;

/// Returns the parent of a creation path whose label looks like a share label. The check is fast, but may also match
/// nodes that are not shares.
pub(crate) fn possible_holder(home: &HomePath) -> Option<&HomePath> {
    match home.home()? {
        (bag, HomeStep::Labelled { label, .. }) if looks_displaced(label) => Some(bag),
        _ => None,
    }
}

pub(crate) fn share_label(home: &HomePath) -> Option<ShareLabel> {
    match home.home()? {
        (_, HomeStep::Labelled { label, .. }) => ShareLabel::parse(label),
        (_, HomeStep::Anonymous(_)) => None,
    }
}

pub(crate) fn sibling(rank: &Rank, value: &Value) -> Sibling {
    Sibling::new(value.clone(), rank.stamp, rank.dot().feed.author)
}

impl Node {
    /// Returns the bag node's shares as of the last `look`, or `None` if there were no shares.
    pub(crate) fn shares(&self) -> Option<&BTreeMap<NodeId, ShareLabel>> {
        self.inside()?.shares.as_deref()
    }

    /// Whether the bag node has living children that are not shares, and does not hide them.
    pub(crate) fn has_children(&self) -> bool {
        self.living_children > 0
            && !self.is_shadowing()
            && self.living_children as usize > self.shares().map_or(0, BTreeMap::len)
    }
}

impl Tree {
    /// Updates the lists of shares for these bag nodes. If a parent's list changes, appends the parent to `ids`.
    pub(crate) fn list_shares(&mut self, ids: &mut Vec<NodeId>) {
        if !self.may_have_shares {
            return;
        }
        let mut holders = Vec::new();
        for id in ids.iter() {
            let Some(node) = self.nodes.get(id) else {
                continue;
            };
            let may_be = possible_holder(&node.home).is_some()
                && node.own_life
                && node.living_children == 0
                && node.keeps_slot();
            if may_be != node.is_share {
                let label = share_label(&node.home).filter(|_| may_be);
                holders.extend(self.list_share(*id, label));
            }
        }
        ids.append(&mut holders);
    }

    /// Adds a bag node to the share list of its original parent bag, or removes the node if `label` is `None`. Returns
    /// the bag if the list has changed.
    pub(crate) fn list_share(&mut self, id: NodeId, label: Option<ShareLabel>) -> Option<NodeId> {
        if self.nodes.get(&id)?.is_share == label.is_some() {
            return None;
        }
        let node = self.nodes.get_mut(&id)?;
        node.is_share = label.is_some();
        let holder = node.home_parent()?;
        let shares = &mut self.nodes.get_mut(&holder)?.inside_mut().shares;
        let listed = Arc::make_mut(shares.get_or_insert_default());
        match label {
            Some(label) => listed.insert(id, label),
            None => listed.remove(&id),
        };
        shares.take_if(|shares| shares.is_empty());
        Some(holder)
    }

    /// All bag nodes that have shares. Costs O(bag nodes), unless there never was a share.
    pub(crate) fn holders(&self) -> Vec<NodeId> {
        match self.may_have_shares {
            true => self.nodes.unusual_ids(|node| node.shares().is_some()),
            false => Vec::new(),
        }
    }

    /// Returns the winning write of each share of `holder`, and of the holder's plain value. Normally the last live
    /// write in the total order wins. For a counter's running total, the write with the most increments wins, because
    /// two replicas may have applied different drafts of the total.
    pub(crate) fn live_shares(&self, causality: &Causality, holder: &Node) -> Shares {
        let shares = holder.shares().into_iter().flatten();
        let shares = shares.filter_map(|(id, label)| Some((self.nodes.get(id)?, Some(label))));
        let writes = shares.chain([(holder, None)]).filter_map(|(node, label)| {
            Some((self.counting_write(causality, node, label)?, label))
        });
        let mut writes: Vec<_> = writes.collect();
        writes.sort_unstable_by_key(|((rank, _), _)| *rank);
        let mut shares = Shares::default();
        for ((rank, value), label) in writes {
            shares.push(label.cloned(), sibling(rank, value));
        }
        shares
    }

    /// Returns the winning write of a share, or of the plain value if no label is given.
    pub(crate) fn counting_write<'a>(
        &self,
        causality: &Causality,
        node: &'a Node,
        label: Option<&ShareLabel>,
    ) -> Option<&'a (Rank, Value)> {
        let covering = Covering::of(self, causality, node.home.id());
        let writes = node.cells.get(&Cell::Scalar).iter().rev();
        let live = writes.filter(|(rank, _)| !covering.kills_in(&Cell::Scalar, &rank.dot()));
        live.reduce(|best, other| {
            let has_more_adds = label.is_some_and(|label| {
                lowers_share(label, &other.1, &best.1) && !lowers_share(label, &best.1, &other.1)
            });
            if has_more_adds { other } else { best }
        })
    }

    /// Returns the counter's newest share among those last written by this feed.
    pub(crate) fn last_tally_of<'a>(
        &self,
        holder: &'a Node,
        feed: &FeedId,
    ) -> Option<&'a ShareLabel> {
        let tallies = holder.shares()?.iter();
        let tallies = tallies.filter(|(_, label)| label.policy().is_none() && !label.is_start());
        let closed = Cell::Attribute(Name::new(Attempt::CLOSED).ok()?);
        let written = tallies.filter_map(|(id, label)| {
            let cells = &self.nodes.get(id)?.cells;
            let (rank, _) = cells.get(&Cell::Scalar).last()?;
            cells.get(&closed).is_empty().then_some((*rank, label))
        });
        Some(
            written
                .filter(|(rank, _)| rank.dot().feed == *feed)
                .max()?
                .1,
        )
    }
}
