//! The steps of a document write.

use dhlrs_path::Path;

use super::{Document, ImportPart};
use crate::fit::{check_attributes, check_rows, check_value};
use crate::marks::Shape;
use crate::{Attributes, Content, EditErrorKind, Label, Position, Value};

/// The operation of an [`Edit::Document`](crate::Edit::Document).
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Action {
    /// Replaces the content. A child that stays keeps its attributes, TTL and type, and a null keeps a file.
    Set(Document, Placement),
    /// Like `Set`, but writes only the difference from the stored document.
    Update(Document),
    /// Writes the difference between two documents, and keeps all other changes.
    Save {
        /// The document that the caller has read.
        base: Document,
        /// The document with the caller's changes.
        value: Document,
    },
    /// A JSON Merge Patch.
    Patch(Document),
    /// Adds a child to the bag at the path. With a position, the bag must be a list, or missing.
    Insert {
        /// The content of the child.
        item: NewItem,
        /// The label of the child. `None`: the store generates one.
        label: Option<Label>,
        /// The options of the child.
        placement: Placement,
        /// `List`: the bag must be a list, or missing. `Object`: a missing bag becomes an object, not a list.
        shape: Option<Shape>,
    },
    /// Moves an item to a position.
    Move {
        /// The list that the item moves to. `None`: its own list.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::optional_path"))]
        list: Option<Path<'static>>,
        /// The new position.
        position: Position,
    },
    /// Adds an amount to a number, after all other steps of the write.
    Add(Value),
    /// Changes nothing, and is refused if the bag node is a bag with children.
    RequireNoChildren,
    /// Merges the objects of a part of a file, and replaces its lists.
    Import(ImportPart),
    /// Changes nothing. A replica writes the content that the other steps give to this path whole.
    Whole,
}

impl Action {
    /// Creates a `Set` without options.
    #[must_use]
    pub fn set(document: Document) -> Self {
        Self::Set(document, Placement::default())
    }

    /// Creates an `Insert` with a generated label. If `position` is `None`, the item is appended.
    #[must_use]
    pub fn insert(document: Document, position: Option<Position>) -> Self {
        Self::Insert {
            item: NewItem::Document(document),
            label: None,
            placement: Placement {
                position,
                ..Placement::default()
            },
            shape: None,
        }
    }

    /// Applies the options `list` and `keyed` of an append.
    #[must_use]
    pub fn into_shape(mut self, is_list: bool, is_keyed: bool) -> Self {
        if let Self::Insert { shape, .. } = &mut self {
            *shape = is_list
                .then_some(Shape::List)
                .or(is_keyed.then_some(Shape::Object));
        }
        self
    }

    /// Whether the step creates a missing bag node.
    #[must_use]
    pub fn may_create(&self) -> bool {
        match self {
            Self::Save { base, .. } => *base == Document::NULL,
            _ => !matches!(
                self,
                Self::Move { .. } | Self::RequireNoChildren | Self::Whole
            ),
        }
    }

    pub(crate) fn check(&self) -> Result<(), EditErrorKind> {
        if let Self::Set(_, placement) | Self::Insert { placement, .. } = self {
            check_attributes(placement.attributes.as_ref())?;
        }
        match self {
            Self::Set(document, _) | Self::Update(document) | Self::Patch(document) => {
                document.check(0)
            }
            Self::Save { base, value } => base.check(0).and(value.check(0)),
            Self::Insert { item, .. } => match item {
                NewItem::Document(document) => document.check(0),
                NewItem::Content(Content::Value(value)) => check_value(value),
                NewItem::Content(Content::Branch(branch)) => check_rows(branch),
            },
            // A store skips a row that is too large, and writes the others.
            Self::Import(_) => Ok(()),
            Self::Add(amount) => check_value(amount),
            Self::Move { .. } | Self::RequireNoChildren | Self::Whole => Ok(()),
        }
    }
}

/// The content of an inserted child.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum NewItem {
    /// A document, whose lists get labels and marks.
    Document(Document),
    /// Content that is stored as it is.
    Content(Content),
}

/// The options of a written document.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Placement {
    /// Replaces the attributes of the bag node. `None` keeps them.
    pub attributes: Option<Attributes>,
    /// The position among the siblings. `None`: a new bag node comes last.
    pub position: Option<Position>,
    /// Whether to replace scalars along the path with bags.
    pub overwrite: bool,
    /// Whether the document is a value of a Rust type. Its numbers have the types that the writer means, and its files
    /// read as null.
    pub is_typed: bool,
}
