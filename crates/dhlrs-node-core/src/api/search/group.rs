//! A search in a group of stores. It asks each store, and merges their results.

mod live;
mod window;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::Timestamp;
use dhlrs_expr::Formula;
use dhlrs_path::StoreName;
use dhlrs_store::SearchCursor;
use dhlrs_wire::{
    Note, NoteKind, Refusal, RefusalKind, Revision, SEARCH_FIELDS_MAX, SEARCH_RECORDS_MAX, Search,
    SearchPurpose,
};
use futures_util::{StreamExt, stream};
use tokio::time::{Instant, sleep};
use window::{Key, Order, Window};

use super::{Hits, SearchBuilder, SearchTarget};
use crate::api::conversions::IntoSelection;
use crate::api::read::follow::RETRY_MS_MIN;
use crate::api::store_group::{STORES_AT_ONCE_MAX, StoreGroup};
use crate::error::Error;

/// Under this sort all records tie, so their paths decide.
const SORT_BY_PATH: &str = "0";

impl StoreGroup {
    /// Like [`StoreHandle::search`](crate::StoreHandle::search), in all stores of the group. Each
    /// [`Hit`](super::Hit) has its store. Without a sort, and among ties, records are in the order of their paths, and
    /// then of their stores.
    ///
    /// Each store is read at its own revision. A [live query](SearchBuilder::follow) also sees added and removed stores,
    /// and after a write it searches only that store again. [`remove`](SearchBuilder::remove) is refused.
    pub fn search(&self, pattern: impl IntoSelection) -> SearchBuilder {
        SearchBuilder::new(SearchTarget::Group(self.clone()), pattern)
    }
}

/// The merged results of all stores.
pub(super) struct Merge {
    group: StoreGroup,
    search: Search,
    /// The limit that the caller has set.
    limit: Option<usize>,
    timeout: Duration,
    order: Arc<Order>,
    /// Whether the result can change with time alone.
    reads_clock: bool,
    /// The store of the cursor, as hex digits.
    cursor_store: Option<String>,
    /// The last result of each store, without its records.
    parts: BTreeMap<StoreName, Hits>,
    /// The stores that must be searched, or dropped if they are gone.
    due: BTreeSet<StoreName>,
    window: Window,
}

impl Merge {
    pub(super) fn new(group: &StoreGroup, builder: &SearchBuilder) -> Result<Self, Error> {
        let mut search = builder.search.clone()?;
        search.prefers_json = false;
        let invalid = |message: String| Refusal::new(RefusalKind::Invalid, message);
        let parse = |name: &str, text: &str, are_tests| {
            Formula::parse(
                text,
                &search.arguments,
                Timestamp::from_ns(0),
                are_tests,
                true,
            )
            .map_err(|mistake| invalid(format!("{name}:{mistake}")))
        };
        let filter = search.filter.as_deref();
        let filter = filter.map(|text| parse("where", text, true)).transpose()?;
        let sort = search.sort.as_deref().unwrap_or(SORT_BY_PATH).to_owned();
        let keys = parse("sort", &sort, false)?;
        search.sort = Some(sort);
        let mut cursor_store = None;
        if let Some(after) = search.after.take() {
            let (cursor, store) = after.split_once('-').ok_or_else(|| {
                invalid("`after` is not a cursor of a query in several stores".to_owned())
            })?;
            search.after = Some(cursor.to_owned());
            cursor_store = Some(store.to_owned());
        }
        Ok(Self {
            group: group.clone(),
            limit: builder.limit,
            timeout: builder.timeout,
            order: Arc::new(Order {
                keys: keys.order(),
                is_descending: search.is_descending,
            }),
            reads_clock: filter.iter().chain([&keys]).any(Formula::reads_clock),
            cursor_store,
            parts: BTreeMap::new(),
            due: BTreeSet::new(),
            window: Window::new(search.limit as usize),
            search,
        })
    }

    pub(super) async fn ask(mut self) -> Result<Hits, Error> {
        let shared = self.group.shared.clone();
        let _no_move = shared.moving.read().await;
        self.list().await?;
        self.search_due().await
    }

    /// Finds the stores that were added, changed or removed.
    async fn list(&mut self) -> Result<(), Error> {
        let path = self.search.pattern.literal_prefix().into_owned();
        let listed = self.group.list(path, self.timeout).await?;
        let is_gone = |store: &&StoreName| {
            listed
                .binary_search_by_key(store, |own| &own.store)
                .is_err()
        };
        self.due.extend(self.parts.keys().filter(is_gone).cloned());
        let changed = listed.into_iter().filter(|own| {
            self.parts.get(&own.store).map(|part| part.revision) != Some(own.revision)
        });
        self.due.extend(changed.map(|own| own.store));
        Ok(())
    }

