//! The live queries of one pattern. Queries with an equality test are indexed by the tested value, so they add no cost
//! for records with other values.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::marks::NumberedPattern;
use dhlrs_bag::{BagNode, Value};
use dhlrs_expr::{RecordField, value_order};
use dhlrs_path::Pattern;

#[derive(Debug)]
pub(super) struct Group {
    pub(super) pattern: Pattern,
    /// `None`: the pattern has no number.
    pub(super) numbered: Option<NumberedPattern>,
    /// For each field, the tokens of the queries ordered by the tested value.
    by_field: BTreeMap<String, (RecordField, BTreeSet<(Key, u64)>)>,
    /// The tokens of the queries without an equality test.
    others: BTreeSet<u64>,
}

/// A value that compares numerically, so that 1 equals 1.0.
#[derive(Debug)]
struct Key(Value);

impl Group {
    pub(super) fn new(pattern: Pattern) -> Self {
        Self {
            numbered: NumberedPattern::new(&pattern),
            pattern,
            by_field: BTreeMap::new(),
            others: BTreeSet::new(),
        }
    }

    pub(super) fn insert(&mut self, token: u64, equality: Option<(String, Value)>) {
        match equality {
            None => self.others.insert(token),
            Some((name, value)) => {
                let new = |name: &String| (RecordField::new(name), BTreeSet::new());
                let (_, tokens) = self.by_field.entry(name).or_insert_with_key(new);
                tokens.insert((Key(value), token))
            }
        };
    }

    pub(super) fn remove(&mut self, token: u64, equality: Option<(String, Value)>) {
        self.others.remove(&token);
        if let Some((name, value)) = equality
            && let Some((_, tokens)) = self.by_field.get_mut(&name)
        {
            tokens.remove(&(Key(value), token));
            if tokens.is_empty() {
                self.by_field.remove(&name);
            }
        }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = u64> {
        let keyed = self.by_field.values().flat_map(|(_, tokens)| tokens);
        keyed.map(|(_, token)| token).chain(&self.others).copied()
    }

    /// Returns the queries that a record may have matched, or may match now.
    pub(super) fn concerned_by(&mut self, records: [Option<BagNode<'_>>; 2]) -> Vec<u64> {
        let mut concerned = Vec::from_iter(self.others.iter().copied());
        for (field, tokens) in self.by_field.values_mut() {
            let [old, new] = records.map(|record| Some(Key(field.value(record?))));
            let old = old.filter(|old| Some(old) != new.as_ref());
            for Key(value) in old.into_iter().chain(new) {
                let equal = tokens.range((Key(value.clone()), 0)..=(Key(value), u64::MAX));
                concerned.extend(equal.map(|(_, token)| token));
            }
        }
        concerned
    }
}

impl Ord for Key {
    fn cmp(&self, other: &Self) -> Ordering {
        value_order(&self.0, &other.0)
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
