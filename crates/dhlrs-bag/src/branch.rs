//! Branches are stored as flat rows, so that a deep branch cannot be malformed or overflow the stack.

use std::{collections::BTreeSet, fmt, sync::Arc};

use dhlrs_path::DEPTH_MAX;

use crate::{
    Attributes, BranchError, BranchErrorKind, Label, ResolverRef, VALUE_BYTES_MAX, Value,
    fit::node_fits,
    value::{prefixed_bytes, varint_bytes},
};

/// The maximum number of nodes a [`Branch`] may have.
pub const BRANCH_NODES_MAX: usize = 1 << 20;

/// The maximum combined encoded size of a node's label, value, attributes and resolver, in bytes. It allows the largest
/// value plus 4 KiB for the other fields.
pub const NODE_BYTES_MAX: usize = VALUE_BYTES_MAX + 4 * 1024;

/// A whole subtree, stored as flat rows in pre-order so that it can be processed without recursion.
///
/// The rows are the *content* of a bag. The bag's own label, attributes and resolver are not part of the branch, and
/// are supplied separately. Clones share the rows.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Branch {
    // Invariant: the rows pass the checks of `Shape::push`. `None` if there are no rows.
    rows: Option<Arc<Vec<Row>>>,
}

impl fmt::Debug for Branch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Branch")
            .field("rows", &self.rows())
            .finish()
    }
}

/// One node of a [`Branch`].
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Row {
    /// The nesting depth within the branch: 0 for a direct child, 1 for a grandchild, and so on.
    pub depth: u16,
    /// The node's label, unique among its siblings.
    pub label: Label,
    /// The node's value. `None` means that the node is a bag, whose children are the deeper rows that follow.
    pub value: Option<Value>,
    /// The node's attributes.
    pub attributes: Attributes,
    /// The resolver that supplies the node's value.
    pub resolver: Option<ResolverRef>,
}

/// A row with borrowed fields.
#[derive(Clone, Copy)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(crate) struct RowRef<'a> {
    pub(crate) depth: u16,
    pub(crate) label: &'a Label,
    pub(crate) value: Option<&'a Value>,
    pub(crate) attributes: &'a Attributes,
    pub(crate) resolver: Option<&'a ResolverRef>,
}

/// The content of a bag node: a scalar, or a bag with all its descendants.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Content {
    /// A scalar or a list.
    Value(Value),
    /// A bag; an empty branch is an empty bag.
    Branch(Branch),
}

impl Row {
    /// Creates a row with a value, and without attributes or a resolver.
    pub fn value(depth: u16, label: Label, value: impl Into<Value>) -> Self {
        Self {
            depth,
            label,
            value: Some(value.into()),
            attributes: Attributes::new(),
            resolver: None,
        }
    }

    /// Creates the row for a bag. The rows of the bag's children follow this row.
    pub fn bag(depth: u16, label: Label) -> Self {
        Self {
            depth,
            label,
            value: None,
            attributes: Attributes::new(),
            resolver: None,
        }
    }

    /// Returns whether the row is within the limits of a node: [`VALUE_BYTES_MAX`] for each value, and
    /// [`NODE_BYTES_MAX`] in total.
    pub fn fits(&self) -> bool {
        node_fits(
            &self.label,
            self.value.as_ref(),
            &self.attributes,
            self.resolver.as_ref(),
        )
    }

    /// Returns the combined size in bytes of the label, value, attributes and resolver in the postcard encoding of this
    /// crate. [`NODE_BYTES_MAX`](crate::NODE_BYTES_MAX) bounds this number.
    pub fn encoded_bytes(&self) -> usize {
        node_bytes(
            &self.label,
            self.value.as_ref(),
            &self.attributes,
            self.resolver.as_ref(),
        )
    }
}

pub(crate) fn node_bytes(
    label: &Label,
    value: Option<&Value>,
    attributes: &Attributes,
    resolver: Option<&ResolverRef>,
) -> usize {
    prefixed_bytes(label.as_str().len())
        + 1
        + value.map_or(0, Value::encoded_bytes)
        + attributes.encoded_bytes()
        + 1
        + resolver.map_or(0, ResolverRef::encoded_bytes)
}

impl RowRef<'_> {
    pub(crate) fn to_row(self) -> Row {
        Row {
            depth: self.depth,
            label: self.label.clone(),
            value: self.value.cloned(),
            attributes: self.attributes.clone(),
            resolver: self.resolver.cloned(),
        }
    }
}

impl<'a> From<&'a Row> for RowRef<'a> {
    fn from(row: &'a Row) -> Self {
        Self {
            depth: row.depth,
            label: &row.label,
            value: row.value.as_ref(),
            attributes: &row.attributes,
            resolver: row.resolver.as_ref(),
        }
    }
}

impl Branch {
    /// Creates a branch without rows, which represents an empty bag.
    pub const fn new() -> Self {
        Self { rows: None }
    }

