//! Change notifications. They carry enough data that subscribers need not read the tree.

use dhlrs_path::Path;

use crate::{Meta, Name, NodeId, Value};

/// A change of one bag node, with all details that a subscriber may need.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Change {
    /// The kind of the change.
    pub kind: ChangeKind,
    /// The node.
    pub id: NodeId,
    /// The node's path after the change, with a label for each step. For a removed node, the path before the removal.
    #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
    pub path: Path<'static>,
    /// The node's path before a move or a rename, with a label for each step.
    #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::optional_path"))]
    pub old_path: Option<Path<'static>>,
    /// The ancestor bags of `path`, from the parent up to the root.
    #[cfg_attr(
        feature = "serde",
        serde(deserialize_with = "crate::serde_impls::bounded::<_, _, { dhlrs_path::DEPTH_MAX }>")
    )]
    pub ancestors: Vec<NodeId>,
    /// The ancestor bags of `old_path`, if they differ from those of `path`. Without `old_path`, the
    /// [successor](Self::successor), if there is one.
    #[cfg_attr(
        feature = "serde",
        serde(deserialize_with = "crate::serde_impls::bounded::<_, _, { dhlrs_path::DEPTH_MAX }>")
    )]
    pub old_ancestors: Vec<NodeId>,
    /// The content before the change.
    pub old: Shown,
    /// The content after the change.
    pub new: Shown,
    /// The attributes that changed, each with its name.
    pub attributes: Vec<AttributeChange>,
    /// The node's index in its bag after an insert or a move, or before a remove.
    pub index: Option<u64>,
    /// The node's index before a move.
    pub old_index: Option<u64>,
    /// Whether the node was created, or became a bag, because a path below it was set.
    pub autocreated: bool,
    /// Whether the cached result of the node's resolver was explicitly invalidated. Invalidation does not create a
    /// revision.
    pub invalidated: bool,
}

impl Change {
    /// Returns the id that the node has from now on, if a replicated store has replaced its value whole.
    pub fn successor(&self) -> Option<NodeId> {
        self.old_ancestors
            .first()
            .copied()
            .filter(|_| self.old_path.is_none())
    }

    /// Returns whether the change affects the whole subtree at `path` (and at `old_path`), rather than only the node.
    pub fn is_of_branch(&self) -> bool {
        match self.kind {
            ChangeKind::Move | ChangeKind::Rename => true,
            ChangeKind::Sort | ChangeKind::Conflict => false,
            _ => self.old != self.new && (self.old.is_branch() || self.new.is_branch()),
        }
    }
}

/// The kinds of [`Change`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum ChangeKind {
    /// A node was created.
    Insert,
    /// The node's content or resolver changed. This includes a change between scalar and bag.
    Value,
    /// The node's attributes changed.
    Attributes,
    /// One write changed both the node's attributes and its content or resolver.
    ValueAndAttributes,
    /// The node was removed with its descendants.
    Remove,
    /// The node was moved.
    Move,
    /// The node got a new label, and kept its position.
    Rename,
    /// The node's children were sorted.
    Sort,
    /// The whole content of a bag was replaced or cleared.
    Replace,
    /// The node's overlay changed: a resolver returned, or a derived value was computed or discarded.
    Resolve,
    /// Replicas made conflicting changes to the node.
    Conflict,
}

impl ChangeKind {
    /// Every kind, in the order of declaration.
    pub const ALL: [Self; 11] = [
        Self::Insert,
        Self::Value,
        Self::Attributes,
        Self::ValueAndAttributes,
        Self::Remove,
        Self::Move,
        Self::Rename,
        Self::Sort,
        Self::Replace,
        Self::Resolve,
        Self::Conflict,
    ];

    /// Returns the name of the kind: `insert`, `value`, `attrs`, `value+attrs`, `remove`, `move`, `rename`, `sort`,
    /// `replace`, `resolve`, `conflict`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Insert => "insert",
            Self::Value => "value",
            Self::Attributes => "attrs",
            Self::ValueAndAttributes => "value+attrs",
            Self::Remove => "remove",
            Self::Move => "move",
            Self::Rename => "rename",
            Self::Sort => "sort",
            Self::Replace => "replace",
            Self::Resolve => "resolve",
            Self::Conflict => "conflict",
        }
    }
}

impl std::fmt::Display for ChangeKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.as_str())
    }
}

/// The content of a bag node in a [`Change`]. For a bag, only the size is reported.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Shown {
    /// The node does not exist.
    Absent,
    /// A scalar or a list.
    Scalar(Value),
    /// A bag.
    Branch {
        /// The number of the bag's descendants.
        nodes: u64,
    },
}

impl Shown {
    /// Returns whether the content is a bag.
    pub const fn is_branch(&self) -> bool {
        matches!(self, Self::Branch { .. })
    }
}

/// The old and the new value of a changed attribute.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct AttributeChange {
    /// The attribute's name.
    pub name: Name,
    /// The previous value; `None` if the attribute did not exist.
    pub old: Option<Value>,
    /// The new value; `None` if the attribute was removed.
    pub new: Option<Value>,
}

/// The changes of one revision, in order, with their origin.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Changes {
    /// The origin of the revision.
    pub meta: Meta,
    /// The changes, in order.
    pub list: Vec<Change>,
    /// Whether the changes were made in one transaction.
    pub transaction: bool,
}
