//! The same three conclusions, kept up to date by code that knows them.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::shop::{Customer, LIMIT, Order, Shop, Update};

/// Keyed by names, as the rules have them.
pub(crate) struct ByHand {
    orders: HashMap<String, (String, Order)>,
    customers: HashMap<String, Known>,
    large: BTreeSet<String>,
    idle: BTreeSet<String>,
    over: BTreeMap<String, i64>,
}

struct Known {
    customer: Customer,
    orders: BTreeSet<String>,
    open: usize,
    total: i64,
}

impl ByHand {
    pub(crate) fn new(shop: &Shop) -> Self {
        let mut own = Self {
            orders: HashMap::new(),
            customers: HashMap::new(),
            large: BTreeSet::new(),
            idle: BTreeSet::new(),
            over: BTreeMap::new(),
        };
        for (at, customer) in shop.customers.iter().enumerate() {
            own.update(&Update::Customer(at, *customer));
        }
        for (at, order) in shop.orders.iter().enumerate() {
            own.update(&Update::Order(at, *order));
        }
        own
    }

    pub(crate) fn conclusions(&self) -> u64 {
        (self.large.len() + self.idle.len() + self.over.len()) as u64
    }

    pub(crate) fn update(&mut self, update: &Update) {
        match update {
            Update::Customer(at, customer) => {
                let name = format!("c{at}");
                let known = self.customers.entry(name.clone()).or_insert_with(|| Known {
                    customer: *customer,
                    orders: BTreeSet::new(),
                    open: 0,
                    total: 0,
                });
                known.customer = *customer;
                let orders: Vec<String> = known.orders.iter().cloned().collect();
                orders.iter().for_each(|order| self.judge_order(order));
                self.judge_customer(&name);
            }
            Update::Order(at, order) => {
                let (name, customer) = (format!("o{at}"), format!("c{}", order.customer));
                let before = self.orders.insert(name.clone(), (customer.clone(), *order));
                let mut touched = BTreeSet::from([customer.clone()]);
                if let Some((customer, order)) = before {
                    if let Some(known) = self.customers.get_mut(&customer) {
                        known.orders.remove(&name);
                        known.open -= usize::from(order.open);
                        known.total -= if order.open { order.amount } else { 0 };
                    }
                    touched.insert(customer);
                }
                if let Some(known) = self.customers.get_mut(&customer) {
                    known.orders.insert(name.clone());
                    known.open += usize::from(order.open);
                    known.total += if order.open { order.amount } else { 0 };
                }
                touched
                    .iter()
                    .for_each(|customer| self.judge_customer(customer));
                self.judge_order(&name);
            }
        }
    }

    fn judge_order(&mut self, name: &str) {
        let Some((customer, order)) = self.orders.get(name) else {
            return;
        };
        let known = self.customers.get(customer);
        let is_good = known.is_some_and(|known| known.customer.gold && !known.customer.blocked);
        match order.open && order.amount >= 500 && is_good {
            true => self.large.insert(name.to_owned()),
            false => self.large.remove(name),
        };
    }

    fn judge_customer(&mut self, name: &str) {
        let Some(known) = self.customers.get(name) else {
            return;
        };
        match known.open {
            0 => self.idle.insert(name.to_owned()),
            _ => self.idle.remove(name),
        };
        match known.open > 0 && known.total > LIMIT {
            true => self.over.insert(name.to_owned(), known.total),
            false => self.over.remove(name),
        };
    }
}