    fn of_checked(rows: Vec<Row>) -> Self {
        Self {
            rows: (!rows.is_empty()).then(|| Arc::new(rows)),
        }
    }

    /// Validates `rows` and builds a branch from them.
    ///
    /// # Errors
    /// See [`BranchErrorKind`]; the error identifies the first invalid row.
    pub fn from_rows(rows: impl IntoIterator<Item = Row>) -> Result<Self, BranchError> {
        // Collecting from a `Vec` reuses its allocation.
        let rows: Vec<Row> = rows.into_iter().take(BRANCH_NODES_MAX + 1).collect();
        let mut shape = Shape::default();
        for (count, row) in rows.iter().enumerate() {
            shape.push(&rows[..count], row)?;
        }
        Ok(Self::of_checked(rows))
    }

    /// The rows, in pre-order.
    pub fn rows(&self) -> &[Row] {
        self.rows.as_deref().map_or(&[], Vec::as_slice)
    }

    /// Returns the number of nodes in the branch.
    pub fn len(&self) -> usize {
        self.rows().len()
    }

    /// Returns whether the branch has no rows.
    pub fn is_empty(&self) -> bool {
        self.rows.is_none()
    }

    /// Converts the branch into its rows.
    pub fn into_rows(self) -> Vec<Row> {
        self.rows.map(Arc::unwrap_or_clone).unwrap_or_default()
    }

    /// Returns the size of the branch in this crate's postcard encoding, in bytes.
    pub fn encoded_bytes(&self) -> usize {
        let rows = self.rows().iter();
        let bytes = |row: &Row| varint_bytes(u128::from(row.depth)) + row.encoded_bytes();
        varint_bytes(self.len() as u128) + rows.map(bytes).sum::<usize>()
    }
}

/// Builds a [`Branch`] row by row, and rejects a row that is invalid at its position.
#[derive(Debug, Default)]
pub struct BranchBuilder {
    rows: Vec<Row>,
    shape: Shape,
}

impl BranchBuilder {
    /// Creates an empty builder.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the next row. O(log n) in the number of the row's siblings.
    ///
    /// # Errors
    /// See [`BranchErrorKind`]. On error, the branch is unchanged.
    pub fn push(&mut self, row: Row) -> Result<(), BranchError> {
        self.shape.push(&self.rows, &row)?;
        self.rows.push(row);
        Ok(())
    }

    /// Returns the finished branch.
    pub fn finish(self) -> Branch {
        Branch::of_checked(self.rows)
    }
}

/// Checks the depths and labels of rows, one after the other.
#[derive(Debug, Default)]
struct Shape {
    /// The child labels seen so far. There is one set for each ancestor bag of the last row, outermost first.
    open: Vec<BTreeSet<Label>>,
}

impl Shape {
    fn push(&mut self, before: &[Row], row: &Row) -> Result<(), BranchError> {
        let depth = usize::from(row.depth);
        let refuse = |kind| Err(BranchError::new(kind, before.len(), row.label.clone()));
        if depth >= DEPTH_MAX {
            return refuse(BranchErrorKind::TooDeep);
        }
        if before.len() >= BRANCH_NODES_MAX {
            return refuse(BranchErrorKind::TooManyNodes);
        }
        let deepest = match before.last() {
            None => 0,
            Some(last) => usize::from(last.depth) + usize::from(last.value.is_none()),
        };
        if depth > deepest {
            return refuse(match before.last() {
                Some(last) if depth == usize::from(last.depth) + 1 => BranchErrorKind::BelowValue,
                _ => BranchErrorKind::DepthSkipped,
            });
        }
        if self.open.len() <= depth {
            self.open.push(BTreeSet::new());
        }
        let labels = self.open.get_mut(depth);
        if labels.is_some_and(|labels| !labels.insert(row.label.clone())) {
            return refuse(BranchErrorKind::DuplicateLabel);
        }
        self.open.truncate(depth + 1);
        Ok(())
    }
}

impl Branch {
    /// Builds a branch from rows that were read from a tree, whose depths and labels need no check. Returns `None` if
    /// the rows exceed [`BRANCH_NODES_MAX`] or [`DEPTH_MAX`].
    #[doc(hidden)]
    pub fn of_tree_rows(rows: Vec<Row>) -> Option<Self> {
        let is_shallow = rows.iter().all(|row| usize::from(row.depth) < DEPTH_MAX);
        let fits = is_shallow && rows.len() <= BRANCH_NODES_MAX;
        debug_assert!(!fits || Self::from_rows(rows.iter().cloned()).is_ok());
        fits.then(|| Self::of_checked(rows))
    }
}

impl<V: Into<Value>> From<V> for Content {
    fn from(value: V) -> Self {
        Self::Value(value.into())
    }
}

impl From<Branch> for Content {
    fn from(branch: Branch) -> Self {
        Self::Branch(branch)
    }
}
