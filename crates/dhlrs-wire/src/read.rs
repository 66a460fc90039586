//! Read requests, and the pages that answer them.

use dhlrs_bag::{Attributes, Label, Name, ResolverRef, Row, Value};
use dhlrs_clock::Stamp;
use dhlrs_path::{ParsePathError, Path, Pattern};
use serde::{Deserialize, Serialize};

use crate::note::{NOTES_MAX, Note};
use crate::past_point::PastPoint;
use crate::revision::{Revision, RevisionFrom};
use crate::text;

/// Maximum estimated size in bytes of a page's encoded rows. The first row is included regardless of its size.
pub const PAGE_BYTES_MAX: usize = 256 << 10;

/// The bag nodes that a read or a watch covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Selection {
    /// One bag node. A read includes its descendants down to the read's depth, and a watch includes all of them.
    Path(#[serde(with = "text::marked")] Path<'static>),
    /// Every bag node that matches. Descendants are included only if they match too.
    Pattern(#[serde(with = "text::marked")] Pattern),
}

impl Selection {
    /// Returns the common path prefix of all selected bag nodes.
    #[must_use]
    pub fn prefix(&self) -> Path<'_> {
        match self {
            Self::Path(path) => path.borrowed(),
            Self::Pattern(pattern) => pattern.literal_prefix(),
        }
    }
}

/// Which values a read returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum View {
    /// Runs the resolvers of the addressed bag node, of its ancestors, and of the descendants that are read. For a
    /// pattern, it is like `Cached`.
    Resolve,
    /// Returns the cached value of a resolver, or Null if nothing is cached.
    Cached,
    /// Returns only stored values, never resolved or derived values.
    Stored,
    /// Runs the resolvers of the addressed bag node and its ancestors. Returns cached values for descendants.
    Listing,
}

/// A read of one store. All results come from the same revision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Read {
    /// The bag nodes to read.
    pub selection: Selection,
    /// The number of levels to read below a selected path: 0 reads only the node, and 1 adds its children. Does not
    /// apply to patterns.
    pub depth: u16,
    /// Which values to return.
    pub view: View,
    /// Arguments for the resolver of the addressed node; they override its attributes.
    pub arguments: Attributes,
    /// Which of the store's trees to read.
    pub tree: ReadTree,
}

/// The tree that a read addresses. Only `Present` contains resolved values.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum ReadTree {
    /// The current tree, to which writes apply.
    #[default]
    Present,
    /// The tree as of this timestamp. A replica builds it from the locally known events, and another store from its log.
    /// If the requested path did not exist at that time, a caller without a scope gets the old state of the bag node
    /// that is now at the path.
    Past(Stamp),
    /// The tree that the named reducer builds from a replicated store's events of custom kinds.
    Reduced(Name),
    /// Like `Past`, at a revision in the store's log.
    Revision(RevisionFrom),
    /// The data for a restore of the path, encoded in the values of the rows. Without a point, it is that of the last
    /// state that has the path.
    Restorable(Option<PastPoint>),
    /// The last revisions that have changed the path, encoded in the values of the rows.
    LastChanges,
}

impl ReadTree {
    /// Whether the tree is built from the history of the store.
    #[must_use]
    pub const fn is_of_history(&self) -> bool {
        !matches!(self, Self::Present | Self::Reduced(_))
    }
}

/// A cursor for the next page of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageCursor {
    /// Identifies the read in its store.
    pub read: u64,
    /// The page number, counted from 0. The most recently sent page may be requested again.
    pub page: u32,
}

/// One page of a read, at most about [`PAGE_BYTES_MAX`]. A larger row gets a page of its own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Page {
    /// The revision that every page of this read shows.
    pub revision: Revision,
    /// Rows in document order. If the path does not exist, the first page is empty.
    pub rows: Vec<ReadRow>,
    /// The cursor for the next page. `None` on the last page, which ends the read.
    pub next: Option<PageCursor>,
    /// The derived values that a [`View::Stored`] leaves out, for an export. Only the first page has a note.
    #[serde(deserialize_with = "dhlrs_codec::bounded_vec::<_, _, NOTES_MAX>")]
    pub notes: Vec<Note>,
}

/// One node of a page.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReadRow {
    /// The depth below the selected path. The selected node itself is row 0, at depth 0. Always 0 for patterns.
    pub depth: u16,
    /// The node's label. In pattern reads, and in row 0 of a path read, this is the full printed path instead.
    pub name: String,
    /// The value, or `None` if the node is a bag.
    pub value: Option<Value>,
    /// The attributes in their order.
    pub attributes: Attributes,
    /// The resolver, by name and parameters.
    pub resolver: Option<ResolverRef>,
    /// The revision of the node's last change.
    pub revision: u64,
    /// The node's total number of children, whether or not they are included in the read.
    pub children: u64,
}

impl ReadRow {
    /// An estimate of the row's encoded size in bytes, erring on the high side.
    #[must_use]
    pub fn encoded_bytes(&self) -> usize {
        let value = self.value.as_ref().map_or(1, Value::encoded_bytes);
        let resolver = self.resolver.as_ref().map_or(1, ResolverRef::encoded_bytes);
        24 + self.name.len() + value + self.attributes.encoded_bytes() + resolver
    }

    /// Converts a row of a read result into a row of the subtree rooted at the selected path.
    ///
    /// # Errors
    ///
    /// The row's name is not a valid label.
    pub fn into_branch_row(self) -> Result<Row, ParsePathError> {
        Ok(Row {
            depth: self.depth.saturating_sub(1),
            label: Label::new(&self.name)?,
            value: self.value,
            attributes: self.attributes,
            resolver: self.resolver,
        })
    }
}
