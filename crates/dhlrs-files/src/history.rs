//! Reads the history of a store from a backup or a data directory, and writes histories as CSV.

pub(crate) mod table;

use std::path::Path as FilePath;
use std::sync::Arc;

use dhlrs_json::Listing;
use dhlrs_node_core::{Error, attribution_source, log_source};
use dhlrs_path::{NodeName, Path, StoreAddress, StoreName};
use dhlrs_storage::{KeptHistory, OsVfs};
use dhlrs_store::{ChangeLogReader, LogSource, PastEvents, ReplayCache};
use dhlrs_wire::{Attribution, ChangeLogPager, EventRow, HistoryFilter, LoggedChange, Refusal};

use crate::error::{FileError, FileErrorKind};
use crate::past::{StoreFiles, data_dir};

/// The history in the files of a store. The node may be running. All calls block.
#[doc(hidden)]
#[derive(Debug)]
pub enum StoredHistory {
    Events(StoredEvents),
    Changes(StoredChanges),
}

#[doc(hidden)]
#[derive(Debug)]
pub struct StoredEvents(Box<PastEvents>);

#[doc(hidden)]
#[derive(Debug)]
pub struct StoredChanges {
    reader: ChangeLogReader,
    cache: Box<ReplayCache>,
}

impl StoredHistory {
    /// # Errors
    ///
    /// The directory has no such store, or its log cannot be read.
    pub fn open(dir: &FilePath, store: &StoreName) -> Result<Self, FileError> {
        let files = StoreFiles::open(&data_dir(dir)?, store, &Path::ROOT)?;
        let dir = data_dir(&files.dir)?;
        let log = files.source.clone();
        let attributions = attribution_source(dir.attributions(store.as_str())?);
        if !files.is_strong {
            let newest = files.log.read_newest();
            let events = newest
                .map_err(|cause| files.unreadable(&cause))?
                .into_events(log.clone(), attributions.clone());
            if let Some(events) = events.map_err(|cause| files.unreadable(&cause))? {
                return Ok(Self::Events(StoredEvents(Box::new(events))));
            }
        }
        let node = NodeName::new("past", "past")
            .map_err(|cause| FileError::of(FileErrorKind::Bug, cause))?;
        let reader = ChangeLogReader {
            store: StoreAddress::new(node, store.clone()),
            log,
            attributions: (!files.is_strong).then_some(attributions),
            revision_max: None,
            memory_bytes_max: u64::MAX,
        };
        let cache = Box::default();
        Ok(Self::Changes(StoredChanges { reader, cache }))
    }
}

impl StoredEvents {
    /// Returns the events, and the attribution of each.
    ///
    /// # Errors
    ///
    /// As for the history of a running replica.
    pub fn list(
        &self,
        filter: &HistoryFilter,
    ) -> Result<(Listing<EventRow>, Vec<Attribution>), FileError> {
        let (rows, cut) = self.0.rows(filter).map_err(refused)?;
        let attributions = self.0.attributions(&rows).map_err(refused)?;
        let mut listing = Listing::new(rows, &[]);
        listing.incomplete_until = cut;
        Ok((listing, attributions))
    }
}

impl StoredChanges {
    /// Returns the pager's next changes. `None`: there are no more pages.
    ///
    /// # Errors
    ///
    /// A file cannot be read.
    pub fn next(
        &mut self,
        pager: &mut ChangeLogPager,
    ) -> Result<Option<Vec<LoggedChange>>, FileError> {
        let Some(request) = pager.request.clone() else {
            return Ok(None);
        };
        let page = self
            .reader
            .page(request, &mut self.cache)
            .map_err(refused)?;
        Ok(Some(pager.take(page)))
    }
}

#[cfg_attr(
    not(feature = "cluster"),
    expect(unused_variables, reason = "only members have strong stores")
)]
pub(crate) fn source(
    files: KeptHistory<OsVfs>,
    store: &StoreName,
    is_strong: bool,
) -> Arc<dyn LogSource> {
    #[cfg(feature = "cluster")]
    if is_strong {
        return dhlrs_raft::member_log_source(files, store.clone());
    }
    log_source(files)
}

fn refused(refusal: Refusal) -> FileError {
    Error::from(refusal).into()
}
