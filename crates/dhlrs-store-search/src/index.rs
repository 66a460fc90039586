//! Ordered indexes on one field of the records in a bag. The indexes track the published tree, and are never logged.
//!
//! A published tree is never rolled back, so rollbacks and merges need no code here.

pub(crate) mod entries;
pub(crate) mod walk;

use std::sync::Arc;

use dhlrs_bag::{Attributes, BagNode, Change, Timestamp, Tree, Value};
use dhlrs_expr::{FieldTest, Formula, RecordField, value_order};
use dhlrs_path::Pattern;
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_wire::IndexReport;
use entries::{Entries, Entry, Span};

use crate::order::{cut_text, is_near_cut};
use crate::records::bag_of;
use crate::touched::{Touched, TreePair};

/// The declaration of an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexedField {
    // The indexed records. Invariant: the pattern has the form `BAG.*`.
    pub pattern: Pattern,
    /// The name for [`RecordField::new`].
    pub(crate) field: String,
}

/// An index on one field. Cloning is `O(1)`, and later changes do not affect the clone.
#[derive(Clone, Debug)]
pub(crate) struct Index {
    pub(crate) declared: Arc<IndexedField>,
    pub(crate) entries: Entries,
    /// The number of records whose field has a resolver and no cached value. The index would skip them.
    pub(crate) unresolved: usize,
    /// The number of records whose entry is null because their field has a value that a formula cannot use.
    mismatches: usize,
}

impl IndexedField {
    /// # Errors
    ///
    /// [`Config`](StoreErrorKind::Config) if the pattern is not `BAG.*`, or `field` is not one field.
    pub fn parse(pattern: &str, field: &str) -> Result<Self, StoreError> {
        let wrong = |what: String| StoreError::new(StoreErrorKind::Config, what);
        let parsed = Pattern::parse(pattern).ok();
        let pattern = parsed
            .filter(|pattern| pattern.query().is_none() && bag_of(pattern).is_some())
            .ok_or_else(|| {
                wrong(format!(
                    "an index must cover the records of one bag, such as `orders.*`, not `{pattern}`"
                ))
            })?;
        let sort = Formula::parse(
            field,
            &Attributes::new(),
            Timestamp::from_ns(0),
            false,
            false,
        )
        .ok();
        let sort =
            sort.filter(|sort| sort.order().has_one_key() && !sort.order().begins_downwards());
        let name = sort.as_ref().and_then(Formula::first_field).ok_or_else(|| {
            wrong(format!(
                "an index must cover one field, such as `total`, `customer.city`, `fold(name)` or `field(\"e-mail\")`, not `{field}`"
            ))
        })?;
        Ok(Self {
            pattern,
            field: name.to_owned(),
        })
    }
}

impl Index {
    /// Builds the index in `O(n log n)`.
    pub(crate) fn new(declared: Arc<IndexedField>, tree: &Tree) -> Self {
        let mut field = RecordField::new(&declared.field);
        let bag = tree.node(&declared.pattern.literal_prefix());
        let mut unresolved = 0;
        let mut mismatches = 0;
        let entries = bag.iter().flat_map(BagNode::children).map(|record| {
            unresolved += usize::from(field.is_unresolved(record));
            mismatches += usize::from(field.hides_mismatch(record));
            entry(&mut field, record)
        });
        let entries = Entries::new(entries.collect());
        Self {
            declared,
            entries,
            unresolved,
            mismatches,
        }
    }

    pub(crate) fn rebuild(&mut self, tree: &Tree) {
        *self = Self::new(self.declared.clone(), tree);
    }

    pub(crate) fn follow<'a>(
        &mut self,
        trees: TreePair<'_>,
        changes: impl Iterator<Item = &'a Change>,
    ) {
        let touched = Touched::by(&self.declared.pattern, changes);
        if touched.is_replaced {
            return self.rebuild(trees[1]);
        }
        if touched.records.is_empty() {
            return;
        }
        let mut field = RecordField::new(&self.declared.field);
        for path in touched.records.values() {
            let records = trees.map(|tree| tree.node(path));
            let [was_unresolved, is_unresolved] =
                records.map(|record| record.is_some_and(|record| field.is_unresolved(record)));
            self.unresolved += usize::from(is_unresolved);
            self.unresolved = self.unresolved.saturating_sub(was_unresolved.into());
            let [was_mismatch, is_mismatch] =
                records.map(|record| record.is_some_and(|record| field.hides_mismatch(record)));
            self.mismatches += usize::from(is_mismatch);
            self.mismatches = self.mismatches.saturating_sub(was_mismatch.into());
            let [old, new] = records.map(|record| Some(entry(&mut field, record?)));
            if matches!((&old, &new), (Some(old), Some(new)) if old.value == new.value) {
                continue;
            }
            let was_indexed = old.is_none_or(|old| self.entries.remove(&old));
            debug_assert!(was_indexed, "the index has missed a change of {path}");
            if !was_indexed {
                return self.rebuild(trees[1]);
            }
            if let Some(new) = new {
                self.entries.insert(new);
            }
        }
    }

    /// Returns the entries that may pass all tests. `None`: no test narrows the range.
    pub(crate) fn span_of(&self, tests: &[FieldTest]) -> Option<Span> {
        let own = tests
            .iter()
            .filter(|test| test.field == self.declared.field);
        // Truncation keeps equal strings equal, but can change the order of unequal strings.
        let usable = own.filter(|test| test.is_equality() || !is_near_cut(&test.constant[0]));
        usable.cloned().fold(None, |span, mut test| {
            test.constant.iter_mut().for_each(cut_text);
            let span = span.unwrap_or_else(|| self.entries.all());
            Some(self.entries.narrow(&span, |value| test.locate(value)))
        })
    }

    /// Returns the entries with the least and the greatest value, apart from null. Values are ordered by type, so these
    /// two reveal whether all values have one type.
    pub(crate) fn ends(&self) -> impl Iterator<Item = &Entry> + Clone {
        let all = self.entries.all();
        let first = self.entries.partition(&all, |entry| entry.value.is_null());
        let least = self.entries.iter(&(first..all.end)).next();
        least.into_iter().chain(self.entries.iter(&all).next_back())
    }

    /// Whether no record has a type mismatch in those of the tests that concern the indexed field.
    pub(crate) fn fits<'t>(&self, tests: impl Iterator<Item = &'t FieldTest>) -> bool {
        let ends = self.ends();
        let mut own = tests.filter(|test| test.field == self.declared.field);
        own.all(|test| {
            self.mismatches == 0 && ends.clone().all(|end| test.accepts_type_of(&end.value))
        })
    }

    pub(crate) fn report(&self) -> IndexReport {
        let entries = &self.entries;
        let nulls = entries.narrow(&entries.all(), |value| value_order(value, &Value::Null));
        IndexReport {
            pattern: self.declared.pattern.to_string(),
            field: RecordField::new(&self.declared.field).spelling(),
            records: entries.len() as u64,
            values: (entries.len() - entries.count(&nulls)) as u64,
            bytes: entries.bytes() as u64,
        }
    }
}

fn entry(field: &mut RecordField, record: BagNode<'_>) -> Entry {
    let mut value = field.value(record);
    cut_text(&mut value);
    Entry {
        value,
        label: record.label().clone(),
    }
}
