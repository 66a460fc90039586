//! Searches: the records at a pattern, filtered and sorted by their store.

mod group;
mod hits;
mod live_query;
mod removal;
mod stream;

use std::time::Duration;

use dhlrs_bag::{Attributes, Name, Value};
use dhlrs_json::query::ask_for_more;
use dhlrs_wire::{
    LiveSearch, Refusal, RefusalKind, Reply, Request, SEARCH_FIELDS_MAX, SEARCH_RECORDS_MAX,
    Search, SearchPurpose, Searched, Selection,
};
use futures_util::future::BoxFuture;
use group::Merge;
pub use hits::{Hit, Hits};
pub use live_query::{FollowedSearch, SearchFollower};
pub use removal::Removed;
pub use stream::HitStream;

use crate::api::conversions::IntoSelection;
use crate::api::read::rows::RowStream;
use crate::api::store_group::StoreGroup;
use crate::api::store_handle::{DEFAULT_TIMEOUT_MS, StoreHandle};
use crate::error::{Error, ErrorKind};

impl StoreHandle {
    /// Finds the records that match a pattern such as `orders.*`, all at one revision. Without an
    /// [index](crate::StoreOptions::index), the store's process examines them one by one, and keeps serving meanwhile.
    ///
    /// ```
    #[doc = example_with_store!()]
    /// store.set("orders.o1.total", 12).await?;
    /// store.set("orders.o2.total", 90).await?;
    /// let large = store.search("orders.*").filter("total > $least").argument("least", 50).counted().await?;
    /// assert_eq!(large.count, Some(1));
    /// # Ok(()) }
    /// ```
    pub fn search(&self, pattern: impl IntoSelection) -> SearchBuilder {
        SearchBuilder::new(SearchTarget::Store(self.clone()), pattern)
    }
}

/// A pending search.
#[derive(Clone, Debug)]
#[must_use = "nothing is searched until this is awaited"]
pub struct SearchBuilder {
    target: SearchTarget,
    search: Result<Search, Error>,
    /// The limit that the caller has set.
    limit: Option<usize>,
    timeout: Duration,
    is_default_timeout: bool,
}

#[derive(Clone, Debug)]
enum SearchTarget {
    Store(StoreHandle),
    Group(StoreGroup),
}

impl SearchBuilder {
    fn new(target: SearchTarget, pattern: impl IntoSelection) -> Self {
        let search = match pattern.into_selection() {
            Ok(Selection::Pattern(pattern)) if pattern.as_path().is_none() => Ok(Search {
                pattern,
                filter: None,
                sort: None,
                arguments: Attributes::new(),
                is_descending: false,
                fields: Vec::new(),
                is_shallow: false,
                prefers_json: false,
                counts: false,
                limit: SEARCH_RECORDS_MAX as u32,
                purpose: SearchPurpose::Whole,
                after: None,
            }),
            Ok(_) => Err(Error::new(
                ErrorKind::BadPath,
                "a query needs a pattern: `orders.*` matches the records in the bag `orders`",
            )),
            Err(error) => Err(error.into()),
        };
        Self {
            target,
            search,
            limit: None,
            timeout: Duration::from_millis(DEFAULT_TIMEOUT_MS),
            is_default_timeout: true,
        }
    }

    /// Keeps the records for which this expression of the rule language is true, such as `total > $least`. If called
    /// several times, all expressions must be true.
    pub fn filter(self, expression: &str) -> Self {
        self.with(|search| add_expression(&mut search.filter, expression))
    }

    /// Binds a value to `$name`. Pass user input this way to prevent injection.
    pub fn argument(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.search = self.search.and_then(|mut search| {
            search.arguments.insert(Name::new(name)?, value.into());
            Ok(search)
        });
        self
    }

    /// Sorts by a field or an expression, in descending order if it begins with `-`. Further calls break ties. By default,
    /// records are in tree order.
    pub fn sort(self, expression: &str) -> Self {
        self.with(|search| add_expression(&mut search.sort, expression))
    }

    /// Reverses the order.
    pub fn descending(self) -> Self {
        self.with(|search| search.is_descending = true)
    }

    /// Returns only these paths of each record.
    pub fn fields(self, paths: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.with(|search| search.fields.extend(paths.into_iter().map(Into::into)))
    }

    /// Returns the records without their descendants.
    #[doc(hidden)]
    pub fn shallow(self) -> Self {
        self.with(|search| search.is_shallow = true)
    }

