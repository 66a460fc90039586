//! The answers to a mirror's question.

use dhlrs_bag::{Attributes, Label, Value};
use dhlrs_codec::bounded_vec;
use dhlrs_path::Path;
use serde::{Deserialize, Serialize};

use crate::read::PageCursor;
use crate::revision::Revision;
use crate::text;

/// The most mirrors that one answer names.
pub const MIRRORS_MAX: usize = 256;

/// The first part of the answer to [`ExtendedRequest::Changes`](crate::ExtendedRequest::Changes).
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangesAnswer {
    /// The revision of the tree from which all rows come.
    pub revision: Revision,
    /// Whether the rows are all of the path, and not the changes since the question's revision.
    pub is_full: bool,
    /// The time in ms for which the original has held the question.
    pub held_ms: u64,
    /// The age in ms of the original at that time; 0 if it has none.
    pub age_ms: u64,
    /// The addresses of the mirrors that the original is or depends on, at most [`MIRRORS_MAX`].
    #[serde(deserialize_with = "bounded_vec::<_, _, MIRRORS_MAX>")]
    pub mirrors: Vec<String>,
    /// The first rows.
    pub page: ChangesPage,
}

/// Some rows of an answer.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ChangesPage {
    /// A bag comes before the bag nodes in it.
    pub rows: Vec<ChangedRow>,
    /// Names the next page. `None`: this one is the last.
    pub next: Option<PageCursor>,
}

/// A bag node of the original.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ChangedRow {
    /// There is no bag node at this path.
    Missing(#[serde(with = "text")] Path<'static>),
    /// The top of a region.
    Top {
        /// Its place.
        #[serde(with = "text")]
        path: Path<'static>,
        /// Whether all bag nodes below it follow. If not, they have not changed.
        is_whole: bool,
        /// The stored value. `None`: it is a bag.
        value: Option<Value>,
        /// All attributes.
        attributes: Attributes,
    },
    /// A bag node below the last top, in the order of a walk.
    Below {
        /// 0 for a child of the top.
        depth: u16,
        /// The label.
        label: Label,
        /// The stored value. `None`: it is a bag.
        value: Option<Value>,
        /// All attributes.
        attributes: Attributes,
    },
}

impl ChangedRow {
    /// An upper bound of its encoded size.
    #[must_use]
    pub fn encoded_bytes(&self) -> usize {
        const OTHER_BYTES: usize = 16;
        let (name, value, attributes) = match self {
            Self::Missing(path) => return path.as_str().len() + OTHER_BYTES,
            Self::Top {
                path,
                value,
                attributes,
                ..
            } => (path.as_str(), value, attributes),
            Self::Below {
                label,
                value,
                attributes,
                ..
            } => (label.as_str(), value, attributes),
        };
        let value_bytes = value.as_ref().map_or(0, Value::encoded_bytes);
        name.len() + value_bytes + attributes.encoded_bytes() + OTHER_BYTES
    }
}
