//! The conclusions of a type: rows, each with the number of matches that support it.

use dhlrs_bag::{Text, Value};
use dhlrs_expr::{canonical, row_order};
use foldhash::fast::FixedState;
use hashbrown::{HashMap, HashTable, hash_map::Entry};
use smallvec::SmallVec;
use std::hash::BuildHasher;

use super::{
    node::{Delta, Values},
    table::{Slot, Table},
};
use crate::{FactType, label::label};

#[derive(Debug, Default)]
pub(crate) struct Rows {
    by_row: HashTable<Slot>,
    /// The number of supporting matches of each row, indexed by table slot.
    supports: Vec<u32>,
    /// The competing rows, keyed by label. Used only for types that declare a key, or have a time.
    keys: HashMap<Text, Key, FixedState>,
    /// Rows with numbers in their key, grouped by canonical key. Only the greatest row of each entry competes in
    /// `keys`. `2` and `2.0` are the same key, but each keeps its label because stored reactions refer to the label.
    numbered: HashMap<SmallVec<Value, 2>, Rivals, FixedState>,
    /// Rows of a cycle that lost a support in this step.
    doubtful: Vec<Slot>,
    /// The changes that are visible to readers of the store.
    pub(crate) shown: Delta,
    /// Conclusions may be added but not retracted, because a resource limit has stopped a rule that produces them.
    pub(crate) is_frozen: bool,
}

#[derive(Debug, Default)]
struct Key {
    rows: Rivals,
    shown: Option<Slot>,
}

/// Competing rows, in ascending order. Only one takes effect.
#[derive(Debug, Default)]
struct Rivals(SmallVec<Slot, 2>);

