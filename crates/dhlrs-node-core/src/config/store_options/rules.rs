//! The options of a rule store.

use std::num::NonZeroU64;

use dhlrs_bag::Value;
use dhlrs_store::RuleConfig;

use crate::config::store_kind::StoreKind;
use crate::config::store_options::{StoreOptions, mistake};
use crate::error::{NodeError, NodeErrorKind};

impl StoreOptions {
    /// Sets the process that executes the reactions of the [`rules`](Self::rules).
    ///
    /// | `process` | the reactions run | the default for rules over |
    /// |---|---|---|
    /// | `here` | in this process | owned stores and mirrors |
    /// | `MACHINE/PROCESS` | in the process of that name | |
    /// | `//STORE` | on the leader of that strong store, whose members all run the rules | a strong store |
    /// | `none` | nowhere, so the rules only derive conclusions | |
    ///
    /// Every replica produces the same matches, so reactions over a replicated store are refused without this option.
    #[must_use]
    pub fn reacts(self, process: &str) -> Self {
        self.change_rules(|rule_config| {
            let what = format!("{process:?} must be here, none, MACHINE/PROCESS or //STORE");
            rule_config.reacts = Some(process.parse().map_err(mistake(what))?);
            Ok(())
        })
    }

    /// Replaces the [`pace`](Self::pace) with a brake: a rule is halted once over this many of its matches are due, or have
    /// reacted within a minute.
    #[must_use]
    pub fn brake(self, reactions_max: u64) -> Self {
        self.change_rules(|rule_config| {
            rule_config.reactions_max = Some(reactions_max);
            Ok(())
        })
    }

    /// Sets the pace of the [`rules`](Self::rules): each rule may make this many calls or cyclic writes at once, and then this
    /// many a minute. The default is 1,000. It excludes [`brake`](Self::brake).
    #[must_use]
    pub fn pace(mut self, reactions_per_minute: u64) -> Self {
        self.pace = NonZeroU64::new(reactions_per_minute);
        self.change_rules(|_| match reactions_per_minute {
            0 => Err(NodeError::new(
                NodeErrorKind::Config,
                "the pace of rules must be at least 1 reaction per minute",
            )),
            _ => Ok(()),
        })
    }

    /// Adds a function that the [`rules`](Self::rules) can use in their conditions. The function must return equal
    /// results for equal arguments.
    #[must_use]
    pub fn pure(
        self,
        name: &str,
        function: impl Fn(&[Value]) -> Value + Send + Sync + 'static,
    ) -> Self {
        self.change_rules(|rule_config| {
            rule_config.functions = std::mem::take(&mut rule_config.functions).pure(name, function);
            Ok(())
        })
    }

    fn change_rules(self, change: impl FnOnce(&mut RuleConfig) -> Result<(), NodeError>) -> Self {
        self.change(|options| match &mut options.kind {
            StoreKind::Rules { rule_config } => change(rule_config),
            _ => {
                let message = "rule options require a store that was created with `rules`";
                Err(NodeError::new(NodeErrorKind::Config, message))
            }
        })
    }
}
