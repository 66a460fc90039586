//! Errors: a kind for programs, and a message with the location and the limit for people.

use std::{error, fmt};

use dhlrs_path::{DEPTH_MAX, PATH_BYTES_MAX, ParsePathError, Path};

use crate::{
    ATTRIBUTES_MAX, BRANCH_NODES_MAX, LIST_ITEMS_MAX, Label, NODE_BYTES_MAX, SORT_TERMS_MAX,
    Timestamp, VALUE_BYTES_MAX,
};

/// Why an edit was refused. Nothing has changed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EditError {
    kind: EditErrorKind,
    path: Path<'static>,
    source: Option<ParsePathError>,
}

/// The kinds of [`EditError`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum EditErrorKind {
    /// A node that the edit requires does not exist.
    Missing,
    /// A node already exists at the target path.
    Exists,
    /// A bag cannot be moved into itself.
    Cycle,
    /// The precondition failed. Read the current state before retrying.
    PreconditionFailed,
    /// The path passes through a scalar. `overwrite` replaces the scalar with a bag.
    ThroughScalar,
    /// The position refers to a sibling or an index that does not exist.
    BadPosition,
    /// The target of a sort, clear or replace must be a bag. The new parent in a move must be a bag or Null.
    NotABag,
    /// A value, or a node with its attributes, is too large.
    TooLarge,
    /// The node or a descendant would exceed the depth limit.
    TooDeep,
    /// The path of the node or of a descendant would be too long.
    PathTooLong,
    /// The node would have too many attributes.
    TooManyAttributes,
    /// The node has a resolver. To write content, replace or remove the resolver in the same edit.
    ResolverGuard,
    /// The node is an overlay or is inside an overlay. Materialise the overlay first.
    UnderOverlay,
    /// The path is invalid for this edit: it has an unexpected query, or refers to the root where
    /// another node is required.
    BadPath,
    /// A limit that has no error kind of its own was exceeded.
    Limit,
    /// Only a store or a reactive tree accepts this edit. In a plain bag, use `Bag::set_from`.
    Unplanned,
}

impl EditError {
    pub(crate) fn new(kind: EditErrorKind, path: Path<'static>) -> Self {
        Self {
            kind,
            path,
            source: None,
        }
    }

    pub(crate) fn from_path(error: ParsePathError) -> Self {
        Self {
            kind: EditErrorKind::BadPath,
            path: Path::default(),
            source: Some(error),
        }
    }

    /// The kind of the error.
    pub const fn kind(&self) -> EditErrorKind {
        self.kind
    }

    /// The path of the node that caused the error. It may differ from the requested path.
    pub const fn path(&self) -> &Path<'static> {
        &self.path
    }

    // Describes why an otherwise valid path cannot be used here.
    fn misuse(&self) -> &'static str {
        if self.path.query().is_some() {
            "this path selects attributes: only one at a time can be written, and only bag nodes can be moved, \
             renamed or invalidated"
        } else if self.path.is_root() {
            "cannot have a value or a resolver, and cannot be moved, renamed or removed"
        } else {
            "the last step of the path must be a label, and the path cannot lead above the root"
        }
    }
}

