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
use dhlrs_wire::{AnyRequest, Page, PageCursor, ReadRow, Refusal, RefusalKind, Revision};
use futures_util::FutureExt;
use futures_util::Stream;
use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep};

use crate::api::read::page;
use crate::api::store_handle::StoreHandle;
use crate::error::Error;
use crate::mailbox::shared::Call;

/// The pause before a page is asked for again that was lost on its way.
const PAGE_RETRY_MS: u64 = 50;

/// Rows of one read, all at one revision. The next page is fetched while this one is used. Dropping it ends the read. It is
/// a [`Stream`] too.
pub struct RowStream {
    handle: StoreHandle,
    timeout: Duration,
    revision: Revision,
    rows: vec::IntoIter<ReadRow>,
    /// `None`: the last page has come, or the read has failed.
    next: Option<NextPage>,
}

struct NextPage {
    /// The store's name for the read.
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
            rows: Vec::new().into_iter(),
            next: None,
        };
        stream.turn_to(first);
        stream
    }

    /// The revision that every row shows.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// The next row; `None` after the last one. Dropping the future loses nothing.
    ///
    /// # Errors
    ///
    /// `SnapshotExpired` if the store gave the read up; `Timeout` or `NoRoute` if the next page did
    /// not come in time.
    pub async fn next(&mut self) -> Result<Option<ReadRow>, Error> {
        let row = poll_fn(|context| Pin::new(&mut *self).poll_next(context));
        row.await.transpose()
    }

    /// The rows that are left.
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

    /// The content of the bag node that was read, as a tree of its own: its root has the attributes of the bag node. `None`:
    /// the bag node is missing. For a value of a serde type, use [`into_type`](Self::into_type).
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

    /// The next row, if its page has come.
    pub(crate) fn peek(&self) -> Option<&ReadRow> {
        self.rows.as_slice().first()
    }

    /// The rows below the first one, which was taken already.
    pub(crate) async fn into_branch(mut self) -> Result<Branch, Error> {
        let mut branch = BranchBuilder::new();
        while let Some(row) = self.next().await? {
            let pushed = branch.push(row.into_branch_row()?);
            pushed.map_err(|error| Refusal::new(RefusalKind::TooLarge, error))?;
        }
        Ok(branch.finish())
    }

    fn turn_to(&mut self, page: Page) {
        self.rows = page.rows.into_iter();
        self.next = page.next.map(|cursor| {
            let (handle, timeout) = (self.handle.clone(), self.timeout);
            // The page is requested ahead only if the driver has room now.
            let begun = handle
                .begin(AnyRequest::NextPage(cursor), timeout)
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

/// Waits for a page. `begun` is the first request for it, if the driver had room for one.
async fn fetch(
    handle: StoreHandle,
    cursor: PageCursor,
    timeout: Duration,
    mut begun: Option<Call>,
) -> Result<Page, Error> {
    let began = Instant::now();
    loop {
        let answer = match begun.take() {
            Some(mut call) => call.answer().await,
            None => handle.ask(AnyRequest::NextPage(cursor), timeout).await,
        };
        match answer {
            // A page may be asked for twice.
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
