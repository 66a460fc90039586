//! The writes that callers ask for.

use std::sync::Arc;

use dhlrs_bag::{Attributes, Content, Edit, Position, Precondition, Value};
use dhlrs_path::Path;
use dhlrs_wire::RevisionFrom;
use uuid::Uuid;

use super::{Basis, Document};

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
    /// Replaces the content. A null keeps the file at its place.
    Set(Document, Placement),
    /// Writes the difference to the stored document, or to the basis, which the caller guards.
    Update(Document, Option<Arc<Basis>>),
    /// A JSON Merge Patch.
    Patch(Document),
    /// Adds a child with this label, or a new one. With a position, the bag must be a list, or missing.
    Insert(NewItem, Option<Uuid>, Placement),
    /// Moves an item within its list, or to this one.
    Move(Option<Path<'static>>, Position),
    Remove,
    /// Adds to a number, after all other steps.
    Add(Value),
    /// Only the conditions count.
    Check,
    /// An edit of the tree, as it is.
    Edit(Edit),
}

impl Action {
    #[must_use]
    pub fn set(document: Document) -> Self {
        Self::Set(document, Placement::default())
    }

    /// Without a position, it is an append.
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
    /// Whether `{"$file":…}` describes the file at its place.
    pub files: bool,
    /// Whether a set that exceeds a transaction may take several.
    pub parts: bool,
    /// Whether an update also writes the unchanged values.
    pub confirm: bool,
    /// Whether the documents are values of Rust types. Their writers may name items by numbers.
    pub is_typed: bool,
}
