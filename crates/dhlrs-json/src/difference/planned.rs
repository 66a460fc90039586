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
    /// The changed part afterwards. `None`: it is removed.
    pub new: Option<PlannedState>,
}

/// The kind of a [`PlannedChange`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PlannedChangeKind {
    /// A value or an empty bag is new.
    Insert,
    /// A value or an empty bag is removed.
    Remove,
    /// The content changes.
    Value,
    /// The attributes change.
    Attributes,
    /// The resolver changes.
    Resolver,
    /// The bag node gets another index in its bag.
    Move,
}

impl PlannedChangeKind {
    /// The kind's name, as programs see it in JSON: `attrs`.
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
    /// Its value.
    Value(Value),
    /// Its bag, with so many children.
    Bag(u64),
    /// All its attributes.
    Attributes(Attributes),
    /// Its resolver.
    Resolver(ResolverRef),
    /// Its index in its bag.
    Index(u64),
}
