//! Incremental grouping of facts, which also supports removing a fact from its group.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, btree_map::Range},
    hash::{BuildHasher, Hash, Hasher},
    mem::replace,
};

use dhlrs_bag::{LIST_ITEMS_MAX, List, Text, Value};
use dhlrs_expr::{alike, convert, hash_value, is_nan, row_order, total_order};
use foldhash::fast::FixedState;
use hashbrown::HashTable;
use smallvec::SmallVec;

use super::{
    memory::Memory,
    node::{Delta, Grouping, Slots},
    table::{Slot, Table},
    view::Tuple,
};
use crate::{
    FieldKind,
    exact_sum::ExactSum,
    rules::{Reducer, Take},
};

#[derive(Debug)]
pub(crate) struct Groups {
    pub(crate) left: Memory,
    pub(crate) right: Memory,
    groups: Vec<Group>,
    free: Vec<u32>,
    by_key: HashTable<u32>,
    touched: Vec<u32>,
    /// The number of distinct values that the aggregates of all groups keep.
    kept_values: usize,
}

#[derive(Debug, Default)]
struct Group {
    /// The left input tuple that the group belongs to.
    left: SmallVec<Slot, 4>,
    /// The grouping values, in the lowest-sorting representation among the facts.
    by: Vec<Value>,
    /// The number of facts whose grouping values have exactly the representation in `by`.
    count: u64,
    /// Other representations of the grouping values, such as `2.0` for `2`. Sorted in ascending order, each with its
    /// number of facts.
    others: Vec<(Vec<Value>, u64)>,
    states: Vec<Reduced>,
    /// The output row of the group.
    row: Option<Slot>,
    /// Whether the group is kept even when empty. A group without `by` lasts as long as its left tuple.
    is_kept: bool,
    is_touched: bool,
}

#[derive(Debug)]
enum Reduced {
    Count(u64),
    Sum {
        sum: ExactSum,
        count: u64,
    },
    Values {
        values: Counts,
        /// The numbers that the strings among `values` spell.
        spelled: Counts,
        count: u64,
    },
}

/// How often each value occurs.
type Counts = BTreeMap<Sorted, u64>;

#[derive(Debug, PartialEq, Eq)]
struct Sorted(Value);

impl Groups {
    pub(crate) fn new(left_width: usize) -> Self {
        Self {
            left: Memory::new(left_width),
            right: Memory::new(1),
            groups: Vec::new(),
            free: Vec::new(),
            by_key: HashTable::new(),
            touched: Vec::new(),
            kept_values: 0,
        }
    }

    /// Estimates the memory of the groups. O(1).
    pub(crate) const fn memory_bytes(&self) -> u64 {
        const GROUP_BYTES: usize = 256;
        const KEPT_VALUE_BYTES: usize = 64;
        ((self.groups.len() - self.free.len()) * GROUP_BYTES + self.kept_values * KEPT_VALUE_BYTES)
            as u64
    }

    /// Adds a fact to, or removes it from, the group of a left tuple.
    pub(crate) fn count(
        &mut self,
        left: &[Slot],
        grouping: &Grouping,
        fact: Tuple<'_>,
        table: &Table,
        is_added: bool,
    ) {
        let Grouping { by, takes } = grouping;
        let by: Vec<Value> = by
            .iter()
            .map(|field| table.value(fact.slots[0], *field).clone())
            .collect();
        let group = self.find(left, &by, takes);
        let group = &mut self.groups[group as usize];
        match is_added {
            true => group.add(by),
            false => group.remove(&by),
        }
        for (state, take) in group.states.iter_mut().zip(takes) {
            self.kept_values -= state.kept_values();
            match &take.of {
                Some(of) => fact.read(of, |value| {
                    if !matches!(state, Reduced::Sum { .. }) {
                        state.count(value, is_added);
                    } else if let Some(number) = convert(value.clone(), FieldKind::Number) {
                        state.count(&number, is_added);
                    } else if is_added {
                        of.note_if_text(value, &fact);
                    }
                }),
                None => state.count(&Value::Bool(true), is_added),
            }
            self.kept_values += state.kept_values();
        }
    }

