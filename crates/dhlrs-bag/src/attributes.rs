//! Attribute maps. They iterate in insertion order, but equality ignores the order.

use std::{cmp::Ordering, fmt, hash};

use crate::{
    Name, Value,
    value::{prefixed_bytes, varint_bytes},
};

/// The maximum number of attributes a node may have.
pub const ATTRIBUTES_MAX: usize = 256;

/// A small map from names to values that keeps the order of insertion.
///
/// Equality and hash ignore the order of insertion. A look-up is a linear search; a node has at most [`ATTRIBUTES_MAX`]
/// attributes, a limit that is checked when an edit is validated.
#[derive(Clone, Default)]
pub struct Attributes {
    // Invariant: names are unique.
    entries: Vec<(Name, Value)>,
}

impl Attributes {
    /// Creates an empty attribute map.
    pub const fn new() -> Self {
        Self {
            entries: Vec::new(),
        }
    }

    /// Builds the map from ordered entries; `None` if a name occurs twice. O(n log n).
    #[cfg(feature = "serde")]
    pub(crate) fn of(entries: Vec<(Name, Value)>) -> Option<Self> {
        let attributes = Self { entries };
        let sorted = attributes.sorted();
        let is_twice = |pair: &[&(Name, Value)]| matches!(pair, [a, b] if a.0 == b.0);
        let is_distinct = !sorted.windows(2).any(is_twice);
        is_distinct.then_some(attributes)
    }

    /// Returns the number of attributes.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns whether the map is empty.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the value of `name`.
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.entries
            .iter()
            .find_map(|(own, value)| (own == name).then_some(value))
    }

    /// Sets `name` and returns its previous value. A new name is appended.
    pub fn insert(&mut self, name: Name, value: Value) -> Option<Value> {
        match self.entries.iter_mut().find(|(own, _)| *own == name) {
            Some((_, old)) => Some(std::mem::replace(old, value)),
            None => {
                self.entries.push((name, value));
                None
            }
        }
    }

    /// Removes `name` and returns its value.
    pub fn remove(&mut self, name: &str) -> Option<Value> {
        let at = self.entries.iter().position(|(own, _)| own == name)?;
        Some(self.entries.remove(at).1)
    }

    /// Names and values in the order of insertion.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&Name, &Value)> + Clone {
        self.entries.iter().map(|(name, value)| (name, value))
    }

    /// Returns the size of the attributes in this crate's postcard encoding, in bytes.
    pub fn encoded_bytes(&self) -> usize {
        let entries = self.entries.iter();
        let bytes = |(name, value): &(Name, Value)| {
            prefixed_bytes(name.as_str().len()) + value.encoded_bytes()
        };
        varint_bytes(self.len() as u128) + entries.map(bytes).sum::<usize>()
    }

    /// Merges `other` into this map. A Null removes the attribute.
    #[doc(hidden)]
    pub fn merge(&mut self, other: &Self) {
        for (name, value) in &other.entries {
            if value.is_null() {
                self.remove(name);
            } else {
                self.insert(name.clone(), value.clone());
            }
        }
    }

    /// Returns this map without the attributes whose value is Null.
    pub(crate) fn without_nulls(mut self) -> Self {
        self.entries.retain(|(_, value)| !value.is_null());
        self
    }

    fn sorted(&self) -> Vec<&(Name, Value)> {
        let mut entries: Vec<_> = self.entries.iter().collect();
        entries.sort_unstable_by(|a, b| -> Ordering { a.0.cmp(&b.0) });
        entries
    }
}

impl PartialEq for Attributes {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len()
            && (self.entries == other.entries || self.sorted() == other.sorted())
    }
}

impl Eq for Attributes {}

impl hash::Hash for Attributes {
    fn hash<H: hash::Hasher>(&self, state: &mut H) {
        self.sorted().hash(state);
    }
}

impl fmt::Debug for Attributes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl FromIterator<(Name, Value)> for Attributes {
    /// If a name occurs twice, the later value wins.
    fn from_iter<I: IntoIterator<Item = (Name, Value)>>(entries: I) -> Self {
        let mut attributes = Self::new();
        for (name, value) in entries {
            attributes.insert(name, value);
        }
        attributes
    }
}

impl IntoIterator for Attributes {
    type Item = (Name, Value);
    type IntoIter = std::vec::IntoIter<(Name, Value)>;

    fn into_iter(self) -> Self::IntoIter {
        self.entries.into_iter()
    }
}
