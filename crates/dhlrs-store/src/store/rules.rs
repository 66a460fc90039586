//! The calls that only concern a rule store.

use std::collections::BTreeMap;

use dhlrs_expr::FunctionOptions;
use dhlrs_path::StoreName;
use dhlrs_resolver::Resolvers;
use dhlrs_store_core::config::Config;
use dhlrs_store_core::error::StoreError;
use dhlrs_store_core::port::strong::Role;
use dhlrs_store_core::serving::readers::CatchUp;
use dhlrs_store_rules::{RuleConfig, RuleStore, Workers};
use dhlrs_wire::Extra;

use crate::kinds::{Kind, Setup};
use crate::store::Store;

impl Store {
    /// Creates a store whose nodes are produced by rules. [`Output::Reads`](crate::Output::Reads) lists the stores
    /// whose trees it needs.
    ///
    /// # Errors
    ///
    /// The errors of [`new`](Self::new).
    pub fn rule_store(
        config: Config,
        resolvers: Resolvers,
        rule_config: RuleConfig,
    ) -> Result<Self, StoreError> {
        let mut setup = Setup::default();
        setup.rules.rule_config = Some(rule_config);
        Self::with(config, resolvers, setup)
    }

    /// Whether the rules of this store have processed a source up to this revision, and no other rules read their results.
    #[must_use]
    pub fn has_processed(&self, source: &StoreName, revision: u64) -> bool {
        let processed = self.kind.rules().and_then(|rules| rules.processed(source));
        self.state.is_open()
            && processed == Some(revision)
            && !self.serving.readers.is_read(&self.state.config.name)
    }

    /// Logs how far the rules have read, before a source drops the means to replay those revisions.
    pub fn log_rules_progress(&mut self) {
        if self.state.is_open() {
            self.writer().with_kind(|kind, cx| {
                if let Kind::RuleStore(own) = kind {
                    own.log_last_step(&mut cx.rules());
                }
            });
        }
    }

    /// Records the role of the process in a strong store. Rules act on the role at the next input.
    pub fn note_role(&mut self, store: &StoreName, role: Role) {
        self.setup.rules.roles.insert(store.clone(), role);
    }

    /// Returns the precondition for a write of this store's rules, if they react as the leader of a strong store.
    #[must_use]
    pub fn rules_fence(&self) -> Option<Extra> {
        self.kind.rules()?.fence()
    }

    /// Tells the rules of this store the [`catch_up`](Self::catch_up) of a source. Call it before each [`Source`](crate::Source).
    pub fn note_catch_up(&mut self, source: &StoreName, catch_up: CatchUp) {
        if let Kind::RuleStore(own) = &mut self.kind {
            own.note_catch_up(source, catch_up);
        }
    }

    /// Slows each rule to this many reactions a minute, instead of halting it. Call it before the first input.
    pub const fn set_pace(&mut self, pace: Option<std::num::NonZeroU64>) {
        self.setup.rules.pace = pace;
    }

    /// Registers the functions of the process with their options.
    pub fn know_functions(&mut self, functions: &BTreeMap<String, FunctionOptions>) {
        self.setup.rules.functions = Some(functions.clone());
    }

    /// Whether this process executes the reactions of the store's rules. `None`: the store has no rules.
    #[must_use]
    pub fn takes_workers(&self) -> Option<bool> {
        self.kind.rules().map(RuleStore::reacts)
    }

    /// Records the workers of a function that the process does not define. The rules act on it at the next input.
    pub fn set_workers(&mut self, function: &str, workers: Workers) {
        self.setup
            .rules
            .workers
            .insert(function.to_owned(), workers);
        self.setup
            .rules
            .workers
            .retain(|_, workers| workers.count > 0);
        if let Kind::RuleStore(rule_store) = &mut self.kind {
            rule_store.note_workers(&self.setup.rules);
        }
    }
}