    /// Sets up a grouping that does not depend on a match. Its left input is a single empty tuple.
    pub(crate) fn begin_alone(&mut self, grouping: &Grouping, hash: u32) {
        self.left.insert(&[], hash);
        if grouping.by.is_empty() {
            self.keep(&[], &grouping.takes, true);
        }
    }

    /// Sets whether a tuple's only group is kept even when it has no facts.
    pub(crate) fn keep(&mut self, left: &[Slot], takes: &[Take], is_kept: bool) {
        let group = self.find(left, &[], takes);
        self.groups[group as usize].is_kept = is_kept;
    }

    fn find(&mut self, left: &[Slot], by: &[Value], takes: &[Take]) -> u32 {
        let groups = &mut self.groups;
        let found = self.by_key.find(hash(left, by), |index| {
            let group = &groups[*index as usize];
            *group.left == *left && alike(&group.by, by)
        });
        let index = match found {
            Some(index) => *index,
            None => {
                let hash_key = hash(left, by);
                let group = Group {
                    left: left.into(),
                    by: by.to_vec(),
                    states: takes.iter().map(Reduced::new).collect(),
                    ..Group::default()
                };
                let index = match self.free.pop() {
                    Some(index) => {
                        groups[index as usize] = group;
                        index
                    }
                    None => {
                        groups.push(group);
                        (groups.len() - 1) as u32
                    }
                };
                let hasher = |index: &u32| {
                    let group = &groups[*index as usize];
                    hash(&group.left, &group.by)
                };
                self.by_key.insert_unique(hash_key, index, hasher);
                index
            }
        };
        if !replace(&mut self.groups[index as usize].is_touched, true) {
            self.touched.push(index);
        }
        index
    }

    /// Returns the changes since the last call. Each entry is a tuple of the left input, extended with the row of its
    /// group.
    pub(crate) fn changes(&mut self, takes: &[Take], table: &mut Table) -> Delta {
        let mut out = Delta::default();
        for index in std::mem::take(&mut self.touched) {
            let group = &mut self.groups[index as usize];
            group.is_touched = false;
            let is_there = group.count > 0 || group.is_kept;
            let row: Option<Vec<Value>> = is_there.then(|| {
                let results = group
                    .states
                    .iter()
                    .zip(takes)
                    .map(|(state, take)| state.result(take.reducer));
                group.by.iter().cloned().chain(results).collect()
            });
            let old = group
                .row
                .map(|slot| &table.values(slot)[..group.by.len() + takes.len()]);
            if old == row.as_deref() {
                if !is_there {
                    self.forget(index);
                }
                continue;
            }
            if let Some(slot) = group.row.take() {
                table.end(slot);
                out.minus.extend(group.left.iter().copied().chain([slot]));
            }
            match row {
                Some(row) => {
                    let slot = table.add(Text::default(), row);
                    table.set_present(slot, true);
                    group.row = Some(slot);
                    out.plus.extend(group.left.iter().copied().chain([slot]));
                }
                None => self.forget(index),
            }
        }
        out
    }

    fn forget(&mut self, index: u32) {
        let group = std::mem::take(&mut self.groups[index as usize]);
        let found = self
            .by_key
            .find_entry(hash(&group.left, &group.by), |other| *other == index);
        if let Ok(entry) = found {
            entry.remove();
            self.free.push(index);
        }
    }

    /// Every tuple with the row of its group.
    pub(crate) fn tuples(&self) -> Slots {
        let mut tuples = Slots::new();
        for group in &self.groups {
            if let Some(row) = group.row {
                tuples.extend(group.left.iter().copied().chain([row]));
            }
        }
        tuples
    }
}

fn hash(left: &[Slot], by: &[Value]) -> u64 {
    let mut state = FixedState::with_seed(0).build_hasher();
    left.hash(&mut state);
    by.iter().for_each(|value| hash_value(value, &mut state));
    state.finish()
}

// Equal grouping values can differ in representation, such as `2` and `2.0`. A group uses the representation from one
// of its facts, because the keys of stored reactions depend on it.
impl Group {
    fn add(&mut self, by: Vec<Value>) {
        if self.count == 0 || self.by == by {
            self.by = by;
            self.count += 1;
        } else if row_order(&by, &self.by).is_lt() {
            let former = (replace(&mut self.by, by), replace(&mut self.count, 1));
            self.others.insert(0, former);
        } else {
            match self.other(&by) {
                Ok(at) => self.others[at].1 += 1,
                Err(at) => self.others.insert(at, (by, 1)),
            }
        }
    }

