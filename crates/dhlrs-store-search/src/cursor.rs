//! The position at which a search resumes. The caller holds the cursor, which therefore works on any replica and never
//! expires.

use std::cmp::Ordering;
use std::ops::Range;

use dhlrs_bag::{BagNode, NodeId, Tree, Value};
use dhlrs_expr::SortOrder;
use dhlrs_path::Path;
use dhlrs_wire::{Refusal, RefusalKind, Search, SearchPurpose};
use serde::{Deserialize, Serialize};

use crate::order::{label_of, path_order};
use crate::records::Records;

/// The maximum size in bytes of an encoded cursor. Its text must fit a URL.
const CURSOR_BYTES_MAX: usize = 3_500;
/// The number of records that a cursor remembers on each side of its position.
const NEIGHBOURS: usize = 3;

/// The position of a record in the result of a search.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Cursor {
    /// A hash of the pattern and the order.
    search: [u8; 4],
    /// The last returned record, and its sort values.
    path: String,
    pub(crate) values: Vec<Value>,
    /// For tree order: the records before and after the position, nearest first.
    before: Vec<NodeId>,
    behind: Vec<NodeId>,
    /// Whether a sorted search also returns the record at this position.
    #[serde(skip)]
    pub(crate) is_included: bool,
}

impl Cursor {
    pub fn after(
        search: &Search,
        tree: &Tree,
        records: &Records<'_>,
        last: BagNode<'_>,
        values: Vec<Value>,
    ) -> Result<String, Refusal> {
        let mut cursor = Self {
            search: hash(search),
            path: last.path().to_string(),
            values,
            before: Vec::new(),
            behind: Vec::new(),
            is_included: false,
        };
        if search.sort.is_none()
            && let Some(place) = records.place_of(tree, last.id())
        {
            let gap = place + usize::from(!search.is_descending);
            let ids = |places, is_descending| {
                records
                    .between(places, is_descending)
                    .take(NEIGHBOURS)
                    // The id of an overlay may belong to another record in the next search.
                    .take_while(|node| !node.is_overlay())
                    .map(|node| node.id())
                    .collect()
            };
            (cursor.before, cursor.behind) = (ids(0..gap, true), ids(gap..records.len(), false));
        }
        cursor.text()
    }

    /// Returns the text that [`parse`](Self::parse) reads.
    ///
    /// # Errors
    ///
    /// The cursor is too large for a URL.
    pub fn text(&self) -> Result<String, Refusal> {
        let bytes = dhlrs_codec::encode(self, CURSOR_BYTES_MAX)
            .map_err(|error| Refusal::new(RefusalKind::TooLarge, error))?;
        Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
    }

    /// Reads the cursor of a search.
    ///
    /// # Errors
    ///
    /// The text is not a cursor of a search with this pattern and order.
    pub fn parse(search: &Search, text: &str) -> Result<Self, Refusal> {
        let byte = |at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
        let bytes: Option<Vec<u8>> = (0..text.len()).step_by(2).map(byte).collect();
        let cursor =
            bytes.and_then(|bytes| dhlrs_codec::decode::<Self>(&bytes, CURSOR_BYTES_MAX).ok());
        let fits = |cursor: &Self| {
            cursor.search == hash(search)
                && cursor.before.len().max(cursor.behind.len()) <= NEIGHBOURS
        };
        let message = "`after` is not a cursor of a query with this pattern and order";
        let mut cursor = cursor
            .filter(fits)
            .ok_or_else(|| Refusal::new(RefusalKind::Invalid, message))?;
        cursor.is_included = search.purpose
            == SearchPurpose::Part {
                includes_cursor: true,
            };
        Ok(cursor)
    }

    /// Compares two cursors of a sorted search, in ascending order.
    #[must_use]
    pub fn compare(&self, other: &Self, keys: &SortOrder) -> Ordering {
        keys.compare(&self.values, &other.values)
            .then_with(|| path_order(&self.path(), &other.path()))
    }

    pub fn path(&self) -> Path<'_> {
        Path::parse(&self.path).unwrap_or_default()
    }

    /// Returns the label of the last returned record.
    pub fn label(&self) -> Option<String> {
        self.path().last().as_ref().map(label_of)
    }

    /// Returns the range of record positions that a search in tree order has yet to visit.
    pub(crate) fn rest(
        &self,
        tree: &Tree,
        records: &Records<'_>,
        is_descending: bool,
    ) -> Result<Range<usize>, Refusal> {
        let nearest = |ids: &[NodeId]| ids.iter().find_map(|id| records.place_of(tree, *id));
        // If the two sides disagree, a record was moved. Some records are then returned twice, but none is missed.
        let gaps = nearest(&self.before)
            .map(|place| place + 1)
            .into_iter()
            .chain(nearest(&self.behind));
        let gap = if is_descending {
            gaps.max()
        } else {
            gaps.min()
        };
        let Some(gap) = gap.or_else(|| self.gap_by_path(tree, records, is_descending)) else {
            let message = "all records around the cursor are gone: restart the query without a cursor, or sort by `$label`";
            return Err(Refusal::new(RefusalKind::BadPosition, message));
        };
        Ok(if is_descending {
            0..gap
        } else {
            gap..records.len()
        })
    }

    /// Locates the cursor by its path, because a rewritten bag has new ids. If the path is gone too, only sorted labels
    /// can determine the position.
    fn gap_by_path(
        &self,
        tree: &Tree,
        records: &Records<'_>,
        is_descending: bool,
    ) -> Option<usize> {
        let last = self.path();
        if let Some(place) = tree
            .node(&last)
            .and_then(|node| records.place_of(tree, node.id()))
        {
            return Some(place + usize::from(!is_descending));
        }
        let paths = || records.all().map(|record| record.path());
        let is_sorted = paths().is_sorted_by(|a, b| path_order(a, b).is_lt());
        is_sorted.then(|| {
            paths()
                .take_while(|path| path_order(path, &last).is_lt())
                .count()
        })
    }
}

fn hash(search: &Search) -> [u8; 4] {
    let text = format!(
        "{} {} {}",
        search.is_descending,
        search.pattern,
        // Cursors of version 0.1 have negated numbers for a key with `-`, and must not match.
        search
            .sort
            .as_deref()
            .unwrap_or_default()
            .replace('-', "--")
    );
    let [a, b, c, d, ..] = *blake3::hash(text.as_bytes()).as_bytes();
    [a, b, c, d]
}
