//! The principals and reasons of the writes to a replicated store.

use dhlrs_wire::{Attribution, EventRow, HISTORY_ROWS_MAX, HistoryCursor, Reply, Request};

use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Reads one attribution for each row of a [`history`](Self::history). An attribution is empty if the store's node
    /// has not recorded it.
    #[doc(hidden)]
    pub fn attributions(&self, rows: &[EventRow]) -> AttributionsBuilder {
        let cursor = |row: &EventRow| HistoryCursor {
            stamp: row.stamp,
            dot: row.dot,
        };
        AttributionsBuilder {
            options: RequestOptions::of(self),
            events: rows.iter().map(cursor).collect(),
        }
    }
}

request_builder! {
    /// A pending read of attributions.
    #[doc(hidden)]
    AttributionsBuilder { events: Vec<HistoryCursor> } -> Vec<Attribution>
}

impl AttributionsBuilder {
    async fn ask(self) -> Result<Vec<Attribution>, Error> {
        let mut all = Vec::new();
        for page in self.events.chunks(HISTORY_ROWS_MAX) {
            match self
                .options
                .send(Request::Attributions(page.to_vec()))
                .await?
            {
                Reply::Attributions(found) if found.len() == page.len() => all.extend(found),
                _ => return Err(Error::unexpected()),
            }
        }
        Ok(all)
    }
}
