//! The indexes of one store, and hints about missing indexes.

use std::sync::Arc;

use dhlrs_bag::{Changes, Tree};
use dhlrs_expr::RecordField;
use dhlrs_path::{Pattern, StoreName};
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_wire::IndexReport;

use crate::index::{Index, IndexedField};
use crate::touched::TreePair;

/// The maximum number of indexes per store, and of missing indexes that are reported in the log.
const INDEXES_MAX: usize = 64;
/// The memory of an entry, with the spare room of its chunk.
const ENTRY_BYTES: u64 = 72;

#[derive(Debug, Default)]
pub struct Indexes {
    all: Vec<Index>,
    /// The missing indexes that were already reported in the log. `None`: the driver offers no indexes, as in a
    /// browser.
    advised: Option<Vec<IndexedField>>,
}

impl Indexes {
    pub fn new(fields: Vec<IndexedField>, tree: &Tree) -> Result<Self, StoreError> {
        if fields.len() > INDEXES_MAX {
            let what = format!(
                "too many indexes for one store: {}, limit {INDEXES_MAX}",
                fields.len()
            );
            return Err(StoreError::new(StoreErrorKind::Config, what));
        }
        let mut all = Vec::<Index>::new();
        for field in fields {
            if all.iter().all(|index| *index.declared != field) {
                all.push(Index::new(Arc::new(field), tree));
            }
        }
        Ok(Self {
            all,
            advised: Some(Vec::new()),
        })
    }

    pub const fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub fn rebuild(&mut self, tree: &Tree) {
        self.all.iter_mut().for_each(|index| index.rebuild(tree));
    }

    pub fn follow<'a>(
        &mut self,
        trees: TreePair<'_>,
        revisions: &(impl Iterator<Item = &'a Changes> + Clone),
    ) {
        for index in &mut self.all {
            index.follow(trees, revisions.clone().flat_map(|changes| &changes.list));
        }
    }

    pub(crate) fn of(&self, pattern: &Pattern) -> Vec<Index> {
        self.all
            .iter()
            .filter(|index| index.declared.pattern == *pattern)
            .cloned()
            .collect()
    }

    pub fn memory_bytes(&self) -> u64 {
        self.all
            .iter()
            .map(|index| index.entries.len() as u64 * ENTRY_BYTES)
            .sum()
    }

    pub fn reports(&self) -> Vec<IndexReport> {
        self.all.iter().map(|index| index.report()).collect()
    }

    /// Returns the log line that suggests an index after a slow search. `None`: the line was already logged.
    pub(crate) fn advise(&mut self, store: &StoreName, missing: IndexedField) -> Option<String> {
        let advised = self.advised.as_mut()?;
        if advised.len() >= INDEXES_MAX || advised.contains(&missing) {
            return None;
        }
        let pattern = &missing.pattern;
        let field = RecordField::new(&missing.field).spelling();
        let line = format!(
            "a query of {pattern} is slow without an index: add --index '{store}/{pattern}:{field}', or `StoreOptions::index`"
        );
        advised.push(missing);
        Some(line)
    }
}
