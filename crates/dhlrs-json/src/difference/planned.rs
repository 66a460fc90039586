//! The changes that a dry run lists.

use dhlrs_bag::{Attributes, ResolverRef, Value};
use dhlrs_path::Path;

/// A change that an import or a restore would make.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PlannedChange {
    /// The kind of the change.
    pub kind: PlannedChangeKind,
    /// The bag node.
    pub path: Path<'static>,
    /// The changed part as it is stored. `None`: it is missing.
    pub old: Option<PlannedState>,
    /// The changed part after the change. `None`: it is removed.
    pub new: Option<PlannedState>,
}

/// The kind of a [`PlannedChange`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PlannedChangeKind {
    /// A value or an empty bag is inserted.
    Insert,
    /// A value or an empty bag is removed.
    Remove,
    /// The content changes.
    Value,
    /// The attributes change.
    Attributes,
    /// The resolver changes.
    Resolver,
    /// The bag node moves to another index in its bag.
    Move,
}

impl PlannedChangeKind {
    /// Returns the kind's name, as programs see it in JSON, such as `attrs`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Insert => "insert",
            Self::Remove => "remove",
            Self::Value => "value",
            Self::Attributes => "attrs",
            Self::Resolver => "resolver",
            Self::Move => "move",
        }
    }
}

/// A part of a bag node, before or after a [`PlannedChange`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PlannedState {
    /// The bag node's value.
    Value(Value),
    /// A bag with this many children.
    Bag(u64),
    /// All of the bag node's attributes.
    Attributes(Attributes),
    /// The bag node's resolver.
    Resolver(ResolverRef),
    /// The bag node's index in its parent bag.
    Index(u64),
}
