//! Lists that nearly always have one element.

use std::ops::Deref;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A list that takes no more inline space than one element, provided that the element contains a pointer. Every change
/// to a longer list allocates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Few<T> {
    One(T),
    // Invariant: the length is not 1.
    Other(Box<[T]>),
}

impl<T> Few<T> {
    pub(crate) fn push(&mut self, element: T) {
        self.insert(self.len(), element);
    }

    pub(crate) fn insert(&mut self, at: usize, element: T) {
        let mut all = match std::mem::take(self) {
            Self::Other(all) if all.is_empty() => return *self = Self::One(element),
            Self::Other(all) => all.into_vec(),
            Self::One(only) => vec![only],
        };
        all.reserve_exact(1);
        all.insert(at, element);
        *self = all.into();
    }

    pub(crate) fn retain(&mut self, mut holds: impl FnMut(&T) -> bool) {
        match self {
            Self::One(only) => {
                if !holds(only) {
                    *self = Self::default();
                }
            }
            Self::Other(all) if all.is_empty() => {}
            Self::Other(all) => {
                let mut all = std::mem::take(all).into_vec();
                all.retain(holds);
                *self = all.into();
            }
        }
    }
}

impl<T> Default for Few<T> {
    fn default() -> Self {
        Self::Other(Box::default())
    }
}

impl<T> From<Vec<T>> for Few<T> {
    fn from(all: Vec<T>) -> Self {
        match <[T; 1]>::try_from(all) {
            Ok([only]) => Self::One(only),
            Err(all) => Self::Other(all.into()),
        }
    }
}

impl<T> Deref for Few<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        match self {
            Self::One(only) => std::slice::from_ref(only),
            Self::Other(all) => all,
        }
    }
}

impl<T: Serialize> Serialize for Few<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (**self).serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Few<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::deserialize(deserializer).map(Self::from)
    }
}
