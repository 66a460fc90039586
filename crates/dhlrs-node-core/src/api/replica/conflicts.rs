//! The conflicts of a replicated store.

use std::time::Duration;

use dhlrs_bag::Attributes;
use dhlrs_json::{FoundConflict, Listing};
use dhlrs_path::{ParsePathError, Path};
use dhlrs_wire::{Refusal, RefusalKind, StoreRevision, views};
use futures_util::{StreamExt, stream};

use crate::api::conversions::IntoPath;
use crate::api::replica::with_cut;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_group::{STORES_AT_ONCE_MAX, StoreGroup};
use crate::api::store_handle::{DEFAULT_TIMEOUT, StoreHandle};
use crate::api::write::WriteBuilder;
use crate::error::Error;

/// The maximum number of conflicts in the listing of a group.
const CONFLICTS_MAX: usize = 100_000;

impl StoreHandle {
    /// Lists the conflicts at and below a path of a replicated store, in document order: concurrent values, hidden
    /// values, labels that two children claim, equal ids in a list, and then records that were removed during an edit. A
    /// missing bag node without conflicts is refused as `Missing`. Costs O(bag nodes below the path).
    pub fn conflicts(&self, path: impl IntoPath) -> ConflictsBuilder {
        ConflictsBuilder {
            options: RequestOptions::of(self),
            path: path.into_path(),
        }
    }

    /// Returns the number of open conflicts.
    #[doc(hidden)]
    pub async fn conflict_count(&self, timeout: Duration) -> Result<u64, Error> {
        let mut options = RequestOptions::of(self);
        options.named_timeout = Some(timeout);
        let rows = options
            .view(views::CONFLICT_COUNT, Path::ROOT, Attributes::new())
            .await?;
        let count = rows
            .first()
            .and_then(|row| row.value.as_ref()?.as_int()?.try_into().ok());
        count.ok_or_else(Error::unexpected)
    }

    /// Writes back the [`record`](FoundConflict::record) of a conflict with its attributes and files, and closes the
    /// conflict on all replicas. It is refused as `Exists` if the path is in use again, and as `Missing` if there is no such
    /// conflict, or if the list or record around the path is gone.
    pub fn restore_record(&self, path: impl IntoPath) -> WriteBuilder {
        self.settle(path, true)
    }

    /// Closes the conflicts of the removed records at and below a path on all replicas. The records stay removed.
    pub fn dismiss_records(&self, path: impl IntoPath) -> WriteBuilder {
        self.settle(path, false)
    }

    fn settle(&self, path: impl IntoPath, restores: bool) -> WriteBuilder {
        match path.into_path() {
            Ok(path) => self.transaction(Vec::new()).settling(path, restores),
            Err(error) => WriteBuilder::new(self.clone(), Err(error.into()), true),
        }
    }
}

impl StoreGroup {
    /// Lists the [conflicts](StoreHandle::conflicts) at and below a path of each replicated store, in the order of the
    /// stores' names. Each conflict has its [`store`](FoundConflict::store).
    ///
    /// # Errors
    ///
    /// The errors of one store, and `TooLarge` beyond 100,000 conflicts.
    pub async fn conflicts(&self, path: impl IntoPath) -> Result<Listing<FoundConflict>, Error> {
        use RefusalKind::{Missing, NoStore, Unsupported};

        let path = path.into_path()?;
        let stores = self.list(path.clone(), DEFAULT_TIMEOUT).await?;
        let asked = stores.into_iter().map(|StoreRevision { store, .. }| {
            let conflicts = self.store(&store).conflicts(&path);
            async move { (store, conflicts.listing().await) }
        });
        let mut listings = stream::iter(Vec::from_iter(asked)).buffered(STORES_AT_ONCE_MAX);
        let mut all = Listing::new(Vec::new(), &[]);
        while let Some((store, listing)) = listings.next().await {
            let listing = match listing {
                Err(error) if matches!(error.refusal(), Some(Missing | NoStore | Unsupported)) => {
                    continue;
                }
                listing => listing?,
            };
            all.incomplete_until = all.incomplete_until.max(listing.incomplete_until);
            for mut conflict in listing.rows {
                conflict.store = Some(store.clone());
                all.rows.push(conflict);
            }
            if all.rows.len() > CONFLICTS_MAX {
                let message = format!(
                    "{} has more than {CONFLICTS_MAX} conflicts: give a longer prefix or path",
                    self.prefix
                );
                return Err(Refusal::new(RefusalKind::TooLarge, message).into());
            }
        }
        Ok(all)
    }
}

request_builder! {
    /// A request for conflicts.
    ConflictsBuilder { path: Result<Path<'static>, ParsePathError> } -> Vec<FoundConflict>
}

impl ConflictsBuilder {
    /// Reads the conflicts, and reports whether earlier conflicts may be missing. They may be missing if the replica
    /// was initialised from a compaction point.
    ///
    /// # Errors
    ///
    /// The same errors as when the builder is awaited directly.
    pub async fn listing(self) -> Result<Listing<FoundConflict>, Error> {
        let rows = self.rows().await?;
        with_cut(&self.options, rows, views::CONFLICTS_CUT, Attributes::new()).await
    }

    async fn ask(self) -> Result<Vec<FoundConflict>, Error> {
        self.rows().await
    }

    async fn rows(&self) -> Result<Vec<FoundConflict>, Error> {
        let rows = self
            .options
            .view(views::CONFLICTS, self.path.clone()?, Attributes::new())
            .await?;
        FoundConflict::of_rows(&rows).ok_or_else(Error::unexpected)
    }
}