impl fmt::Display for EditError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(source) = &self.source {
            return write!(f, "not a path: {source}");
        }
        match self.path.as_str() {
            "" => f.write_str("the root: ")?,
            path => write!(f, "{path}: ")?,
        }
        match self.kind {
            EditErrorKind::Missing => f.write_str("missing"),
            EditErrorKind::Unplanned => f.write_str("a plain bag cannot apply `Edit::set_from`: use `Bag::set_from`"),
            EditErrorKind::Exists => f.write_str("exists already"),
            EditErrorKind::Cycle => f.write_str("cannot be moved into itself"),
            EditErrorKind::PreconditionFailed => f.write_str("the precondition does not hold"),
            EditErrorKind::ThroughScalar => f.write_str("holds a scalar and has no children"),
            EditErrorKind::BadPosition => {
                f.write_str("the position refers to a sibling that does not exist")
            }
            EditErrorKind::NotABag => f.write_str(
                "holds a value and is not a bag; choose a bag, or remove the value first",
            ),
            EditErrorKind::TooLarge => write!(
                f,
                "too large: a value is limited to {VALUE_BYTES_MAX} bytes, a bag node with its attributes to {NODE_BYTES_MAX} bytes"
            ),
            EditErrorKind::TooDeep => write!(f, "too deep, limit {DEPTH_MAX}"),
            EditErrorKind::PathTooLong => write!(f, "path too long, limit {PATH_BYTES_MAX} bytes"),
            EditErrorKind::TooManyAttributes => {
                write!(f, "too many attributes, limit {ATTRIBUTES_MAX}")
            }
            EditErrorKind::ResolverGuard => {
                f.write_str("has a resolver; replace or remove it in the same edit")
            }
            EditErrorKind::UnderOverlay => {
                f.write_str("is resolved or derived, not stored; materialise it (store its content) before writing there")
            }
            EditErrorKind::BadPath => f.write_str(self.misuse()),
            EditErrorKind::Limit => write!(
                f,
                "exceeds a limit: {BRANCH_NODES_MAX} bag nodes per branch, or {SORT_TERMS_MAX} sort terms"
            ),
        }
    }
}

impl error::Error for EditError {
    fn source(&self) -> Option<&(dyn error::Error + 'static)> {
        self.source.as_ref().map(|source| source as _)
    }
}

/// A transaction was rejected because one of its edits failed. Nothing has changed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TransactionError {
    /// The zero-based index of the failed edit.
    pub index: usize,
    /// The error of the failed edit.
    pub error: EditError,
}

impl fmt::Display for TransactionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "edit {} of the transaction: {}", self.index, self.error)
    }
}

impl error::Error for TransactionError {
    fn source(&self) -> Option<&(dyn error::Error + 'static)> {
        Some(&self.error)
    }
}

/// A draft could not be committed: the bag has changed since the draft began, or the draft belongs to another bag.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CommitError;

impl fmt::Display for CommitError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the bag has changed since the draft began; start a new draft")
    }
}

impl error::Error for CommitError {}

/// Why data is not a valid [`Value`](crate::Value).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ValueError {
    kind: ValueErrorKind,
}

/// The kinds of [`ValueError`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum ValueErrorKind {
    /// A list has too many items.
    ListTooLong,
    /// A list contains another list, which is not allowed.
    NestedList,
    /// The input is not a decimal number, or has too many digits.
    BadDecimal,
    /// The string is not a valid RFC 3339 timestamp.
    BadTimestamp,
    /// A time before [`Timestamp::MIN`] or after [`Timestamp::MAX`].
    TimestampOutOfRange,
}

impl ValueError {
    pub(crate) const fn new(kind: ValueErrorKind) -> Self {
        Self { kind }
    }

    /// The kind of the error.
    pub const fn kind(&self) -> ValueErrorKind {
        self.kind
    }
}

impl fmt::Display for ValueError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            ValueErrorKind::ListTooLong => write!(f, "list too long, limit {LIST_ITEMS_MAX} items"),
            ValueErrorKind::NestedList => f.write_str("a list cannot hold a list"),
            ValueErrorKind::BadDecimal => {
                f.write_str("not a decimal number of at most 96 bits and 28 decimal places")
            }
            ValueErrorKind::BadTimestamp => f.write_str("not a time like 2026-01-31T12:00:00Z"),
            ValueErrorKind::TimestampOutOfRange => write!(
                f,
                "a time out of range: only times from {} to {} can be stored",
                Timestamp::MIN,
                Timestamp::MAX
            ),
        }
    }
}

impl error::Error for ValueError {}

/// Why a row is invalid at its position in a branch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BranchError {
    kind: BranchErrorKind,
    row: usize,
    label: Label,
}

/// The kinds of [`BranchError`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum BranchErrorKind {
    /// The bag already has a child with the row's label.
    DuplicateLabel,
    /// The row is more than one level deeper than the one before it.
    DepthSkipped,
    /// The row is nested under the previous row, which is a value and cannot have children.
    BelowValue,
    /// The row exceeds the maximum depth of a tree.
    TooDeep,
    /// The branch already has the maximum number of nodes.
    TooManyNodes,
}

