//! The searches and indexes of a store.

use dhlrs_clock::Time;
use dhlrs_wire::{IndexReport, Search};

use crate::error::StoreError;
use crate::machine::Store;
use crate::port::{Output, Outputs};
use crate::request::{Caller, RequestId};
use crate::serving::search::Asked;
use crate::serving::search::index::IndexedField;
use crate::serving::search::indexes::Indexes;

impl Store {
    /// Builds these indexes, replacing any existing indexes. From now on, a slow search warns about a missing index.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::StoreErrorKind::Config) if there are too many indexes.
    pub fn set_indexes(&mut self, fields: Vec<IndexedField>) -> Result<(), StoreError> {
        self.serving.searches.indexes = Indexes::new(fields, &self.state.published.tree)?;
        Ok(())
    }

    #[must_use]
    pub fn indexes(&self) -> Vec<IndexReport> {
        self.serving.searches.indexes.reports()
    }

    pub(super) fn search(
        &mut self,
        now: Time,
        (id, caller, timeout_ms): (RequestId, &Caller, u64),
        search: Search,
        token: Option<u64>,
        out: &mut Outputs,
    ) {
        let (state, serving) = (&self.state, &mut self.serving);
        if !state.published.standing.is_complete
            && let Some(mirror) = self.kind.mirror()
        {
            let result = Err(mirror.incomplete(state));
            return out.push(Output::Answer { id, result });
        }
        let asked = Asked {
            id,
            caller: caller.clone(),
            deadline_ms: now.monotonic_ms.saturating_add(timeout_ms),
            search: search.into(),
            token,
        };
        serving
            .searches
            .take(state, &mut serving.reads, now, asked, out);
    }
}
