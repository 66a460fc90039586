//! The write operations that callers can request.

use std::sync::Arc;

use dhlrs_bag::marks::Shape;
use dhlrs_bag::{Attributes, Content, Edit, Position, Precondition, Value};
use dhlrs_path::Path;
use dhlrs_wire::RevisionFrom;
use uuid::Uuid;

use super::{Base, Basis, Document};

/// One write, or one step of a transaction.
#[derive(Clone, Debug)]
pub struct WriteStep {
    pub path: Path<'static>,
    pub action: Action,
    pub precondition: Option<Precondition>,
    /// The revision since which nothing at or below the path may have changed.
    pub unchanged_since: Option<RevisionFrom>,
}

impl WriteStep {
    #[must_use]
    pub const fn new(path: Path<'static>, action: Action) -> Self {
        Self {
            path,
            action,
            precondition: None,
            unchanged_since: None,
        }
    }
}

#[derive(Clone, Debug)]
pub enum Action {
    /// Replaces the content. A null keeps the file at its path.
    Set(Document, Placement),
    /// Writes only the difference from the stored document. If a `Basis` is given, the difference is computed from the
    /// basis instead, and the caller sets the precondition.
    Update(Document, Option<Arc<Basis>>),
    /// Writes only the difference from the document that the caller has read, and keeps the changes made since then.
    Save(Document, Base),
    /// Writes back a record that was removed during a concurrent edit, and closes its conflict.
    Restore,
    /// Closes the conflicts of the removed records at and below the path.
    Dismiss,
    /// A JSON Merge Patch.
    Patch(Document),
    /// Adds a child with the given label, or with a generated label. With a position, the bag must be a list, or
    /// missing.
    Insert(NewItem, Option<Uuid>, Placement),
    /// Moves an item within its list, or to the given list.
    Move(Option<Path<'static>>, Position),
    Remove,
    /// Adds to a number, after all other steps.
    Add(Value),
    /// Only checks the preconditions.
    Check,
    /// A raw tree edit, passed on unchanged.
    Edit(Edit),
}

impl Action {
    #[must_use]
    pub fn set(document: Document) -> Self {
        Self::Set(document, Placement::default())
    }

    /// Applies the options `list` and `keyed` of an append.
    #[must_use]
    pub fn into_shape(mut self, is_list: bool, is_keyed: bool) -> Self {
        if let Self::Insert(_, _, placement) = &mut self {
            placement.shape = is_list
                .then_some(Shape::List)
                .or(is_keyed.then_some(Shape::Object));
        }
        self
    }

    pub(super) const fn may_create_path(&self) -> bool {
        match self {
            Self::Set(..) | Self::Update(..) | Self::Patch(_) | Self::Insert(..) | Self::Add(_) => {
                true
            }
            Self::Edit(_)
            | Self::Move(..)
            | Self::Remove
            | Self::Check
            | Self::Save(..)
            | Self::Restore
            | Self::Dismiss => false,
        }
    }

    /// Creates an insertion. If `position` is `None`, the item is appended.
    #[must_use]
    pub fn insert(document: Document, position: Option<Position>) -> Self {
        Self::Insert(
            NewItem::Document(document),
            None,
            Placement {
                position,
                ..Placement::default()
            },
        )
    }
}

#[derive(Clone, Debug)]
pub enum NewItem {
    Document(Document),
    Content(Content),
}

/// The options of [`Edit::Set`].
#[derive(Clone, Debug, Default)]
pub struct Placement {
    pub attributes: Option<Attributes>,
    pub position: Option<Position>,
    pub overwrite: bool,
    /// The shape that an append gives to a missing bag. `None`: an object, with a note.
    pub shape: Option<Shape>,
}

impl Placement {
    pub(super) fn edit(&self, path: &Path<'static>, content: Content) -> Edit {
        Edit::Set {
            path: path.clone(),
            content: Some(content),
            attributes: self.attributes.clone(),
            position: self.position.clone(),
            overwrite: self.overwrite,
        }
    }
}

/// The options of all steps of a write.
#[derive(Clone, Copy, Debug, Default)]
pub struct WriteOptions {
    /// Whether `{"$file":…}` describes the file at its path.
    pub files: bool,
    /// Whether a `set` that is too large for one transaction may be split into several transactions.
    pub parts: bool,
    /// Whether an update also writes the unchanged values.
    pub confirm: bool,
    /// Whether the documents are values of Rust types. Their writers may address list items by numeric labels.
    pub is_typed: bool,
    /// Whether a new list of such a writer gets unique labels in a replica.
    pub unique_labels: bool,
}