    /// Searches the due stores, and those whose further records now belong to the result. After an error, the stores that
    /// were not searched stay due.
    async fn search_due(&mut self) -> Result<Hits, Error> {
        let searches = Vec::from_iter(self.due.iter().map(|store| self.part_of(store)));
        let mut parts = stream::iter(searches).buffer_unordered(STORES_AT_ONCE_MAX);
        while let Some((store, part)) = parts.next().await {
            self.take(&store, part?)?;
        }
        let mut refilled = BTreeSet::new();
        while let Some(store) = self.window.lacking_store()
            && refilled.insert(store.clone())
        {
            let (store, part) = self.part_of(&store).await;
            self.take(&store, part?)?;
        }
        self.result()
    }

    /// Searches one store. `None`: the store is gone.
    fn part_of(
        &self,
        store: &StoreName,
    ) -> impl Future<Output = (StoreName, Result<Option<Hits>, Error>)> + use<> {
        let follows_cursor = |cursor_store: &String| {
            let order = hex(store).cmp(cursor_store);
            self.order.directed(order).is_gt()
        };
        let purpose = SearchPurpose::Part {
            includes_cursor: self.cursor_store.as_ref().is_some_and(follows_cursor),
        };
        let (handle, store) = (self.group.store(store), store.clone());
        let (search, timeout) = (self.search.clone(), self.timeout);
        async move {
            let began = Instant::now();
            let builder = SearchBuilder {
                target: SearchTarget::Store(handle),
                search: Ok(Search { purpose, ..search }),
                limit: None,
                timeout,
                is_default_timeout: false,
            };
            loop {
                // Boxed, because a live query keeps one such future for each store.
                let part = match Box::pin(builder.clone().ask_as(None)).await {
                    Err(error) if error.refusal() == Some(RefusalKind::NoStore) => Ok(None),
                    // A new store is unavailable while it opens.
                    Err(error) if error.is_outage() && began.elapsed() < timeout => {
                        sleep(Duration::from_millis(RETRY_MS_MIN)).await;
                        continue;
                    }
                    part => part.map(Some),
                };
                return (store, part);
            }
        }
    }

    fn take(&mut self, store: &StoreName, part: Option<Hits>) -> Result<(), Error> {
        if self.parts.remove(store).is_some() {
            self.window.remove(store);
        }
        if let Some(mut part) = part {
            let mut records = Vec::new();
            let mut rows = std::mem::take(&mut part.records).into_iter();
            while let Some(mut hit) = rows.next() {
                let cursor = rows.next().and_then(|row| row.row.value);
                let cursor = cursor.as_ref().and_then(|value| value.as_text());
                let key = Key {
                    order: self.order.clone(),
                    cursor: SearchCursor::parse(&self.search, cursor.unwrap_or_default())?,
                    store: store.clone(),
                };
                hit.store = Some(store.clone());
                records.push((key, hit));
            }
            self.window.insert(records, part.more);
            part.after = None;
            self.parts.insert(store.clone(), part);
        }
        self.due.remove(store);
        Ok(())
    }

    fn result(&self) -> Result<Hits, Error> {
        let more = self.window.has_more() || self.parts.values().any(|part| part.more);
        if more && self.search.purpose == SearchPurpose::Whole {
            let message = format!(
                "the result exceeds {SEARCH_RECORDS_MAX} records or 16 MiB: give a limit, or read all matches page by page"
            );
            return Err(Refusal::new(RefusalKind::TooLarge, message).into());
        }
        let rows = Vec::from_iter(self.window.rows());
        let after = match rows.last() {
            Some((key, _)) if more => Some(format!("{}-{}", key.cursor.text()?, hex(&key.store))),
            _ => None,
        };
        let counts = self.parts.values().filter_map(|part| part.count);
        Ok(Hits {
            records: Vec::from_iter(rows.into_iter().map(|(_, hit)| hit.clone())),
            more,
            count: self.search.counts.then(|| counts.sum()),
            after,
            note_details: self.notes(),
            revision: Revision::NONE,
            json_rows: Vec::new(),
            limit: self.limit,
            has_records: self.parts.values().any(|part| part.has_records),
        })
    }

    /// A field is unknown only if each store with records says so.
    fn notes(&self) -> Vec<Note> {
        let parts = || self.parts.values().filter(|part| part.has_records);
        let mut notes = Vec::new();
        for note in parts().flat_map(|part| &part.note_details) {
            if notes.len() < SEARCH_FIELDS_MAX && !notes.contains(note) {
                notes.push(note.clone());
            }
        }
        notes.retain(|note| {
            note.kind != NoteKind::UnknownField
                || parts().all(|part| part.note_details.contains(note))
        });
        notes
    }
}

/// Spells a name for a cursor. The texts have the order of the names.
fn hex(store: &StoreName) -> String {
    String::from_iter(store.as_str().bytes().map(|byte| format!("{byte:02x}")))
}
