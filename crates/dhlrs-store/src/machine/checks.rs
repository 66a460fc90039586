//! Gives a store its checks.

use crate::config::Authority;
use crate::config::check::Check;
use crate::error::{StoreError, StoreErrorKind};
use crate::kinds::Kind;
use crate::machine::Store;
use crate::serving::search::check_failures::FailingRecords;

/// The maximum number of checks per store.
const CHECKS_MAX: usize = 256;

impl Store {
    /// Replaces the checks that each later write must pass.
    ///
    /// # Errors
    ///
    /// [`Config`](StoreErrorKind::Config) if there are too many checks, or the store is neither owned nor strong.
    pub fn set_checks(&mut self, checks: Vec<Check>) -> Result<(), StoreError> {
        if checks.len() > CHECKS_MAX {
            let what = format!(
                "too many checks for one store: {}, limit {CHECKS_MAX}",
                checks.len()
            );
            return Err(StoreError::new(StoreErrorKind::Config, what));
        }
        self.serving.searches.failing = FailingRecords::new(&checks, &self.state.published.tree);
        self.state.checks.list = checks;
        self.require_kind_with_checks()
    }

    /// A store with a log has its kind only once it is open, so this runs again then.
    pub(super) fn require_kind_with_checks(&self) -> Result<(), StoreError> {
        if self.state.checks.list.is_empty() {
            return Ok(());
        }
        let is_replica = matches!(self.kind, Kind::Replicated(_))
            || self.state.config.authority == Some(Authority::Replicated);
        let has_rules = matches!(self.kind, Kind::Ruled(_)) || self.setup.ruling.is_some();
        let why = if is_replica {
            "a replicated store cannot have checks: replicas write offline, and two valid writes can merge into an invalid record. Use an owned or a strong store, or report such records with a rule"
        } else if has_rules || self.is_mirror() {
            "this store is derived from other stores, and cannot have checks: give them to the source store"
        } else {
            return Ok(());
        };
        Err(StoreError::new(StoreErrorKind::Config, why))
    }
}
