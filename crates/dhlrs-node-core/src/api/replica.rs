//! The requests that only a replicated store answers.

pub(crate) mod attributions;
pub(crate) mod conflicts;
pub(crate) mod control;
pub(crate) mod roster;
pub(crate) mod sync;
pub(crate) mod tokens;

use std::time::Duration;

use dhlrs_bag::Attributes;
use dhlrs_clock::Stamp;
use dhlrs_json::Listing;
use dhlrs_path::{ParsePathError, Path};
use dhlrs_wire::{
    Draft, Drafts, DraftsApplied, DraftsRequest, EventPager, EventRow, FeedsStatus, HistoryCursor,
    HistoryFilter, OtherEvent, OtherEventError, Reply, Request, Selection, WriteOutcome,
    covered_since,
};
use futures_util::future::BoxFuture;

use crate::api::conversions::IntoPath;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::api::write::Envelope;
use crate::error::{Error, ErrorKind};

impl StoreHandle {
    /// Reads the state of the replica: its events of each feed, the progress of its peers, and a hash of its tree.
    ///
    /// Fails as `Unsupported` for a store that is not replicated, like the methods below.
    pub fn feeds(&self) -> FeedsBuilder {
        FeedsBuilder {
            options: RequestOptions::of(self),
        }
    }

    /// Reads the history of a bag node and of its descendants, the newest event first. The bag node may have been
    /// removed. The history of the root contains all events. Compacted events are listed only with
    /// `NodeBuilder::keep_history`: [`HistoryBuilder::listing`] tells whether some
    /// are missing. Other kinds of store have a [`change_log`](Self::change_log).
    pub fn history(&self, path: impl IntoPath) -> HistoryBuilder {
        HistoryBuilder {
            options: RequestOptions::of(self),
            filter: path
                .into_path()
                .map(|path| HistoryFilter::new(Selection::Path(path))),
        }
    }

    /// Like [`history`](Self::history), with a pattern or further conditions.
    #[doc(hidden)]
    pub fn filtered_history(&self, filter: HistoryFilter) -> HistoryBuilder {
        HistoryBuilder {
            options: RequestOptions::of(self),
            filter: Ok(filter),
        }
    }

    /// Lists the drafts: this replica's writes that were acknowledged and later voided, in the order in which they were
    /// written.
    pub fn drafts(&self) -> DraftsBuilder {
        DraftsBuilder {
            options: RequestOptions::of(self),
        }
    }

    /// Writes the drafts again, as new events. A draft that cannot be written stays a draft.
    pub fn apply_drafts(&self) -> ApplyDraftsBuilder {
        ApplyDraftsBuilder {
            options: RequestOptions::of(self),
            newer: false,
        }
    }

    /// Discards the drafts, and returns their number.
    pub fn drop_drafts(&self) -> DropDraftsBuilder {
        DropDraftsBuilder {
            options: RequestOptions::of(self),
        }
    }

    /// Writes one event of a custom kind, and replicates it to all replicas. It does not affect the tree.
    pub fn emit(&self, kind: &str, payload: impl Into<Vec<u8>>) -> EmitBuilder {
        EmitBuilder {
            envelope: Envelope::new(self.clone()),
            events: vec![OtherEvent::new(kind, payload.into())],
        }
    }
}

request_builder! {
    /// A pending read of a replica's feeds. All pages are combined into one result.
    FeedsBuilder {} -> FeedsStatus
}

impl FeedsBuilder {
    async fn ask(self) -> Result<FeedsStatus, Error> {
        let mut whole: Option<FeedsStatus> = None;
        loop {
            let after = whole.as_ref().and_then(|status| status.next);
            let page = match self.options.send(Request::Feeds { after }).await? {
                Reply::Feeds(page) => *page,
                _ => return Err(Error::unexpected()),
            };
            // Stop if the cursor does not advance, to avoid an endless loop.
            let is_last = page.next.is_none() || page.next == after;
            match &mut whole {
                None => whole = Some(page),
                Some(status) => {
                    let mut rows = std::mem::take(&mut status.rows);
                    rows.extend(page.rows.iter().copied());
                    *status = FeedsStatus { rows, ..page };
                }
            }
            if is_last && let Some(mut status) = whole {
                status.next = None;
                return Ok(status);
            }
        }
    }
}

request_builder! {
    /// A pending read of a history.
    HistoryBuilder { filter: Result<HistoryFilter, ParsePathError> } -> Vec<EventRow>
}

impl HistoryBuilder {
    /// Limits the result to this many events. By default there is no limit.
    pub fn limit(self, events: usize) -> Self {
        self.with(|filter| filter.limit = events)
    }

    /// Lists only the writes that no causally later write has replaced. This applies to the bag node's value, or to the
    /// attribute in the path. If there are several such writes, they are concurrent, and the first in the list wins.
    pub fn siblings(self) -> Self {
        self.with(|filter| filter.siblings = true)
    }

    /// Lists only events with a timestamp before `stamp`.
    pub fn before(self, stamp: Stamp) -> Self {
        self.with(|filter| filter.before = Some(stamp.into()))
    }

