//! The rows of a read, page by page.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use std::vec;

use dhlrs_bag::{Bag, Branch, BranchBuilder, Edit};
use dhlrs_path::Path;
use dhlrs_wire::{Note, Page, PageCursor, ReadRow, Refusal, RefusalKind, Request, Revision};
use futures_util::FutureExt;
use futures_util::Stream;
use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep};

use crate::api::read::page;
use crate::api::store_handle::StoreHandle;
use crate::error::Error;
use crate::mailbox::shared::PendingCall;

/// The pause before a lost page is requested again.
const PAGE_RETRY_MS: u64 = 50;

/// A [`Stream`] of the rows of one read, all at one revision. The next page is prefetched while the current page is
/// consumed. Dropping the stream cancels the read.
pub struct RowStream {
    handle: StoreHandle,
    timeout: Duration,
    revision: Revision,
    /// The newest revision among the rows that have arrived.
    changed: u64,
    pub(super) notes: Vec<Note>,
    rows: vec::IntoIter<ReadRow>,
    /// `None`: the last page has arrived, or the read has failed.
    next: Option<NextPage>,
}

struct NextPage {
    /// The id that the store assigned to the read.
    read: u64,
    /// Never locked: the mutex only keeps the stream `Sync`.
    fetch: Mutex<BoxFuture<'static, Result<Page, Error>>>,
}

impl RowStream {
    pub(crate) fn new(handle: StoreHandle, timeout: Duration, first: Page) -> Self {
        let mut stream = Self {
            handle,
            timeout,
            revision: first.revision,
            changed: 0,
            notes: Vec::new(),
            rows: Vec::new().into_iter(),
            next: None,
        };
        stream.turn_to(first);
        stream
    }

    /// Returns the revision at which all rows were read.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Returns the newest revision in which a row has changed. The result is final once the last row has been read.
    #[doc(hidden)]
    #[must_use]
    pub fn changed(&self) -> u64 {
        self.changed
    }

    /// The note on derived values that a read of stored values leaves out.
    #[doc(hidden)]
    #[must_use]
    pub fn notes(&self) -> &[Note] {
        &self.notes
    }

    /// Returns the next row, or `None` after the last row. This method is cancel safe.
    ///
    /// # Errors
    ///
    /// `SnapshotExpired` if the store abandoned the read; `Timeout` or `NoRoute` if the next page did not arrive in time.
    pub async fn next(&mut self) -> Result<Option<ReadRow>, Error> {
        let row = poll_fn(|context| Pin::new(&mut *self).poll_next(context));
        row.await.transpose()
    }

    /// Collects the remaining rows.
    ///
    /// # Errors
    ///
    /// As [`next`](Self::next).
    pub async fn collect(mut self) -> Result<Vec<ReadRow>, Error> {
        let mut rows = Vec::new();
        while let Some(row) = self.next().await? {
            rows.push(row);
        }
        Ok(rows)
    }

    /// Returns the content of the bag node that was read, as a separate tree whose root has the attributes of the bag
    /// node. `None`: the bag node is missing. For a value of a serde type, use [`into_type`](Self::into_type).
    ///
    /// # Errors
    ///
    /// As [`next`](Self::next); `TooLarge` for more than [`BRANCH_NODES_MAX`](dhlrs_bag::BRANCH_NODES_MAX) bag nodes.
    pub async fn into_bag(mut self) -> Result<Option<Bag>, Error> {
        let Some(top) = self.next().await? else {
            return Ok(None);
        };
        let mut bag = Bag::new();
        let edits = [
            Edit::Replace {
                path: Path::ROOT,
                branch: self.into_branch().await?,
            },
            Edit::SetAttributes {
                path: Path::ROOT,
                attributes: top.attributes,
            },
        ];
        for edit in edits {
            bag.edit(edit).map_err(|_| Error::unexpected())?;
        }
        Ok(Some(bag))
    }

    /// Returns the next row without consuming it, if its page has arrived.
    pub(crate) fn peek(&self) -> Option<&ReadRow> {
        self.rows.as_slice().first()
    }

    /// Collects the rows below the first row, which the caller has already consumed.
    #[doc(hidden)]
    pub async fn into_branch(mut self) -> Result<Branch, Error> {
        let mut branch = BranchBuilder::new();
        while let Some(row) = self.next().await? {
            let pushed = branch.push(row.into_branch_row()?);
            pushed.map_err(|error| Refusal::new(RefusalKind::TooLarge, error))?;
        }
        Ok(branch.finish())
    }

    fn turn_to(&mut self, page: Page) {
        self.changed = page
            .rows
            .iter()
            .fold(self.changed, |newest, row| newest.max(row.revision));
        self.rows = page.rows.into_iter();
        self.next = page.next.map(|cursor| {
            let (handle, timeout) = (self.handle.clone(), self.timeout);
            // Prefetch the page only if the driver's queue has room now.
            let begun = handle
                .begin(Request::NextPage(cursor), timeout)
                .now_or_never()
                .and_then(Result::ok);
            NextPage {
                read: cursor.read,
                fetch: Mutex::new(Box::pin(fetch(handle, cursor, timeout, begun))),
            }
        });
    }
}

impl Stream for RowStream {
    type Item = Result<ReadRow, Error>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        loop {
            if let Some(row) = this.rows.next() {
                return Poll::Ready(Some(Ok(row)));
            }
            let Some(next) = &mut this.next else {
                return Poll::Ready(None);
            };
            let fetch = next.fetch.get_mut().unwrap_or_else(PoisonError::into_inner);
            let fetched = ready!(fetch.as_mut().poll(context));
            this.next = None;
            this.turn_to(fetched?);
        }
    }
}

impl fmt::Debug for RowStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RowStream")
            .field("handle", &self.handle)
            .field("revision", &self.revision)
            .finish_non_exhaustive()
    }
}

impl Drop for RowStream {
    fn drop(&mut self) {
        let shared = &self.handle.shared;
        if let Some(NextPage { read, fetch }) = self.next.take()
            && !shared.commands.is_closed()
        {
            drop(fetch);
            shared.signals.end_read(self.handle.address.clone(), read);
        }
    }
}

/// Waits for a page. `begun` is the first request for the page, if the driver's queue had room for that request.
async fn fetch(
    handle: StoreHandle,
    cursor: PageCursor,
    timeout: Duration,
    mut begun: Option<PendingCall>,
) -> Result<Page, Error> {
    let began = Instant::now();
    loop {
        let answer = match begun.take() {
            Some(mut call) => call.answer().await,
            None => handle.ask(Request::NextPage(cursor), timeout).await,
        };
        match answer {
            // Requesting a page twice is safe.
            Err(error) if is_lost(&error) && began.elapsed() < timeout => {
                sleep(Duration::from_millis(PAGE_RETRY_MS)).await;
            }
            answer => return page(answer?),
        }
    }
}

fn is_lost(error: &Error) -> bool {
    matches!(
        error.refusal(),
        Some(RefusalKind::NoRoute | RefusalKind::Unavailable | RefusalKind::Overloaded)
    )
}
