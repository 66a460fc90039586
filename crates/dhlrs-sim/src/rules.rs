//! Rule stores, and the functions that their rules call.

use dhlrs_engine::Input;
use dhlrs_expr::{Fields, Outcome};
use dhlrs_path::StoreName;
use dhlrs_store::{Mirroring, OutgoingId, RuleConfig};

use crate::cluster::Cluster;
use crate::node::NodeIndex;

/// The percentage of calls that fail.
const FAILS_PERCENT: u64 = 10;
/// The maximum duration of a function call, in milliseconds.
const ANSWERS_MS_MAX: u64 = 30;

/// A function call made by a rule.
#[derive(Clone, Debug)]
pub struct RuleCall {
    /// The node whose rule made the call.
    pub node: NodeIndex,
    /// The function.
    pub function: String,
    /// The unique key of the call. A retry has the same key.
    pub key: String,
    /// The arguments that the function received, excluding the key.
    pub arguments: Fields,
}

impl Cluster {
    /// Adds a rule store, now and at each restart. Some calls of its rules fail, and a crash loses the answers in
    /// flight.
    pub fn add_rules(
        &mut self,
        node: NodeIndex,
        store: &str,
        rule_config: RuleConfig,
        setup: impl Fn(&mut dhlrs_store::Config) + 'static,
    ) {
        if let Some(own) = self.nodes.get_mut(node.0)
            && let Ok(name) = store.parse()
        {
            own.rulings.insert(name, rule_config);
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

    pub(crate) fn call_function(&mut self, store: StoreName, outgoing: OutgoingId, call: RuleCall) {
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
            outgoing,
            outcome,
        };
        self.input_at(at_ms, call.node, called);
        self.rule_calls.push(call);
    }
}
