//! The order keys of a bag node, grouped by parent bag. Nearly every bag node has a single key, in its original parent
//! bag.

use std::collections::BTreeMap;

use dhlrs_bag::NodeId;
use dhlrs_feed::OrderKey;
use serde::{Deserialize, Serialize};

use crate::log::rank::Rank;
use crate::small_list::Few;
use crate::tree::node::Node;
use crate::tree::origin::Origin;

/// One order key, and the event that assigned it.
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
            true => self.origin.orders(),
            false => self.rare().orders.get(&bag).map_or(&[], |orders| orders),
        }
    }

    /// Returns the node's order keys in its current parent bag.
    pub(crate) fn present_orders(&self) -> &[Given] {
        match &self.rare().edge {
            Some(edge) => self.orders_in(edge.parent),
            None => self.origin.orders(),
        }
    }

    /// Adds an order key, replacing the keys in that bag that the event's author had seen.
    pub(crate) fn give_order(
        &mut self,
        bag: NodeId,
        rank: Rank,
        key: OrderKey,
        has_seen: impl Fn(&Rank) -> bool,
    ) {
        let given = Given { rank, key };
        match self.home_parent() == Some(bag) {
            true => self
                .origin
                .edit(|_, orders| replace_seen(orders, given, has_seen)),
            false => replace_seen(
                self.rare_mut().orders.entry(bag).or_default(),
                given,
                has_seen,
            ),
        }
    }

    /// Adds a Create or a Move, replacing the Creates and Moves that its author had seen. `home_key` is the order key
    /// that the event assigns in the original parent bag.
    pub(crate) fn add_assertion(
        &mut self,
        rank: Rank,
        home_key: Option<OrderKey>,
        has_seen: impl Fn(&Rank) -> bool,
    ) {
        match (&mut self.origin, home_key) {
            (origin @ Origin::Empty, Some(key)) => *origin = Origin::Created(Given { rank, key }),
            (origin, home_key) => origin.edit(|assertions, orders| {
                assertions.retain(|other| !has_seen(other));
                assertions.push(rank);
                if let Some(key) = home_key {
                    replace_seen(orders, Given { rank, key }, has_seen);
                }
            }),
        }
    }

    /// Keeps the Creates, Moves and order keys for which `holds` is true.
    pub(crate) fn retain_places(&mut self, holds: impl Fn(&Rank) -> bool) {
        self.origin.edit(|assertions, orders| {
            assertions.retain(&holds);
            orders.retain(|given| holds(&given.rank));
        });
        if !self.rare().orders.is_empty() {
            self.rare_mut().orders.retain(|_, orders| {
                orders.retain(|given| holds(&given.rank));
                !orders.is_empty()
            });
        }
    }

    /// Returns the events that assigned order keys in bags other than the node's original parent bag.
    pub(crate) fn orders_elsewhere(&self) -> impl Iterator<Item = &Rank> {
        let all = self.rare().orders.values().flat_map(|orders| orders.iter());
        all.map(|given| &given.rank)
    }

    /// The order keys in each bag that has any.
    pub(crate) fn orders_by_bag(&self) -> BTreeMap<NodeId, &[Given]> {
        let home = self
            .home_parent()
            .filter(|_| !self.origin.orders().is_empty());
        let mut all = BTreeMap::new();
        all.extend(home.map(|home| (home, self.origin.orders())));
        all.extend(self.rare().orders.iter().map(|(bag, keys)| (*bag, &**keys)));
        all
    }
}

fn replace_seen(orders: &mut Orders, given: Given, has_seen: impl Fn(&Rank) -> bool) {
    orders.retain(|other| !has_seen(&other.rank));
    orders.push(given);
}
