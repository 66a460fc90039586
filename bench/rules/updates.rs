//! The cost of an update in a shop that has run for a while.

use std::time::Instant;

use dhlrs_bag::Timestamp;
use dhlrs_rules::{Functions, Reasoner, Rules};

use crate::by_hand::ByHand;
use crate::shop::{RULES, Shop, Update};
use crate::stores::Stores;
use crate::{ORDERS, Wrong};

/// Updates in one round.
const UPDATES: usize = 50_000;
/// Rounds that count for nothing. They fill the stores' windows of 100,000 changes, after which each write also drops an old
/// change. Without them, only the large shop would pay for that.
const FILLING_ROUNDS: usize = 4;

/// The time of one update.
#[derive(Clone, Copy)]
pub(crate) struct Costs {
    /// Through both stores.
    pub(crate) stores_us: f64,
    /// In the rules alone.
    pub(crate) rules_us: f64,
    pub(crate) by_hand_us: f64,
}

/// The best costs for the usual data, and for ten times as much. The sizes take turns, so that whatever else the machine does
/// meets both.
pub(crate) fn costs(rounds: usize) -> Result<[Costs; 2], Wrong> {
    let mut shops = [Running::new(ORDERS)?, Running::new(10 * ORDERS)?];
    let mut best = [Costs {
        stores_us: f64::MAX,
        rules_us: f64::MAX,
        by_hand_us: f64::MAX,
    }; 2];
    for round in 0..FILLING_ROUNDS + rounds {
        for (best, shop) in best.iter_mut().zip(&mut shops) {
            let costs = shop.round()?;
            if round >= FILLING_ROUNDS {
                best.stores_us = best.stores_us.min(costs.stores_us);
                best.rules_us = best.rules_us.min(costs.rules_us);
                best.by_hand_us = best.by_hand_us.min(costs.by_hand_us);
            }
        }
    }
    Ok(best)
}

/// One shop, followed in three ways.
struct Running {
    shop: Shop,
    stores: Stores,
    reasoner: Reasoner,
    by_hand: ByHand,
    /// The last revision that the reasoner has seen.
    revision: u64,
}

impl Running {
    fn new(orders: usize) -> Result<Self, Wrong> {
        let shop = Shop::new(orders);
        let mut reasoner = Reasoner::new(Rules::parse(RULES)?, Functions::new())?;
        reasoner.step(Timestamp::from_ns(0), shop.all());
        Ok(Self {
            stores: Stores::new(&shop)?,
            by_hand: ByHand::new(&shop),
            reasoner,
            shop,
            revision: 1,
        })
    }

    fn round(&mut self) -> Result<Costs, Wrong> {
        let each_us = |begun: Instant| begun.elapsed().as_secs_f64() * 1e6 / UPDATES as f64;
        let updates: Vec<(Update, &str)> = (0..UPDATES).map(|_| self.shop.update()).collect();
        let edits = updates.iter().map(|(update, field)| update.edits(field));
        let edits: Vec<_> = edits.collect::<Result<_, _>>()?;
        let begun = Instant::now();
        for edits in edits {
            self.stores.write(edits)?;
        }
        let stores_us = each_us(begun);
        let begun = Instant::now();
        for (update, _) in &updates {
            self.revision += 1;
            let changes = update.changes(self.revision);
            self.reasoner.step(Timestamp::from_ns(0), changes);
        }
        let rules_us = each_us(begun);
        let begun = Instant::now();
        for (update, _) in &updates {
            self.by_hand.update(update);
        }
        let by_hand_us = each_us(begun);
        let (stores, hand) = (self.stores.conclusions(), self.by_hand.conclusions());
        if stores != hand || self.reasoner.conclusions().count() as u64 != hand {
            return Err(format!("{stores} conclusions, by hand {hand}").into());
        }
        Ok(Costs {
            stores_us,
            rules_us,
            by_hand_us,
        })
    }
}
