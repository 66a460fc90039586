//! All records of a search, page by page.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::{fmt, vec};

use dhlrs_path::StoreName;
use dhlrs_wire::{Note, SEARCH_FIELDS_MAX, SEARCH_RECORDS_MAX};
use futures_util::future::BoxFuture;
use futures_util::{Stream, TryStreamExt};
use serde::de::DeserializeOwned;
use tracing::warn;

use super::{Hit, Hits, SearchBuilder};
use crate::error::Error;

impl SearchBuilder {
    /// Streams all matches, up to the [`limit`](Self::limit).
    ///
    /// The stream reads pages of up to 10,000 records, each at its own revision. So a record whose sort value changes
    /// meanwhile may be missed. A sorted stream remembers its paths, so that no record appears twice.
    pub fn all(self) -> HitStream {
        let mut stream = HitStream {
            left: self.limit.unwrap_or(usize::MAX),
            search: self.with(|search| search.counts = false),
            records: Vec::new().into_iter(),
            next_page: None,
            after: None,
            seen: BTreeSet::new(),
            note_details: Vec::new(),
        };
        stream.prepare_page(stream.search.clone());
        stream
    }
}

/// The stream of records of [`SearchBuilder::all`]. The stream ends after an error.
#[must_use = "nothing is searched until a record is awaited"]
pub struct HitStream {
    search: SearchBuilder,
    /// The maximum number of records in the remaining pages.
    left: usize,
    records: vec::IntoIter<Hit>,
    /// `None`: `records` is the last page.
    next_page: Option<BoxFuture<'static, Result<Hits, Error>>>,
    after: Option<String>,
    /// The stores and paths of the records of a sorted search so far.
    seen: BTreeSet<(Option<StoreName>, String)>,
    note_details: Vec<Note>,
}

impl HitStream {
    /// Returns the next record, or `None` after the last record. This method is cancel safe.
    ///
    /// # Errors
    ///
    /// The errors of the search.
    pub async fn next(&mut self) -> Result<Option<Hit>, Error> {
        self.try_next().await
    }

    /// Collects the remaining records as values of a serde type. Each [note](Self::note_details) is logged as a warning.
    ///
    /// # Errors
    ///
    /// The errors of the search, and of [`Hit::to_type`].
    pub async fn into_types<T: DeserializeOwned>(mut self) -> Result<Vec<T>, Error> {
        let mut values = Vec::new();
        while let Some(hit) = self.next().await? {
            values.push(hit.to_type()?);
        }
        for note in &self.note_details {
            warn!("note about a query: {}", note.message);
        }
        Ok(values)
    }

    /// The [notes](Hits::note_details) of the pages so far.
    #[must_use]
    pub fn note_details(&self) -> &[Note] {
        &self.note_details
    }

    /// Returns the cursor after the newest page. At the end of the stream, `Some` means that the limit has left records
    /// out.
    #[must_use]
    pub fn after(&self) -> Option<&str> {
        self.after.as_deref()
    }

    fn prepare_page(&mut self, search: SearchBuilder) {
        let search = search.limit(self.left.min(SEARCH_RECORDS_MAX));
        self.next_page = Some(Box::pin(search.ask()));
    }

    fn turn_to(&mut self, mut page: Hits) {
        if matches!(&self.search.search, Ok(search) if search.sort.is_some()) {
            let is_new = |hit: &Hit| self.seen.insert((hit.store.clone(), hit.path.to_string()));
            page.records.retain(is_new);
        }
        self.left = self.left.saturating_sub(page.records.len());
        self.records = page.records.into_iter();
        for note in page.note_details {
            if self.note_details.len() < SEARCH_FIELDS_MAX
                && self
                    .note_details
                    .iter()
                    .all(|known| known.message != note.message)
            {
                self.note_details.push(note);
            }
        }
        if let Some(cursor) = &page.after
            && self.left > 0
        {
            self.prepare_page(self.search.clone().after(cursor));
        }
        self.after = page.after;
    }
}

impl Stream for HitStream {
    type Item = Result<Hit, Error>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        while this.records.as_slice().is_empty()
            && let Some(next_page) = &mut this.next_page
        {
            let page = ready!(next_page.as_mut().poll(context));
            this.next_page = None;
            this.turn_to(page?);
        }
        Poll::Ready(this.records.next().map(Ok))
    }
}

impl fmt::Debug for HitStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HitStream")
            .field("search", &self.search)
            .finish_non_exhaustive()
    }
}
