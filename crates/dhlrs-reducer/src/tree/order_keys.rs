//! The order keys that a bag node was given, by bag: nearly always one, in its home bag.

use std::collections::BTreeMap;

use dhlrs_bag::NodeId;
use dhlrs_feed::OrderKey;
use serde::{Deserialize, Serialize};

use crate::log::rank::Rank;
use crate::small_list::Few;
use crate::tree::node::Node;

/// One order key, and the event that gave it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Given {
    pub(crate) rank: Rank,
    pub(crate) key: OrderKey,
}

/// The order keys in one bag, in the order of their arrival.
pub(crate) type Orders = Few<Given>;

impl Node {
    /// The order keys in one bag.
    pub(crate) fn orders_in(&self, bag: NodeId) -> &[Given] {
        match self.home_parent() == Some(bag) {
            true => &self.home_orders,
            false => self.rare().orders.get(&bag).map_or(&[], |orders| orders),
        }
    }

    /// The order keys in the bag that it stands in.
    pub(crate) fn present_orders(&self) -> &[Given] {
        match &self.rare().edge {
            Some(edge) => self.orders_in(edge.parent),
            None => &self.home_orders,
        }
    }

    /// Adds an order key, in place of those in the same bag that its author had seen.
    pub(crate) fn give_order(
        &mut self,
        bag: NodeId,
        rank: Rank,
        key: OrderKey,
        has_seen: impl Fn(&Rank) -> bool,
    ) {
        let orders = match self.home_parent() == Some(bag) {
            true => &mut self.home_orders,
            false => self.rare_mut().orders.entry(bag).or_default(),
        };
        orders.retain(|given| !has_seen(&given.rank));
        orders.push(Given { rank, key });
    }

    pub(crate) fn retain_orders(&mut self, holds: impl Fn(&Rank) -> bool) {
        self.home_orders.retain(|given| holds(&given.rank));
        if !self.rare().orders.is_empty() {
            self.rare_mut().orders.retain(|_, orders| {
                orders.retain(|given| holds(&given.rank));
                !orders.is_empty()
            });
        }
    }

    /// The events that gave order keys in other bags than its home.
    pub(crate) fn orders_elsewhere(&self) -> impl Iterator<Item = &Rank> {
        let all = self.rare().orders.values().flat_map(|orders| orders.iter());
        all.map(|given| &given.rank)
    }

    /// The order keys in each bag that has any.
    pub(crate) fn orders_by_bag(&self) -> BTreeMap<NodeId, &Orders> {
        let home = self.home_parent().filter(|_| !self.home_orders.is_empty());
        let mut all = BTreeMap::new();
        all.extend(home.map(|home| (home, &self.home_orders)));
        all.extend(self.rare().orders.iter().map(|(bag, keys)| (*bag, keys)));
        all
    }
}