impl BranchError {
    pub(crate) fn new(kind: BranchErrorKind, row: usize, label: Label) -> Self {
        Self { kind, row, label }
    }

    /// The kind of the error.
    pub const fn kind(&self) -> BranchErrorKind {
        self.kind
    }

    /// Returns the index of the invalid row, counted from 0.
    pub const fn row(&self) -> usize {
        self.row
    }
}

impl fmt::Display for BranchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "row {} ({:?}): ", self.row, self.label)?;
        match self.kind {
            BranchErrorKind::DuplicateLabel => {
                f.write_str("the label already exists in the parent bag")
            }
            BranchErrorKind::DepthSkipped => {
                f.write_str("it is more than one level deeper than the previous row")
            }
            BranchErrorKind::BelowValue => {
                f.write_str("its parent row holds a value, and cannot have children")
            }
            BranchErrorKind::TooDeep => write!(f, "too deep, limit {DEPTH_MAX}"),
            BranchErrorKind::TooManyNodes => {
                write!(f, "too many bag nodes, limit {BRANCH_NODES_MAX}")
            }
        }
    }
}

impl error::Error for BranchError {}

/// Why a string is not a valid [`Position`](crate::Position).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum PositionError {
    /// The string does not begin with `<`, `>` or `#`.
    Form,
    /// The index is not an integer, or has leading zeros.
    Index,
    /// The sibling's label is invalid.
    Label(ParsePathError),
}

impl fmt::Display for PositionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Form => f.write_str("a position must be <, >, #n, <label, >label, <#n or >#n"),
            Self::Index => f.write_str("an index must be an integer such as 0, 12 or -1"),
            Self::Label(_) => f.write_str("the sibling's label is not valid"),
        }
    }
}

impl error::Error for PositionError {
    fn source(&self) -> Option<&(dyn error::Error + 'static)> {
        match self {
            Self::Label(error) => Some(error),
            _ => None,
        }
    }
}

/// Why a string is not a valid [`Column`](crate::Column).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ColumnError {
    /// The string has none of the known forms.
    Form,
    /// The attribute name is invalid.
    Name(ParsePathError),
}

impl fmt::Display for ColumnError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Form => "a column must be #k, #v, #a, #a.NAME, #p or #n",
            Self::Name(_) => "the attribute's name is not valid",
        })
    }
}

impl error::Error for ColumnError {
    fn source(&self) -> Option<&(dyn error::Error + 'static)> {
        match self {
            Self::Name(error) => Some(error),
            Self::Form => None,
        }
    }
}

/// The string is not a valid [`MsgId`](crate::MsgId).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MsgIdError;

impl fmt::Display for MsgIdError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a message id must be 32 hex digits, a hyphen and a counter")
    }
}

impl error::Error for MsgIdError {}

/// Why rows are not a valid image of a tree.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImageError {
    kind: ImageErrorKind,
    row: usize,
}

/// The kinds of [`ImageError`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum ImageErrorKind {
    /// The first row is not the root, or a later row is a root.
    Root,
    /// The row's depth is inconsistent with the previous row, or exceeds the limit.
    Depth,
    /// The bag already has a child with the row's label.
    DuplicateLabel,
    /// The id is a duplicate, or is in the range reserved for overlays.
    BadId,
    /// According to the image's id counter, the row's id has not been allocated yet.
    Counter,
}

impl ImageError {
    pub(crate) const fn new(kind: ImageErrorKind, row: usize) -> Self {
        Self { kind, row }
    }

    /// The kind of the error.
    pub const fn kind(&self) -> ImageErrorKind {
        self.kind
    }

    /// Returns the index of the invalid row, counted from 0.
    pub const fn row(&self) -> usize {
        self.row
    }
}

impl fmt::Display for ImageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "row {} of the image: ", self.row)?;
        f.write_str(match self.kind {
            ImageErrorKind::Root => "the root must come first, and only once",
            ImageErrorKind::Depth => "its depth is invalid after the previous row",
            ImageErrorKind::DuplicateLabel => "the label already exists in the parent bag",
            ImageErrorKind::BadId => "its id is already in use or reserved",
            ImageErrorKind::Counter => "its id exceeds the id counter",
        })
    }
}

impl error::Error for ImageError {}
