//! Searches: the records that match a pattern, filtered and sorted by the store.

use dhlrs_bag::Attributes;
use dhlrs_codec::bounded_vec;
use dhlrs_path::Pattern;
use serde::{Deserialize, Serialize};

use crate::{Delivery, Note, Page, text};

/// The maximum number of records in the result of a search.
pub const SEARCH_RECORDS_MAX: usize = 10_000;
/// The maximum number of fields that a search can select. Also the maximum number of notes in a search result.
pub const SEARCH_FIELDS_MAX: usize = 256;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Search {
    #[serde(with = "text::marked")]
    pub pattern: Pattern,
    pub filter: Option<String>,
    /// The sort expression. `None`: records are returned in tree order.
    pub sort: Option<String>,
    pub arguments: Attributes,
    pub is_descending: bool,
    /// The paths within a record that are returned. Empty: the whole record.
    #[serde(deserialize_with = "bounded_vec::<_, _, SEARCH_FIELDS_MAX>")]
    pub fields: Vec<String>,
    /// Whether the bag nodes within the records are left out.
    pub is_shallow: bool,
    /// Whether to count all matches, including matches that are not returned.
    pub counts: bool,
    pub limit: u32,
    pub purpose: SearchPurpose,
    /// The pagination cursor returned by a previous search.
    pub after: Option<String>,
    /// Whether the caller prefers [`Searched::json_rows`]. Only a store of the same process learns of it.
    #[serde(skip)]
    pub prefers_json: bool,
}

/// The caller's use of a result. The store refuses a search whose result would not serve it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SearchPurpose {
    /// The caller expects that further records may match.
    Page,
    /// The caller has set no limit, and needs all matches.
    Whole,
    /// The caller removes the matches. The search scans all records, and no missing value may decide a match.
    Removal,
    /// Like `Page`, for a caller that merges the results of several stores. A row at depth 0 follows each record, and its
    /// value is the record's cursor. The search must have a sort.
    Part {
        /// Whether the result also has a record at the position of the cursor.
        includes_cursor: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Searched {
    /// The first page of results. Each record is a row at depth 0 with the record's path, followed by rows for its
    /// descendants. Fetch further pages as for a read.
    pub page: Page,
    pub count: Option<u64>,
    /// The cursor for continuing the search. `None`: no further record matches.
    pub after: Option<String>,
    #[serde(deserialize_with = "bounded_vec::<_, _, SEARCH_FIELDS_MAX>")]
    pub notes: Vec<Note>,
    /// Whether the pattern has any match, regardless of the filter.
    pub has_records: bool,
    /// The records as `{"path","label","value"}`, separated by commas. Either this or `page` is empty.
    #[serde(skip)]
    pub json_rows: Vec<u8>,
}

/// A live search, whose caller is notified when the result may have changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LiveSearch {
    /// A random number that links a caller's repeated searches to its notification stream.
    pub token: u64,
    pub search: Search,
}

impl LiveSearch {
    /// The notification that the last result may be outdated.
    pub const NOTICE: Delivery = Delivery::Lagged {
        incarnation: crate::Incarnation(0),
        revisions: 0,
        next: 0,
    };
}

/// One index of a store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexReport {
    pub pattern: String,
    pub field: String,
    pub records: u64,
    /// The number of records in which the field is neither missing nor null.
    pub values: u64,
    /// The memory used by the index entries, in bytes.
    pub bytes: u64,
}
