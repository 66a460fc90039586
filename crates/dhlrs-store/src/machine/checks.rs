//! The kinds of store that can have checks.

use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::state::State;

use crate::kinds::{Kind, KindName, Setup};

/// The maximum number of checks per store.
pub(crate) const CHECKS_MAX: usize = 256;

/// A store with a log has its kind only once it is open, so this runs again then.
pub(crate) fn require_kind_with_checks(
    state: &State,
    kind: &Kind,
    setup: &Setup,
) -> Result<(), StoreError> {
    if state.checks.list.is_empty() {
        return Ok(());
    }
    let is = |name| kind.is_or_becomes(state, setup, name);
    let why = if is(KindName::Replicated) {
        "a replicated store cannot have checks: replicas write offline, and two valid writes can merge into an invalid record. Use an owned or a strong store, or report such records with a rule"
    } else if is(KindName::RuleStore) || is(KindName::Mirror) {
        "this store is derived from other stores, and cannot have checks: give them to the source store"
    } else {
        return Ok(());
    };
    Err(StoreError::new(StoreErrorKind::Config, why))
}
