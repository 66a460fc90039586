//! Shares in the tree: children that hold a part of the value of their bag node, and never show.
//!
//! A living bag node is a share if it stands at home under a label `NAME~ID`, and has no living children. Its bag is its
//! *holder*. Events, reduction and the state hash treat shares like all other bag nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::{NodeId, Value};
use dhlrs_feed::{Cell, FeedId, HomePath, HomeStep};
use dhlrs_policy::{ShareLabel, Shares, Sibling, lowers_share};

use crate::log::causality::Causality;
use crate::log::rank::Rank;
use crate::tree::node::Node;
use crate::tree::{Covering, Tree};
use crate::view::displaced_labels::looks_displaced;

/// The bag of a home path whose label has the form of a share's. This is quick, and also holds for some that are no shares.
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
    /// Its shares at the last `look`. `None`: it had none.
    pub(crate) fn shares(&self) -> Option<&BTreeMap<NodeId, ShareLabel>> {
        self.inside()?.shares.as_deref()
    }

    /// Whether it has living children that are no shares.
    pub(crate) fn has_children(&self) -> bool {
        self.living_children > 0
            && self.living_children as usize > self.shares().map_or(0, BTreeMap::len)
    }
}

impl Tree {
    /// Updates the lists of shares for these bag nodes, and adds the holders whose lists have changed.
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

    /// Adds a bag node to the shares of its home bag, or without a label removes it. Returns the bag if its list has
    /// changed.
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
            true => self.nodes.ids_where(|node| node.shares().is_some()),
            false => Vec::new(),
        }
    }

    /// The greatest live write of each share of a bag node, and of its plain value. Of a tally, the write with the most adds
    /// counts: two replicas may have applied different drafts of it.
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

    /// The write that counts for a share, or without a label for the plain value.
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

    /// The newest share of a counter whose last write is one of this feed.
    pub(crate) fn last_tally_of<'a>(
        &self,
        holder: &'a Node,
        feed: &FeedId,
    ) -> Option<&'a ShareLabel> {
        let tallies = holder
            .shares()?
            .iter()
            .filter(|(_, label)| label.policy().is_none() && !label.is_start());
        let written = tallies.filter_map(|(id, label)| {
            Some((
                self.nodes.get(id)?.cells.get(&Cell::Scalar).last()?.0,
                label,
            ))
        });
        Some(
            written
                .filter(|(rank, _)| rank.dot().feed == *feed)
                .max()?
                .1,
        )
    }
}
