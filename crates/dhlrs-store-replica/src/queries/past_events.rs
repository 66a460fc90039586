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

use crate::queries::attributions::attributions;
use crate::queries::history::history;
use crate::queries::periods::{Periods, Spans};
use crate::replica::Replica;

#[derive(Debug)]
pub struct PastEvents {
    replica: Replica,
    spans: Spans,
    state: State,
    attributions: ReplicaAttributions,
}

#[expect(
    clippy::missing_errors_doc,
    reason = "each call fails as the request to a running store does"
)]
impl PastEvents {
    pub fn new(replica: Replica, state: State, source: Arc<dyn AttributionSource>) -> Self {
        let attributions = attributions(&replica, source);
        Self {
            replica,
            spans: Spans::default(),
            state,
            attributions,
        }
    }

    /// Returns the events, and the timestamp up to which some may be missing.
    pub fn rows(&self, filter: &HistoryFilter) -> Result<(Vec<EventRow>, Option<Stamp>), Refusal> {
        let mut pager = EventPager::new(filter)?;
        while let Some(request) = pager.request.clone()
            && let Computed::History(page) =
                history(&self.replica, &self.spans, &self.state, None, request).run()?
        {
            pager.take(page);
        }
        let since = covered_since(&pager.rows, filter.limit, filter.since_ms);
        let cut = Periods::new(&self.replica.reducer, &self.spans, &self.state).cut(since)?;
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