    /// Returns a search for the records that [`remove`](Self::remove) would remove, without their descendants. It fails
    /// if the store would refuse the removal.
    #[doc(hidden)]
    pub async fn for_removal(self) -> Result<Self, Error> {
        self.store()?;
        let search = self
            .shallow()
            .with(|search| search.purpose = SearchPurpose::Removal);
        // The store checks all matches of a counted search. Without any record in the result, it would skip the sort.
        search.clone().counted().limit(1).ask().await?;
        Ok(search)
    }

    /// Lets a local store return [`Hits::json_rows`] instead of records.
    #[doc(hidden)]
    pub fn preferring_json(self) -> Self {
        self.with(|search| search.prefers_json = true)
    }

    /// Returns at most this many records: up to 10,000. Without a limit, the search returns all matches, and fails with
    /// `TooLarge` if they exceed 10,000 records or 16 MiB. [`all`](Self::all) has no such bound.
    pub fn limit(mut self, records: usize) -> Self {
        self.limit = Some(records);
        self.with(|search| {
            search.limit = records.try_into().unwrap_or(u32::MAX);
            if search.purpose == SearchPurpose::Whole {
                search.purpose = SearchPurpose::Page;
            }
        })
    }

    /// Continues after an earlier page, given its cursor [`Hits::after`].
    pub fn after(self, cursor: impl Into<String>) -> Self {
        self.with(|search| search.after = Some(cursor.into()))
    }

    /// Also counts all matches, in [`Hits::count`]. With a limit of 0, it only counts.
    pub fn counted(self) -> Self {
        self.with(|search| search.counts = true)
    }

    /// How long to wait for each answer of the store.
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self.is_default_timeout = false;
        self
    }

    fn with(mut self, change: impl FnOnce(&mut Search)) -> Self {
        if let Ok(search) = &mut self.search {
            change(search);
        }
        self
    }

    /// Like `await`, but does not log the notes.
    #[doc(hidden)]
    pub async fn ask(self) -> Result<Hits, Error> {
        match &self.target {
            SearchTarget::Store(_) => self.ask_as(None).await,
            SearchTarget::Group(group) => Box::pin(Merge::new(group, &self)?.ask()).await,
        }
    }

    fn store(&self) -> Result<&StoreHandle, Error> {
        match &self.target {
            SearchTarget::Store(store) => Ok(store),
            SearchTarget::Group(group) => {
                let message = format!("this call needs one store, not {}", group.prefix);
                Err(Refusal::new(RefusalKind::Invalid, message).into())
            }
        }
    }

    /// Runs the search. `token` identifies the live query that the search belongs to, if any.
    async fn ask_as(self, token: Option<u64>) -> Result<Hits, Error> {
        let mut search = self.search.clone()?;
        let has_more = ask_for_more(&mut search);
        let mut searched = self.send(search, token).await?;
        let more = has_more(&mut searched);
        let Searched {
            page,
            count,
            after,
            notes,
            has_records,
            json_rows,
        } = searched;
        let revision = page.revision;
        let records = Hit::all(RowStream::new(self.store()?.clone(), self.timeout, page)).await?;
        Ok(Hits {
            records,
            json_rows,
            more,
            count,
            after,

            note_details: notes,
            revision,
            limit: self.limit,
            has_records,
        })
    }

    async fn send(&self, search: Search, token: Option<u64>) -> Result<Searched, Error> {
        check_size(&search)?;
        let request = match token {
            Some(token) => Request::SearchAgain(Box::new(LiveSearch { token, search })),
            None => Request::Search(Box::new(search)),
        };
        let Reply::Searched(searched) = self.store()?.ask(request, self.timeout).await? else {
            return Err(Error::unexpected());
        };
        Ok(*searched)
    }
}

fn check_size(search: &Search) -> Result<(), Error> {
    if search.fields.len().max(search.arguments.len()) > SEARCH_FIELDS_MAX {
        return Err(Refusal::new(
            RefusalKind::TooLarge,
            format!("a query can have at most {SEARCH_FIELDS_MAX} fields and arguments"),
        )
        .into());
    }
    Ok(())
}

/// A line break terminates any trailing comment in the expression.
fn add_expression(list: &mut Option<String>, expression: &str) {
    *list = Some(
        list.take()
            .map(|earlier| earlier + "\n,")
            .unwrap_or_default()
            + expression,
    );
}

impl IntoFuture for SearchBuilder {
    type Output = Result<Hits, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let shared = match &self.target {
                SearchTarget::Store(store) => store.shared.clone(),
                SearchTarget::Group(group) => group.shared.clone(),
            };
            let hits = self.ask().await?;
            shared.notes.log(&hits.note_details);
            Ok(hits)
        })
    }
}
