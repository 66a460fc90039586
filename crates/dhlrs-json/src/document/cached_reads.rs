//! The reads of one plan, so that the steps of a transaction share them.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use dhlrs_path::Path;
use uuid::Uuid;

use super::{Old, OldContent, Pending, PlanError};
use crate::FoundConflict;

/// The results, by path and depth.
type Results = BTreeMap<(String, u16), Option<Old>>;

pub(super) struct CachedReads<'a, E> {
    store: &'a dyn OldContent<E>,
    results: Mutex<Results>,
    is_replica: OnceLock<bool>,
}

impl<'a, E> CachedReads<'a, E> {
    pub(super) fn new(store: &'a dyn OldContent<E>) -> Self {
        Self {
            store,
            results: Mutex::default(),
            is_replica: OnceLock::new(),
        }
    }

    /// The number of different reads so far.
    pub(super) fn sent(&self) -> usize {
        self.results().len()
    }

    fn results(&self) -> MutexGuard<'_, Results> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<E: PlanError> OldContent<E> for CachedReads<'_, E> {
    fn read<'a>(&'a self, path: &'a Path<'_>, levels: u16) -> Pending<'a, Option<Old>, E> {
        Box::pin(async move {
            let key = (path.to_string(), levels);
            if let Some(known) = self.results().get(&key) {
                return Ok(known.clone());
            }
            let old = self.store.read(path, levels).await?;
            self.results().insert(key, old.clone());
            Ok(old)
        })
    }

    fn is_replica(&self) -> Pending<'_, bool, E> {
        Box::pin(async {
            if let Some(known) = self.is_replica.get() {
                return Ok(*known);
            }
            let is_replica = self.store.is_replica().await?;
            Ok(*self.is_replica.get_or_init(|| is_replica))
        })
    }

    fn conflicts<'a>(&'a self, path: &'a Path<'static>) -> Pending<'a, Vec<FoundConflict>, E> {
        self.store.conflicts(path)
    }

    fn new_label(&self) -> Uuid {
        self.store.new_label()
    }
}
