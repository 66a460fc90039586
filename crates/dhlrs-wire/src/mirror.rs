//! The answers to a mirror's poll for changes.

use dhlrs_bag::{Attributes, Label, Position, Value};
use dhlrs_codec::bounded_vec;
use dhlrs_path::Path;
use serde::{Deserialize, Serialize};

use crate::read::PageCursor;
use crate::revision::Revision;
use crate::text;

/// The maximum number of mirrors listed in one answer.
pub const MIRRORS_MAX: usize = 256;

/// The first part of the answer to [`Request::Changes`](crate::Request::Changes).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangesAnswer {
    /// The revision of the tree from which all rows come.
    pub revision: Revision,
    /// The first incarnation of the source's log, which a restore keeps. `None`: the source is in memory.
    pub origin: Option<crate::Incarnation>,
    /// Whether the source is a strong store, so that all members of its cluster have the same origin.
    pub is_strong: bool,
    /// Whether the rows come only from replicas that have received the whole history of a peer, so that a new disk has lost
    /// no data.
    pub is_refilled: bool,
    /// Whether the rows are a full copy of the path, rather than the changes since the requested revision.
    pub is_full: bool,
    /// Whether all changes are those of a restore to which rules must not react.
    pub is_restore: bool,
    /// Whether the source has a newer revision. An answer ends early at the beginning and at the end of a restore.
    pub has_more: bool,
    /// The time in ms for which the source held the long poll before answering.
    pub held_ms: u64,
    /// How stale the source's own data was when it answered, in ms, or 0 if the source reports no age.
    pub age_ms: u64,
    /// The addresses of the mirrors upstream, including the source itself if it is a mirror. At most [`MIRRORS_MAX`]
    /// entries.
    #[serde(deserialize_with = "bounded_vec::<_, _, MIRRORS_MAX>")]
    pub mirrors: Vec<String>,
    /// The first rows.
    pub page: ChangesPage,
}

/// One page of the changes for a mirror.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ChangesPage {
    /// The rows. Each bag precedes its descendants.
    pub rows: Vec<ChangedRow>,
    /// The cursor for the next page. `None`: this is the last page.
    pub next: Option<PageCursor>,
}

/// A bag node of the source.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ChangedRow {
    /// There is no bag node at this path.
    Missing(#[serde(with = "text")] Path<'static>),
    /// The root of a changed subtree.
    Top {
        /// The path of the bag node.
        #[serde(with = "text")]
        path: Path<'static>,
        /// Whether rows for all descendants follow. If not, the descendants are unchanged.
        is_whole: bool,
        /// The position of the bag node: first, or after the preceding sibling. `None`: its siblings are not mirrored.
        position: Option<Position>,
        /// The stored value. `None`: the node is a bag.
        value: Option<Value>,
        /// All attributes.
        attributes: Attributes,
    },
    /// A descendant of the most recent `Top` row, in traversal order.
    Below {
        /// The depth below the `Top` row, where 0 is a direct child.
        depth: u16,
        /// The label.
        label: Label,
        /// The stored value. `None`: the node is a bag.
        value: Option<Value>,
        /// All attributes.
        attributes: Attributes,
    },
}

impl ChangedRow {
    /// Returns an upper bound on the row's encoded size, in bytes.
    #[must_use]
    pub fn encoded_bytes(&self) -> usize {
        const OTHER_BYTES: usize = 16;
        let sibling = match self {
            Self::Top {
                position: Some(Position::AfterLabel(label)),
                ..
            } => label.as_str(),
            _ => "",
        };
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
        name.len() + sibling.len() + value_bytes + attributes.encoded_bytes() + OTHER_BYTES
    }
}
