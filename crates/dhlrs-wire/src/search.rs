//! Searches: the records at a pattern, filtered and sorted by the store.

use dhlrs_bag::Attributes;
use dhlrs_codec::bounded_vec;
use dhlrs_path::Pattern;
use serde::{Deserialize, Serialize};

use crate::{Page, text};

/// The most records in the result of a search.
pub const SEARCH_RECORDS_MAX: usize = 10_000;
/// The most chosen fields of a search, and the most notes in its result.
pub const SEARCH_FIELDS_MAX: usize = 256;

#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Search {
    #[serde(with = "text")]
    pub pattern: Pattern,
    pub filter: Option<String>,
    /// `None`: the order of the tree.
    pub sort: Option<String>,
    pub arguments: Attributes,
    pub is_descending: bool,
    /// The paths within a record that are returned. Empty: all of it.
    #[serde(deserialize_with = "bounded_vec::<_, _, SEARCH_FIELDS_MAX>")]
    pub fields: Vec<String>,
    /// Whether the bag nodes within the records are left out.
    pub is_shallow: bool,
    /// Whether all matches are counted, also those outside of this result.
    pub counts: bool,
    pub limit: u32,
    /// The cursor of an earlier result.
    pub after: Option<String>,
}

#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Searched {
    /// Each record is a row of depth 0 with its path, and the rows within it. Further pages come as those of a read.
    pub page: Page,
    pub count: Option<u64>,
    /// `None`: no further record matches.
    pub after: Option<String>,
    #[serde(deserialize_with = "bounded_vec::<_, _, SEARCH_FIELDS_MAX>")]
    pub notes: Vec<String>,
}
