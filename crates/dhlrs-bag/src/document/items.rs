//! The items of a list, and the fact about its Rust type that decides whether two writes of it can merge.

use std::ops::{Deref, DerefMut};

use super::Document;

/// The items of a list. Equality ignores the Rust type.
#[derive(Clone, Debug, Default)]
pub struct Items {
    list: Vec<Document>,
    /// Whether the list is a tuple or an array, which no longer loads if a merge changes its length.
    pub is_tuple: bool,
}

impl PartialEq for Items {
    fn eq(&self, other: &Self) -> bool {
        self.list == other.list
    }
}

impl Eq for Items {}

impl Deref for Items {
    type Target = Vec<Document>;

    fn deref(&self) -> &Self::Target {
        &self.list
    }
}

impl DerefMut for Items {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.list
    }
}

impl FromIterator<Document> for Items {
    fn from_iter<I: IntoIterator<Item = Document>>(items: I) -> Self {
        Self {
            list: Vec::from_iter(items),
            is_tuple: false,
        }
    }
}

impl From<Items> for Vec<Document> {
    fn from(items: Items) -> Self {
        items.list
    }
}

impl<'a> IntoIterator for &'a Items {
    type Item = &'a Document;
    type IntoIter = std::slice::Iter<'a, Document>;

    fn into_iter(self) -> Self::IntoIter {
        self.list.iter()
    }
}
