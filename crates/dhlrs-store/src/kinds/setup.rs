//! The settings that the process passes to each kind of store, and the edits that a kind makes by itself.

use std::collections::BTreeMap;

use dhlrs_bag::{GuardedEdit, SubscriberId};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_rules::FunctionOptions;

use crate::durable::rules::RuleOptions;
use crate::kinds::mirror::Mirroring;
use crate::kinds::ruled::Ruling;
use crate::kinds::ruled::workers::Workers;
use crate::port::strong::Role;

/// The configuration that the process supplies. It does not depend on the log.
#[derive(Debug, Default)]
pub(crate) struct Setup {
    /// The configuration of the rules that produce the store's nodes. `None`: the process configures no rules.
    pub(crate) ruling: Option<Ruling>,
    /// The reactions per minute to which each rule is slowed. `None`: the default, unless the store has a brake.
    pub(crate) pace: Option<std::num::NonZeroU64>,
    /// The functions of the process, keyed by name. `None`: they are unknown.
    pub(crate) functions: Option<BTreeMap<String, FunctionOptions>>,
    /// The connected workers, keyed by their function.
    pub(crate) workers: BTreeMap<String, Workers>,
    /// The role of the process in each of its strong stores.
    pub(crate) roles: BTreeMap<StoreName, Role>,
    /// The mirror configuration. `None`: the process configures no source.
    pub(crate) mirroring: Option<Mirroring>,
}

impl Setup {
    pub(crate) fn rule_options(&self, node: &NodeName) -> Option<RuleOptions> {
        Some(self.ruling.as_ref()?.options(node))
    }
}

/// Edits that the store writes by itself.
#[derive(Debug, Default)]
pub(crate) struct Concluded {
    pub(crate) edits: Vec<GuardedEdit>,
    pub(crate) reason: Option<String>,
    pub(crate) cause: Vec<SubscriberId>,
    /// Whether facts have changed, so that the progress of rules is logged even without edits.
    pub(crate) has_read: bool,
    /// Lines for the log.
    pub(crate) warnings: Vec<String>,
    /// The lines of `log` actions.
    pub(crate) logs: Vec<String>,
}

impl Concluded {
    pub(crate) fn of(edits: Vec<GuardedEdit>, reason: String) -> Self {
        Self {
            edits,
            reason: Some(reason),
            ..Self::default()
        }
    }
}