    /// Lists only events from the millisecond of `stamp` on.
    pub fn since(self, stamp: Stamp) -> Self {
        self.with(|filter| filter.since_ms = stamp.wall_ms())
    }

    /// Reads the events, and reports whether some are missing because of compaction or a gap.
    ///
    /// # Errors
    ///
    /// The same errors as when the builder is awaited directly.
    pub async fn listing(self) -> Result<Listing<EventRow>, Error> {
        let rows = self.rows().await?;
        let filter = self.filter?;
        let since = covered_since(&rows, filter.limit, filter.since_ms);
        let (view, arguments) = Listing::cut_view(since, filter.siblings);
        with_cut(&self.options, rows, view, arguments).await
    }

    fn with(mut self, change: impl FnOnce(&mut HistoryFilter)) -> Self {
        _ = self.filter.as_mut().map(change);
        self
    }

    async fn ask(self) -> Result<Vec<EventRow>, Error> {
        self.rows().await
    }

    async fn rows(&self) -> Result<Vec<EventRow>, Error> {
        let mut pager = EventPager::new(&self.filter.clone()?)?;
        while let Some(request) = pager.request.clone() {
            match self
                .options
                .send(Request::History(Box::new(request)))
                .await?
            {
                Reply::History(page) => pager.take(*page),
                _ => return Err(Error::unexpected()),
            }
        }
        Ok(pager.rows)
    }
}

async fn with_cut<T>(
    options: &RequestOptions,
    rows: Vec<T>,
    view: &str,
    arguments: Attributes,
) -> Result<Listing<T>, Error> {
    let cut = options.view(view, Path::ROOT, arguments).await?;
    Ok(Listing::new(rows, &cut))
}

request_builder! {
    /// A pending request to list drafts.
    DraftsBuilder {} -> Vec<Draft>
}

impl DraftsBuilder {
    async fn ask(self) -> Result<Vec<Draft>, Error> {
        let (mut all, mut after) = (Vec::new(), None);
        loop {
            let request = Request::Drafts(DraftsRequest::List { after });
            let (rows, next) = match self.options.send(request).await? {
                Reply::Drafts(drafts) => match *drafts {
                    Drafts::List { rows, next } => (rows, next),
                    _ => return Err(Error::unexpected()),
                },
                _ => return Err(Error::unexpected()),
            };
            all.extend(rows);
            let order = |cursor: Option<HistoryCursor>| cursor.map(|own| (own.dot, own.stamp));
            if order(next) <= order(after) {
                return Ok(all);
            }
            after = next;
        }
    }
}

request_builder! {
    /// A pending request to apply drafts.
    ApplyDraftsBuilder { newer: bool } -> DraftsApplied
}

impl ApplyDraftsBuilder {
    /// Applies only the drafts that undo no later write:
    ///
    /// - a set, move, rename or reorder that is newer than the current state
    /// - a remove or clear whose author had seen everything that the operation deletes
    ///
    /// A transaction is applied whole or not at all.
    pub fn newer(mut self) -> Self {
        self.newer = true;
        self
    }

    async fn ask(self) -> Result<DraftsApplied, Error> {
        let newer = self.newer;
        let request = Request::Drafts(DraftsRequest::Apply { newer });
        match self.options.send(request).await? {
            Reply::Drafts(drafts) => match *drafts {
                Drafts::Applied(applied) => Ok(applied),
                _ => Err(Error::unexpected()),
            },
            _ => Err(Error::unexpected()),
        }
    }
}

request_builder! {
    /// A pending request to discard drafts.
    DropDraftsBuilder {} -> u64
}

impl DropDraftsBuilder {
    async fn ask(self) -> Result<u64, Error> {
        let request = Request::Drafts(DraftsRequest::Drop);
        match self.options.send(request).await? {
            Reply::Drafts(drafts) => match *drafts {
                Drafts::Dropped { drafts } => Ok(drafts),
                _ => Err(Error::unexpected()),
            },
            _ => Err(Error::unexpected()),
        }
    }
}

/// A pending atomic write of events of custom kinds.
#[derive(Debug)]
#[must_use = "nothing is written until this is awaited"]
pub struct EmitBuilder {
    envelope: Envelope,
    events: Vec<Result<OtherEvent, OtherEventError>>,
}

impl EmitBuilder {
    /// Adds another event to the same transaction.
    pub fn and(mut self, kind: &str, payload: impl Into<Vec<u8>>) -> Self {
        self.events.push(OtherEvent::new(kind, payload.into()));
        self
    }

    /// How long to wait for the answer. The events may still be written later.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.envelope.timeout = timeout;
        self
    }

    async fn write(mut self) -> Result<WriteOutcome, Error> {
        let events: Result<Vec<OtherEvent>, _> = self.events.into_iter().collect();
        self.envelope.write.emitted =
            events.map_err(|error| Error::caused_by(ErrorKind::BadEvent, error))?;
        self.envelope.send(Vec::new(), true).await
    }
}

impl IntoFuture for EmitBuilder {
    type Output = Result<WriteOutcome, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.write())
    }
}
