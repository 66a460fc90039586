//! The settings that the process passes to its rule stores.

use std::collections::BTreeMap;

use dhlrs_path::{NodeName, StoreName};
use dhlrs_rules::FunctionOptions;
use dhlrs_store_core::durable::rules::RuleOptions;
use dhlrs_store_core::port::strong::Role;

use crate::rule_store::RuleConfig;
use crate::workers::Workers;

/// The configuration that the process supplies. It does not depend on the log.
#[derive(Debug, Default)]
pub struct RuleSetup {
    /// The configuration of the rules that produce the store's nodes. `None`: the process configures no rules.
    pub rule_config: Option<RuleConfig>,
    /// The reactions per minute to which each rule is slowed. `None`: the default, unless the store has a brake.
    pub pace: Option<std::num::NonZeroU64>,
    /// The functions of the process, keyed by name. `None`: they are unknown.
    pub functions: Option<BTreeMap<String, FunctionOptions>>,
    /// The connected workers, keyed by their function.
    pub workers: BTreeMap<String, Workers>,
    /// The role of the process in each of its strong stores.
    pub roles: BTreeMap<StoreName, Role>,
}

impl RuleSetup {
    pub fn rule_options(&self, node: &NodeName) -> Option<RuleOptions> {
        Some(self.rule_config.as_ref()?.options(node))
    }
}
