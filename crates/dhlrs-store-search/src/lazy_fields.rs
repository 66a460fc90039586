//! The fields that resolvers provide. A search runs no resolver, so it must not take such a field for null.

use std::collections::BTreeSet;

use dhlrs_bag::{BagNode, NodeId, Snapshot};
use dhlrs_expr::Formula;
use dhlrs_path::{Pattern, Step};
use dhlrs_resolver::{Bindings, Bound};
use dhlrs_store_core::state::State;
use dhlrs_wire::{Refusal, RefusalKind};

/// A copy of the bindings that concern a search, for its thread.
#[derive(Debug)]
pub(crate) struct LazyFields {
    tree: Snapshot,
    bindings: Bindings,
    materialised: BTreeSet<NodeId>,
}

impl LazyFields {
    pub(crate) fn of(state: &State, records: &Pattern) -> Self {
        let mut fields = Self {
            tree: state.published.tree.clone(),
            bindings: Bindings::new(),
            materialised: BTreeSet::new(),
        };
        let (bindings, prefix) = (&state.config.bindings, records.literal_prefix());
        if bindings
            .iter()
            .any(|binding| binding.pattern().intersects_subtree(&prefix))
        {
            fields.bindings = bindings.clone();
        }
        fields
    }

    /// Adds the materialised bag nodes. Only a search for which [`may_provide`](Self::may_provide) holds needs them, and
    /// such a search never runs inline.
    pub(crate) fn with_materialised(mut self, state: &State) -> Self {
        if !self.bindings.is_empty() {
            self.materialised = state.head.materialised.clone();
        }
        self
    }

    /// Whether a binding may provide a field of the formula. An index would skip the records that lack its value.
    pub(crate) fn may_provide(&self, records: &Pattern, formula: &Formula) -> bool {
        let is_bound = |pattern: &Pattern| {
            self.bindings
                .iter()
                .any(|binding| binding.pattern().intersects(pattern))
        };
        let is_field_bound = |steps: &[Step<'_>]| {
            let first = steps.first().map_or("*".to_owned(), Step::to_string);
            let field = Pattern::parse(&format!("{records}.{first}.**"));
            is_bound(records) || field.map_or(true, |field| is_bound(&field))
        };
        !self.bindings.is_empty()
            && formula
                .field_paths()
                .any(|(steps, _)| is_field_bound(steps))
    }

    /// Refuses the formula's last evaluation if it has read a value that is not resolved.
    pub(crate) fn check(&self, formula: &Formula, record: BagNode<'_>) -> Result<(), Refusal> {
        let bound = Bound {
            bindings: &self.bindings,
            own: &self.materialised,
        };
        let mut doubtful = formula
            .field_paths()
            .filter(|(_, is_doubtful)| *is_doubtful);
        let Some(path) =
            doubtful.find_map(|(field, _)| bound.unresolved_in(&self.tree, record, field))
        else {
            return Ok(());
        };
        let message = format!(
            "the query needs `{path}`, which is not resolved yet, and a query runs no resolver: read the records first"
        );
        Err(Refusal::new(RefusalKind::Invalid, message))
    }
}
