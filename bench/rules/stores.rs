//! The shop as a store, and another one that follows the rules: without a log, so that no disk is measured.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Edit, GuardedEdit, MsgId};
use dhlrs_clock::{Stamp, Time};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_resolver::{Limits, Registry, Resolvers};
use dhlrs_store::{Caller, Config, Input, Output, RequestId, RuleConfig, Store, Turn};
use dhlrs_wire::{Intent, Reply, Request};

use crate::Wrong;
use crate::shop::{RULES, Shop, Update};

/// Edits that are written at once at the beginning.
const BATCH: usize = 4_000;

pub(crate) struct Stores {
    node: NodeName,
    shop: Store,
    desk: Store,
    requests: u64,
}

impl Stores {
    pub(crate) fn new(shop: &Shop) -> Result<Self, Wrong> {
        let node: NodeName = "shop/main".parse()?;
        let config = |name: &str| -> Result<Config, Wrong> {
            Ok(Config::new(node.clone(), name.parse()?, [7; 32]))
        };
        let resolvers = || Resolvers::new(Registry::new(), Limits::default());
        let rule_config = RuleConfig {
            text: Some(RULES.to_owned()),
            ..RuleConfig::default()
        };
        let mut own = Self {
            shop: Store::new(config("shop")?, resolvers())?,
            desk: Store::rule_store(config("desk")?, resolvers(), rule_config)?,
            node,
            requests: 0,
        };
        let desk: StoreName = "desk".parse()?;
        let reads = BTreeMap::from([
            ("shop".parse()?, BTreeSet::new()),
            (desk, BTreeSet::from(["shop".parse()?])),
        ]);
        own.shop.show_to_rules();
        own.shop.know_stores(&reads);
        own.desk.know_stores(&reads);
        let customers = shop.customers.iter().enumerate();
        let customers = customers.map(|(at, customer)| Update::Customer(at, *customer));
        let orders = shop.orders.iter().enumerate();
        let orders = orders.map(|(at, order)| Update::Order(at, *order));
        let mut edits = Vec::new();
        for update in customers.chain(orders) {
            edits.extend(update.edits("")?);
            if edits.len() >= BATCH {
                own.write(std::mem::take(&mut edits))?;
            }
        }
        own.write(edits)?;
        let source = own.shop.source().ok_or("the shop is not open")?;
        own.desk.step(
            Time::default(),
            Input::Source(Box::new(source)),
            Turn::Ends,
            &mut Vec::new(),
        );
        Ok(own)
    }

    /// Writes to the shop, and lets the rules come to rest.
    pub(crate) fn write(&mut self, edits: Vec<GuardedEdit>) -> Result<(), Wrong> {
        self.requests += 1;
        let intent = Intent {
            msg_id: MsgId {
                session: [0; 16],
                counter: self.requests,
            },
            edits,
            atomic: true,
            incarnation: None,
            reason: None,
            stamp: Stamp::ZERO,
            cause: Vec::new(),
            emitted: Vec::new(),
            extras: Vec::new(),
        };
        let request = Input::Request {
            principal: None,
            id: RequestId(self.requests),
            caller: Caller::own(self.node.clone()),
            timeout_ms: 1_000,
            request: Request::Write(Box::new(intent)),
        };
        let mut outputs = Vec::new();
        self.shop
            .step(Time::default(), request, Turn::Ends, &mut outputs);
        let mut is_written = false;
        for output in outputs {
            match output {
                Output::Answer { result, .. } => is_written = matches!(result?, Reply::Written(_)),
                Output::Shown(source) => {
                    let input = Input::Source(source);
                    self.desk
                        .step(Time::default(), input, Turn::Ends, &mut Vec::new());
                }
                _ => {}
            }
        }
        match is_written {
            true => Ok(()),
            false => Err("the shop has not answered".into()),
        }
    }

    /// The bag nodes that the rules have made, but for their fields.
    pub(crate) fn conclusions(&self) -> u64 {
        let tree = self.desk.published();
        let types = ["Large", "Idle", "Over"].into_iter();
        let types = types.filter_map(|name| tree.root().child(name));
        types.map(|own| own.len()).sum()
    }
}

impl Update {
    /// The edits that the update makes to the shop: this field, or all fields if none is given.
    pub(crate) fn edits(&self, field: &str) -> Result<Vec<GuardedEdit>, Wrong> {
        let fields = self.fields().into_iter();
        let fields = fields.filter(|(path, _)| path.ends_with(field));
        let edits = fields.map(|(path, value)| {
            let edit = Edit::set(path.parse()?, value);
            Ok(GuardedEdit::from(edit))
        });
        edits.collect()
    }
}
