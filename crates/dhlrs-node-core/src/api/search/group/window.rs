//! The first records of several stores. It holds one page, however many stores have matches.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_bag::Content;
use dhlrs_expr::SortOrder;
use dhlrs_path::StoreName;
use dhlrs_store::SearchCursor;

use crate::api::search::Hit;

/// The maximum size of the records, as in the result of one store.
const WINDOW_BYTES_MAX: usize = 16 << 20;

pub(super) struct Order {
    pub(super) keys: SortOrder,
    pub(super) is_descending: bool,
}

/// The position of a record among those of all stores. The path precedes the store, so that a moved record keeps its
/// position.
#[derive(Clone)]
pub(super) struct Key {
    pub(super) order: Arc<Order>,
    pub(super) cursor: SearchCursor,
    pub(super) store: StoreName,
}

pub(super) struct Window {
    rows_max: usize,
    rows: BTreeMap<Key, Hit>,
    bytes: usize,
    /// For each store with further matches, a key that none of these matches precedes.
    rests: BTreeMap<StoreName, Key>,
    /// The values of `rests`.
    sorted_rests: BTreeSet<Key>,
}

impl Window {
    pub(super) const fn new(rows_max: usize) -> Self {
        Self {
            rows_max,
            rows: BTreeMap::new(),
            bytes: 0,
            rests: BTreeMap::new(),
            sorted_rests: BTreeSet::new(),
        }
    }

    /// Adds the first matches of a store that the window does not hold.
    pub(super) fn insert(&mut self, records: Vec<(Key, Hit)>, has_more: bool) {
        if let Some((last, _)) = records.last().filter(|_| has_more) {
            self.set_rest(last.clone());
        }
        self.bytes += records.iter().map(|(_, hit)| bytes_of(hit)).sum::<usize>();
        self.rows.extend(records);
        while (self.rows.len() > self.rows_max
            || self.bytes > WINDOW_BYTES_MAX && self.rows.len() > 1)
            && let Some((key, hit)) = self.rows.pop_last()
        {
            self.bytes -= bytes_of(&hit);
            self.set_rest(key);
        }
    }

    pub(super) fn remove(&mut self, store: &StoreName) {
        for (_, hit) in self.rows.extract_if(.., |key, _| key.store == *store) {
            self.bytes -= bytes_of(&hit);
        }
        if let Some(rest) = self.rests.remove(store) {
            self.sorted_rests.remove(&rest);
        }
    }

    /// Returns a store whose further matches may belong into the window.
    pub(super) fn lacking_store(&self) -> Option<StoreName> {
        let rest = self.sorted_rests.first()?;
        let is_passed = self
            .rows
            .last_key_value()
            .is_some_and(|(last, _)| rest < last);
        (is_passed || self.rows.len() < self.rows_max).then(|| rest.store.clone())
    }

    /// Returns the records up to the first position at which a match may be missing.
    pub(super) fn rows(&self) -> impl Iterator<Item = (&Key, &Hit)> {
        let rest = self.sorted_rests.first();
        self.rows
            .iter()
            .take_while(move |(key, _)| rest.is_none_or(|rest| *key <= rest))
    }

    pub(super) fn has_more(&self) -> bool {
        !self.rests.is_empty()
    }

    fn set_rest(&mut self, key: Key) {
        if let Some(old) = self.rests.insert(key.store.clone(), key.clone()) {
            self.sorted_rests.remove(&old);
        }
        self.sorted_rests.insert(key);
    }
}

fn bytes_of(hit: &Hit) -> usize {
    match &hit.content {
        Content::Branch(branch) => hit.row.encoded_bytes() + branch.encoded_bytes(),
        Content::Value(_) => hit.row.encoded_bytes(),
    }
}

impl Order {
    pub(super) const fn directed(&self, ascending: Ordering) -> Ordering {
        if self.is_descending {
            ascending.reverse()
        } else {
            ascending
        }
    }
}

impl Ord for Key {
    fn cmp(&self, other: &Self) -> Ordering {
        let in_store = self.cursor.compare(&other.cursor, &self.order.keys);
        self.order
            .directed(in_store.then_with(|| self.store.cmp(&other.store)))
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Key {}
