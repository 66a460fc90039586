//! The history of a replica that was read from its files, without a running store.

use std::sync::Arc;

use dhlrs_clock::Stamp;
use dhlrs_store_core::port::attribution::AttributionSource;
use dhlrs_store_core::port::long_read::Computed;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::attribution_files::ReplicaAttributions;
use dhlrs_wire::{
    Attribution, EventPager, EventRow, HistoryCursor, HistoryFilter, Refusal, covered_since,
};

use crate::replicated::Replicated;

#[derive(Debug)]
pub struct PastEvents {
    own: Box<Replicated>,
    state: State,
    attributions: ReplicaAttributions,
}

#[expect(
    clippy::missing_errors_doc,
    reason = "each call fails as the request to a running store does"
)]
impl PastEvents {
    pub fn new(own: Box<Replicated>, state: State, source: Arc<dyn AttributionSource>) -> Self {
        let attributions = own.replica.attributions(source);
        Self {
            own,
            state,
            attributions,
        }
    }

    /// Returns the events, and the timestamp up to which some may be missing.
    pub fn rows(&self, filter: &HistoryFilter) -> Result<(Vec<EventRow>, Option<Stamp>), Refusal> {
        let mut pager = EventPager::new(filter)?;
        while let Some(request) = pager.request.clone()
            && let Computed::History(page) = self.own.history(&self.state, None, request).run()?
        {
            pager.take(page);
        }
        let since = covered_since(&pager.rows, filter.limit, filter.since_ms);
        let cut = self.own.periods(&self.state).cut(since)?;
        Ok((pager.rows, cut))
    }

    pub fn attributions(&self, rows: &[EventRow]) -> Result<Vec<Attribution>, Refusal> {
        let cursor = |row: &EventRow| HistoryCursor {
            stamp: row.stamp,
            dot: row.dot,
        };
        self.attributions
            .find(&Vec::from_iter(rows.iter().map(cursor)))
    }
}