impl Rows {
    /// Returns the labels whose rows differ in their first `fields` values, in no fixed order.
    pub(crate) fn contested<'a>(
        &'a self,
        table: &'a Table,
        fields: usize,
    ) -> impl Iterator<Item = &'a Text> {
        let values = move |slot: &Slot| &table.values(*slot)[..fields];
        let all = self
            .keys
            .values()
            .map(|key| &key.rows)
            .chain(self.numbered.values());
        all.filter(move |rivals| rivals.0.first().map(values) != rivals.0.last().map(values))
            .filter_map(|rivals| Some(table.id(rivals.greatest()?)))
    }

    /// Updates the support counts, and reports the added and removed rows.
    pub(crate) fn change(&mut self, fact: &FactType, table: &mut Table, change: &Values) -> Delta {
        let mut touched = Vec::new();
        for row in change.minus.chunks(table.width()) {
            touched.extend(self.support(fact, table, row, false));
        }
        for row in change.plus.chunks(table.width()) {
            touched.extend(self.support(fact, table, row, true));
        }
        touched.sort_unstable();
        touched.dedup();
        let mut out = Delta::default();
        if !competes(fact) {
            for slot in touched {
                let is_there =
                    self.supports[slot as usize] > 0 || self.is_frozen && table.is_present(slot);
                self.show(table, slot, is_there, &mut out);
                if !is_there {
                    self.forget(table, slot);
                }
            }
        } else {
            self.change_keys(fact, table, &touched, &mut out);
        }
        self.shown.append(&out);
        out
    }

    /// Returns the number of matches that support a row.
    pub(crate) fn supports_of(&self, table: &Table, row: &[Value]) -> u32 {
        let hash = FixedState::with_seed(0).hash_one(row);
        let found = self.by_row.find(hash, |slot| table.values(*slot) == row);
        found.map_or(0, |slot| self.supports[*slot as usize])
    }

    // Updates the support count of a row, and returns the row's table slot.
    fn support(
        &mut self,
        fact: &FactType,
        table: &mut Table,
        row: &[Value],
        is_added: bool,
    ) -> Option<Slot> {
        let hash = FixedState::with_seed(0).hash_one(row);
        let found = self
            .by_row
            .find(hash, |slot| table.values(*slot) == row)
            .copied();
        if !is_added {
            let slot = found?;
            let supports = &mut self.supports[slot as usize];
            *supports = supports.saturating_sub(1);
            return Some(slot);
        }
        let slot = found.unwrap_or_else(|| {
            let id = if competes(fact) {
                label(fact, row)
            } else {
                Text::default()
            };
            let slot = table.add(id, row.iter().cloned());
            let hasher = |slot: &Slot| FixedState::with_seed(0).hash_one(table.values(*slot));
            self.by_row.insert_unique(hash, slot, hasher);
            if self.supports.len() <= slot as usize {
                self.supports.resize(slot as usize + 1, 0);
            }
            slot
        });
        self.supports[slot as usize] += 1;
        Some(slot)
    }

    fn change_keys(
        &mut self,
        fact: &FactType,
        table: &mut Table,
        touched: &[Slot],
        out: &mut Delta,
    ) {
        let mut labels: Vec<Text> = Vec::new();
        let mut gone = Vec::new();
        let mut compete = |slot: Slot, is_in: bool| {
            let label = table.id(slot);
            let key = self.keys.entry(label.clone()).or_default();
            key.rows.set(table, slot, is_in);
            labels.push(label.clone());
        };
        for &slot in touched {
            let is_supported = self.supports[slot as usize] > 0;
            if !is_supported {
                gone.push(slot);
            }
            let key = fact.key.iter().map(|field| &table.values(slot)[*field]);
            if !key.clone().any(has_spellings) {
                compete(slot, is_supported);
                continue;
            }
            let mut entry = match self.numbered.entry(key.map(canonical).collect()) {
                Entry::Occupied(entry) => entry,
                vacant => vacant.insert(Rivals::default()),
            };
            let old = entry.get().greatest();
            entry.get_mut().set(table, slot, is_supported);
            let new = entry.get().greatest();
            if new.is_none() {
                entry.remove();
            }
            if old != new {
                old.into_iter().for_each(|slot| compete(slot, false));
                new.into_iter().for_each(|slot| compete(slot, true));
            }
        }
        labels.sort_unstable();
        labels.dedup();
        for label in labels {
            let Some(key) = self.keys.get_mut(&label) else {
                continue;
            };
            let (old, new) = (key.shown, key.rows.greatest());
            if self.is_frozen && old.is_some() {
                continue;
            }
            key.shown = new;
            if new.is_none() {
                self.keys.remove(&label);
            }
            if old == new {
                continue;
            }
            for (slot, is_there) in [(old, false), (new, true)] {
                if let Some(slot) = slot {
                    self.show(table, slot, is_there, out);
                }
            }
        }
        for slot in gone {
            if !table.is_present(slot) {
                self.forget(table, slot);
            }
        }
    }

    fn show(&mut self, table: &mut Table, slot: Slot, is_there: bool, out: &mut Delta) {
        if table.is_present(slot) == is_there {
            return;
        }
        table.set_present(slot, is_there);
        match is_there {
            true => out.plus.push(slot),
            false => out.minus.push(slot),
        }
    }

    fn forget(&mut self, table: &mut Table, slot: Slot) {
        let hash = FixedState::with_seed(0).hash_one(table.values(slot));
        if let Ok(entry) = self.by_row.find_entry(hash, |other| *other == slot) {
            entry.remove();
            table.end(slot);
        }
    }

    /// Retracts each row of a recursive type that loses a supporting match. The remaining supports cannot be trusted
    /// yet, because rows could support each other in a cycle.
    pub(crate) fn doubt(&mut self, fact: &FactType, table: &mut Table, change: &Values) -> Delta {
        let mut out = Delta::default();
        for row in change.minus.chunks(table.width()) {
            if let Some(slot) = self.support(fact, table, row, false) {
                self.show(table, slot, false, &mut out);
                self.doubtful.push(slot);
            }
        }
        self.shown.append(&out);
        out
    }

    /// Re-derives the rows of a recursive type that still have a supporting match. Everything that depended on lost
    /// matches has been retracted by now, so a remaining match is independent of the row itself.
    pub(crate) fn derive_again(&mut self, table: &mut Table) -> Delta {
        let mut out = Delta::default();
        for index in 0..self.doubtful.len() {
            let slot = self.doubtful[index];
            if self.supports[slot as usize] > 0 {
                self.show(table, slot, true, &mut out);
            }
        }
        self.shown.append(&out);
        out
    }

    /// In a cycle: adds rows with a new support.
    pub(crate) fn derive(&mut self, fact: &FactType, table: &mut Table, change: &Values) -> Delta {
        let mut out = Delta::default();
        for row in change.plus.chunks(table.width()) {
            if let Some(slot) = self.support(fact, table, row, true) {
                self.show(table, slot, true, &mut out);
            }
        }
        self.shown.append(&out);
        out
    }

    /// At the end of a cycle, discards the rows that were not re-derived.
    pub(crate) fn settle(&mut self, table: &mut Table) {
        let mut back = Delta::default();
        for slot in std::mem::take(&mut self.doubtful) {
            if self.is_frozen {
                self.show(table, slot, true, &mut back);
            } else if self.supports[slot as usize] == 0 && !table.is_present(slot) {
                self.forget(table, slot);
            }
        }
        // No network node needs this change: a resource limit has stopped all nodes that could read these rows.
        self.shown.append(&back);
    }
}

impl Rivals {
    fn set(&mut self, table: &Table, slot: Slot, is_in: bool) {
        let order = |other: &Slot| row_order(table.values(*other), table.values(slot));
        match self.0.binary_search_by(order) {
            Ok(at) if !is_in => drop(self.0.remove(at)),
            Err(at) if is_in => self.0.insert(at, slot),
            _ => {}
        }
    }

    fn greatest(&self) -> Option<Slot> {
        self.0.last().copied()
    }
}

// Whether several rows of a type can have one label. Of rows that differ only in their time, the latest wins.
const fn competes(fact: &FactType) -> bool {
    !fact.key.is_empty() || fact.has_time
}

// Whether an equal value can have a different label, as with `2` and `2.0`.
const fn has_spellings(value: &Value) -> bool {
    matches!(
        value,
        Value::Int(_) | Value::Float(_) | Value::Decimal(_) | Value::List(_)
    )
}