    fn remove(&mut self, by: &[Value]) {
        if let Ok(at) = self.other(by) {
            self.others[at].1 -= 1;
            if self.others[at].1 == 0 {
                self.others.remove(at);
            }
            return;
        }
        self.count = self.count.saturating_sub(1);
        if self.count == 0 && !self.others.is_empty() {
            (self.by, self.count) = self.others.remove(0);
        }
    }

    fn other(&self, by: &[Value]) -> Result<usize, usize> {
        self.others
            .binary_search_by(|(other, _)| row_order(other, by))
    }
}

impl Reduced {
    fn new(take: &Take) -> Self {
        let count = 0;
        match take.reducer {
            Reducer::Count => Self::Count(count),
            Reducer::Sum | Reducer::Avg => Self::Sum {
                sum: ExactSum::default(),
                count,
            },
            Reducer::Min | Reducer::Max | Reducer::List => Self::Values {
                values: BTreeMap::new(),
                spelled: BTreeMap::new(),
                count,
            },
        }
    }

    fn kept_values(&self) -> usize {
        match self {
            Self::Values { values, .. } => values.len(),
            Self::Count(_) | Self::Sum { .. } => 0,
        }
    }

    fn count(&mut self, value: &Value, is_added: bool) {
        if value.is_null() {
            return;
        }
        let count = match self {
            Self::Count(count) => count,
            Self::Sum { sum, count } => {
                sum.add(value, is_added);
                count
            }
            Self::Values {
                values,
                spelled,
                count,
            } => {
                tally(values, value.clone(), is_added);
                if value.as_text().is_some()
                    && let Some(number) = convert(value.clone(), FieldKind::Number)
                {
                    tally(spelled, number, is_added);
                }
                count
            }
        };
        match is_added {
            true => *count += 1,
            false => *count = count.saturating_sub(1),
        }
    }

    fn result(&self, reducer: Reducer) -> Value {
        let result = match self {
            Self::Count(count) => i64::try_from(*count).ok().map(Value::Int),
            Self::Sum { sum, .. } if reducer == Reducer::Sum => sum.value(),
            Self::Sum { sum, count } => sum.average(*count),
            Self::Values {
                values, spelled, ..
            } if reducer != Reducer::List => extreme(reducer, values, spelled),
            Self::Values { count: 0, .. } => None,
            Self::Values { values, count, .. } => {
                let fits = *count <= LIST_ITEMS_MAX as u64;
                let items = values.iter().flat_map(|(value, times)| {
                    std::iter::repeat_n(&value.0, usize::try_from(*times).unwrap_or_default())
                });
                fits.then(|| List::new(items.cloned().collect()).ok().map(Value::List))
                    .flatten()
            }
        };
        result.unwrap_or_default()
    }
}

fn tally(counts: &mut Counts, value: Value, is_added: bool) {
    let key = Sorted(value);
    if is_added {
        *counts.entry(key).or_default() += 1;
    } else if let Some(times) = counts.get_mut(&key) {
        *times -= 1;
        if *times == 0 {
            counts.remove(&key);
        }
    }
}

/// Returns the minimum or the maximum. Beside a number, a string counts only as the number that it spells.
fn extreme(reducer: Reducer, values: &Counts, spelled: &Counts) -> Option<Value> {
    let least = &values.keys().find(|key| !is_nan(&key.0))?.0;
    let parts = if FieldKind::Number.has(least) {
        [values.range(..Sorted(Value::from(""))), spelled.range(..)]
    } else {
        [values.range(..), Range::default()]
    };
    let parts = parts.map(|part| part.map(|(key, _)| key).filter(|key| !is_nan(&key.0)));
    let parts = parts.into_iter();
    let found = match reducer {
        Reducer::Min => parts.filter_map(|mut part| part.next()).min(),
        _ => parts.filter_map(|mut part| part.next_back()).max(),
    };
    found.map(|key| key.0.clone())
}

impl Ord for Sorted {
    fn cmp(&self, other: &Self) -> Ordering {
        total_order(&self.0, &other.0)
    }
}

impl PartialOrd for Sorted {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
