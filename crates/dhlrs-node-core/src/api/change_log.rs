//! The history of a store that is not replicated.

use std::time::Duration;

use dhlrs_clock::Stamp;
use dhlrs_wire::{
    ChangeLogPager, HistoryBound, HistoryFilter, LoggedChange, MissingHistory, Reply, Request,
};

use crate::api::conversions::IntoSelection;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Reads the changes of the bag nodes at or below a path or a pattern, the newest first, with their times and
    /// principals. The store must be on disk, and not replicated: a replica has a [`history`](Self::history) of events.
    ///
    /// The history reaches back to the oldest checkpoint, and further with
    /// `NodeBuilder::keep_history`. The node replays its log for each read.
    pub fn change_log(&self, selection: impl IntoSelection) -> ChangeLogBuilder {
        ChangeLogBuilder {
            options: RequestOptions::of(self),
            filter: selection
                .into_selection()
                .map(HistoryFilter::new)
                .map_err(Error::from),
        }
    }

    /// Like [`change_log`](Self::change_log), with all conditions at once.
    #[doc(hidden)]
    pub fn filtered_change_log(&self, filter: HistoryFilter) -> ChangeLogBuilder {
        ChangeLogBuilder {
            options: RequestOptions::of(self),
            filter: Ok(filter),
        }
    }

    /// Whether the store has a [`change_log`](Self::change_log) rather than a [`history`](Self::history).
    #[doc(hidden)]
    pub async fn has_change_log(&self, timeout: Option<Duration>) -> Result<bool, Error> {
        match self.ask_within(Request::IsReplica, timeout).await? {
            Reply::IsReplica(is_replica) => Ok(!is_replica),
            _ => Err(Error::unexpected()),
        }
    }
}

request_builder! {
    /// A pending read of a store's changes.
    ChangeLogBuilder { filter: Result<HistoryFilter, Error> } -> ChangeLog
}

/// The changes that a read has found.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChangeLog {
    /// The changes, the newest first.
    pub changes: Vec<LoggedChange>,
    /// The newest part of the history that the read needed, and that the node does not have. `None`: nothing is missing.
    pub missing: Option<MissingHistory>,
}

/// A read of a store's changes, one page at a time.
#[derive(Debug)]
pub struct ChangeLogPages {
    options: RequestOptions,
    pager: ChangeLogPager,
}

impl ChangeLogBuilder {
    /// Limits the result to this many changes. By default there is no limit.
    pub fn limit(self, changes: usize) -> Self {
        self.with(|filter| filter.limit = changes)
    }

    /// Lists only the changes before a time, or before the position of a change.
    pub fn before(self, bound: impl Into<HistoryBound>) -> Self {
        self.with(|filter| filter.before = Some(bound.into()))
    }

    /// Lists only the changes from the millisecond of `stamp` on.
    pub fn since(self, stamp: Stamp) -> Self {
        self.with(|filter| filter.since_ms = stamp.wall_ms())
    }

    /// Reads the changes in pages, so that they need not fit in memory.
    ///
    /// # Errors
    ///
    /// The path or pattern is invalid, or has a `#` step.
    pub fn pages(self) -> Result<ChangeLogPages, Error> {
        Ok(ChangeLogPages {
            pager: ChangeLogPager::new(&self.filter?)?,
            options: self.options,
        })
    }

    fn with(mut self, change: impl FnOnce(&mut HistoryFilter)) -> Self {
        _ = self.filter.as_mut().map(change);
        self
    }

    async fn ask(self) -> Result<ChangeLog, Error> {
        let (mut pages, mut changes) = (self.pages()?, Vec::new());
        while let Some(page) = pages.next().await? {
            changes.extend(page);
        }
        let missing = pages.missing();
        Ok(ChangeLog { changes, missing })
    }
}

impl ChangeLogPages {
    /// Returns the next changes, the newest first. A page may be empty. `None`: there are no more pages.
    ///
    /// # Errors
    ///
    /// `Unsupported` if the store is replicated or in memory, and `StoreFull` if the node's memory limit leaves no room for
    /// the replay.
    pub async fn next(&mut self) -> Result<Option<Vec<LoggedChange>>, Error> {
        let Some(request) = self.pager.request.clone() else {
            return Ok(None);
        };
        match self
            .options
            .send(Request::ChangeLog(Box::new(request)))
            .await?
        {
            Reply::ChangeLog(page) => Ok(Some(self.pager.take(*page))),
            _ => Err(Error::unexpected()),
        }
    }

    /// Returns [`ChangeLog::missing`], for the pages so far.
    #[must_use]
    pub const fn missing(&self) -> Option<MissingHistory> {
        self.pager.missing
    }
}
