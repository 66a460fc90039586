//! A replay of the log for a read of the history, and the changes that it has found.

use std::any::Any;
use std::collections::VecDeque;
use std::fmt;

use dhlrs_path::StoreAddress;
use dhlrs_wire::{
    ChangeLogPage, ChangeLogRequest, LoggedChange, PAGE_BYTES_MAX, ReadRow, Refusal, Revision,
};

use crate::port::viewer::Viewer;

/// The results of earlier replays that save later ones. A cache serves one replay at a time. It may hold copies of
/// stores, so its owner should drop it from time to time.
#[derive(Debug, Default)]
pub struct ReplayCache {
    /// The changes of the last replay that did not fit its page, and the request for the next page.
    rest: Option<(Listing, Replayed)>,
    /// The indexes of replayed spans. Their type belongs to a later module. `None`: no span is indexed.
    pub indexes: Option<Box<dyn Any + Send>>,
}

/// A request for a page of changes.
#[derive(Debug, PartialEq)]
pub struct Listing {
    pub store: StoreAddress,
    /// `None`: the caller may read the whole store.
    pub viewer: Option<Viewer>,
    pub request: ChangeLogRequest,
}

pub struct LogReplay {
    pub(crate) is_scoped: bool,
    pub run: Box<Replaying>,
}

pub type Replaying = dyn FnOnce(&mut ReplayCache) -> Result<ReplayAnswer, Refusal> + Send + Sync;

#[derive(Debug)]
pub enum ReplayAnswer {
    Changes(ChangeLogPage),
    /// The pages of a read, and the revision that they show.
    Pages(Revision, Vec<Vec<ReadRow>>),
}

#[derive(Debug, Default)]
pub struct Replayed {
    /// The changes, the oldest first.
    pub rows: VecDeque<LoggedChange>,
    /// The page that ends these changes, without its rows.
    pub last_page: ChangeLogPage,
}

impl ReplayCache {
    /// Returns a page from the cache, or else from `replay`.
    pub fn page(
        &mut self,
        mut listing: Listing,
        replay: impl FnOnce(&Listing, &mut Self) -> Result<Replayed, Refusal>,
    ) -> Result<ChangeLogPage, Refusal> {
        let mut found = match self.rest.take().filter(|(next, _)| *next == listing) {
            Some((_, found)) => found,
            None => replay(&listing, self)?,
        };
        let page = found.take_page();
        if !found.rows.is_empty() {
            listing.request.before = page.next;
            listing.request.limit -= page.rows.len() as u64;
            self.rest = Some((listing, found));
        }
        Ok(page)
    }
}

impl Replayed {
    fn take_page(&mut self) -> ChangeLogPage {
        let (mut rows, mut bytes) = (Vec::new(), 0);
        while let Some(row) = self.rows.pop_back_if(|row| {
            bytes += row.memory_bytes();
            rows.is_empty() || bytes <= PAGE_BYTES_MAX
        }) {
            rows.push(row);
        }
        let mut page = self.last_page.clone();
        self.last_page.missing_revision = None;
        if !self.rows.is_empty() {
            page.next = rows.last().map(|row| row.position);
        }
        ChangeLogPage { rows, ..page }
    }
}

impl fmt::Debug for LogReplay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LogReplay")
    }
}
