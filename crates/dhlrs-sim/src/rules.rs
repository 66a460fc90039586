//! Stores whose nodes rules make, and the functions that these rules call.

use dhlrs_engine::port::Input;
use dhlrs_path::StoreName;
use dhlrs_rules::{Fields, Outcome};
use dhlrs_store::{ErrandId, Mirroring, Ruling};

use crate::cluster::Cluster;
use crate::node::NodeIndex;

/// How many of 100 calls fail.
const FAILS_PERCENT: u64 = 10;
/// The longest that a function takes, in milliseconds.
const ANSWERS_MS_MAX: u64 = 30;

/// A function that a rule has called.
#[derive(Clone, Debug)]
pub struct RuleCall {
    /// The node whose rule it was.
    pub node: NodeIndex,
    /// The function.
    pub function: String,
    /// Tells the call from all others; a repetition has the same.
    pub key: String,
    /// What the function was told beside the key.
    pub arguments: Fields,
}

impl Cluster {
    /// Adds a store whose nodes rules make, now and at each restart. Some calls of its rules fail, and a crash takes the
    /// answers that are on their way.
    pub fn add_rules(
        &mut self,
        node: NodeIndex,
        store: &str,
        ruling: Ruling,
        setup: impl Fn(&mut dhlrs_store::Config) + 'static,
    ) {
        if let Some(own) = self.nodes.get_mut(node.0)
            && let Ok(name) = store.parse()
        {
            own.rulings.insert(name, ruling);
        }
        self.add_store(node, store, setup);
    }

    /// Adds a mirror, now and at each restart.
    pub fn add_mirror(
        &mut self,
        node: NodeIndex,
        store: &str,
        mirroring: Mirroring,
        setup: impl Fn(&mut dhlrs_store::Config) + 'static,
    ) {
        if let Some(own) = self.nodes.get_mut(node.0)
            && let Ok(name) = store.parse()
        {
            own.mirrorings.insert(name, mirroring);
        }
        self.add_store(node, store, setup);
    }

    /// The calls that rules have made, in order.
    #[must_use]
    pub fn rule_calls(&self) -> &[RuleCall] {
        &self.rule_calls
    }

    pub(crate) fn call_function(&mut self, store: StoreName, errand: ErrandId, call: RuleCall) {
        self.note(call.node.0, "function", call.key.as_bytes());
        let outcome = match self.dice.chance(FAILS_PERCENT) {
            true => Outcome::NoAnswer {
                why: "out of order".into(),
            },
            false => Outcome::Answered {
                answer: "done".into(),
            },
        };
        let at_ms = self.now_ms + self.dice.roll(ANSWERS_MS_MAX);
        let called = Input::Called {
            store,
            errand,
            outcome,
        };
        self.input_at(at_ms, call.node, called);
        self.rule_calls.push(call);
    }
}
