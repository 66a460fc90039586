//! A replay of the log for a read of the history, and the changes that it has found.

use std::collections::VecDeque;
use std::fmt;

use dhlrs_path::StoreAddress;
use dhlrs_wire::{ChangeLogPage, ChangeLogRequest, LoggedChange, PAGE_BYTES_MAX, Refusal};

/// The changes of the last replay that did not fit its page, so that the following pages need no replay. A process has one
/// cache, and so runs one replay at a time.
#[derive(Debug, Default)]
pub struct ReplayCache(Option<(StoreAddress, ChangeLogRequest, Replayed)>);

pub(crate) struct LogReplay {
    pub(crate) store: StoreAddress,
    pub(crate) request: ChangeLogRequest,
    pub(crate) replay: Box<Replaying>,
}

type Replaying = dyn FnOnce(&ChangeLogRequest) -> Result<Replayed, Refusal> + Send + Sync;

#[derive(Debug, Default)]
pub(crate) struct Replayed {
    /// The changes, the oldest first.
    pub(crate) rows: VecDeque<LoggedChange>,
    /// The page that ends these changes, without its rows.
    pub(crate) last_page: ChangeLogPage,
}

impl LogReplay {
    pub(crate) fn run(self, cache: &mut ReplayCache) -> Result<ChangeLogPage, Refusal> {
        let (store, mut request) = (self.store, self.request);
        let cached = cache
            .0
            .take()
            .filter(|(own, next, _)| *own == store && *next == request);
        let mut found = match cached {
            Some((.., found)) => found,
            None => (self.replay)(&request)?,
        };
        let page = found.take_page();
        if !found.rows.is_empty() {
            request.before = page.next;
            request.limit -= page.rows.len() as u64;
            cache.0 = Some((store, request, found));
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
        f.debug_tuple("LogReplay").field(&self.request).finish()
    }
}
