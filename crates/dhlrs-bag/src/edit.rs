//! Edits use paths and positions, so the caller need not know the current state of the tree.

use std::sync::Arc;

use dhlrs_path::Path;

use crate::{
    Attributes, Branch, Content, EditError, EditErrorKind, Label, Name, Position, ResolverRef,
    document::Action,
    fit::{check_attributes, check_rows, check_value},
};

/// A requested change to a tree, expressed with paths and positions. Validation may reject an edit.
///
/// [`Bag::order`](crate::Bag::order) validates an edit and turns it into [`Op`](crate::Op)s. The edit's paths may
/// contain any kind of step, but the steps for nodes that are to be created must be labels.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Edit {
    /// Writes a node, creating it and its ancestors if they are missing.
    ///
    /// If the path has the form `path?a`, the value is written to the attribute `a` instead.
    Set {
        /// The path of the node.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
        /// The new content. With `None`, an existing node keeps its content, and a new node gets the value Null.
        content: Option<Content>,
        /// Replaces all of the node's attributes. `None` keeps the existing attributes.
        attributes: Option<Attributes>,
        /// The position of a new node among its siblings. An existing node is not moved.
        position: Option<Position>,
        /// Whether to replace scalars along the path with bags.
        overwrite: bool,
    },
    /// Writes the given attributes of a node. A Null value removes the attribute. A missing node is created with the
    /// value Null.
    SetAttributes {
        /// The path of the node.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
        /// The attributes to write.
        attributes: Attributes,
    },
    /// Sets or removes a node's resolver. This is the only way to write content to a node with a resolver.
    SetResolver {
        /// The path of the node, which is created if it is missing.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
        /// The new resolver.
        resolver: Option<ResolverRef>,
        /// The content that the bag node stores beneath the resolver.
        content: Option<Content>,
        /// If set, replaces all of the node's attributes.
        attributes: Option<Attributes>,
        /// The position of a new node among its siblings.
        position: Option<Position>,
    },
    /// Removes a node with its descendants. `path?a` removes one attribute, and `path?` all attributes.
    ///
    /// A missing node is not an error: nothing changes.
    Remove {
        /// The path of the node.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
    },
    /// Moves a node with its descendants.
    Move {
        /// The current path of the node.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
        /// The node's full new path. Its parent bag must exist.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        to: Path<'static>,
        /// The new position. By default the node keeps its position within the same bag, and is appended to a different
        /// bag.
        position: Option<Position>,
    },
    /// Changes the label of a node.
    Rename {
        /// The current path of the node.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
        /// The new label.
        label: Label,
    },
    /// Sorts the children of a bag. The sort is stable.
    Sort {
        /// The path of the bag.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
        /// The sort key.
        by: SortKey,
    },
    /// Removes all children of a bag.
    Clear {
        /// The path of the bag.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
    },
    /// Replaces the entire content of a bag.
    Replace {
        /// The path of the bag.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
        /// The new content of the bag.
        branch: Branch,
    },
    /// Merges a branch into a bag: existing bag nodes are overwritten, and missing ones are created.
    ///
    /// Documents can represent an empty bag and an empty List or Text in the same way, so a merge treats them alike.
    /// Merging a bag into an empty List or Text replaces the value; merging an empty List or Text into a bag changes
    /// nothing.
    Merge {
        /// The path of the bag, which is created if it is missing.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
        /// The branch that is merged into the bag.
        branch: Branch,
    },
    /// Drops the cached result of a resolver. Writes nothing, and does not create a revision.
    Invalidate {
        /// The path of the node.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
    },
    /// Turns a node's overlay into stored nodes, and removes its resolver.
    Materialise {
        /// The path of the node.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
    },
    /// Writes a document or a value of a serde type; see `Edit::set_from`. A store and a reactive tree turn this edit
    /// into the others. A plain [`Bag`](crate::Bag) refuses it.
    Document {
        /// The path of the node.
        #[cfg_attr(feature = "serde", serde(with = "crate::serde_impls::path"))]
        path: Path<'static>,
        /// The operation.
        action: Arc<Action>,
    },
}

impl Edit {
    /// Creates a step of a document write.
    #[doc(hidden)]
    pub fn document(path: Path<'static>, action: Action) -> Self {
        let action = Arc::new(action);
        Self::Document { path, action }
    }

    /// Creates a `Set` edit that writes only the content.
    pub fn set(path: Path<'static>, content: impl Into<Content>) -> Self {
        Self::Set {
            path,
            content: Some(content.into()),
            attributes: None,
            position: None,
            overwrite: false,
        }
    }

    /// Checks the size limits of the edit's values, attributes and rows. Limits that depend on a tree are not checked.
    /// An edit that fails this check cannot be sent, because the decoder rejects it. `O(size)`.
    ///
    /// # Errors
    /// `TooLarge`, `TooManyAttributes` or `Limit`, with the edit's path.
    pub fn check(&self) -> Result<(), EditError> {
        let content_fits = |content: &Option<Content>| match content {
            None => Ok(()),
            Some(Content::Value(value)) => check_value(value),
            Some(Content::Branch(branch)) => check_rows(branch),
        };
        let fits = match self {
            Self::Set {
                content,
                attributes,
                ..
            } => content_fits(content).and_then(|()| check_attributes(attributes.as_ref())),
            Self::SetResolver {
                resolver,
                content,
                attributes,
                ..
            } => content_fits(content)
                .and_then(|()| check_attributes(attributes.as_ref()))
                .and_then(|()| check_attributes(resolver.as_ref().map(|own| &own.parameters))),
            Self::SetAttributes { attributes, .. } => check_attributes(Some(attributes)),
            Self::Replace { branch, .. } | Self::Merge { branch, .. } => check_rows(branch),
            Self::Sort { by, .. } if by.terms.len() > SORT_TERMS_MAX => Err(EditErrorKind::Limit),
            Self::Document { action, .. } => action.check(),
            _ => Ok(()),
        };
        fits.map_err(|kind| EditError::new(kind, self.path().clone()))
    }

    /// The path of the edited node.
    pub fn path(&self) -> &Path<'static> {
        match self {
            Self::Set { path, .. }
            | Self::SetAttributes { path, .. }
            | Self::SetResolver { path, .. }
            | Self::Remove { path }
            | Self::Move { path, .. }
            | Self::Rename { path, .. }
            | Self::Sort { path, .. }
            | Self::Clear { path }
            | Self::Replace { path, .. }
            | Self::Merge { path, .. }
            | Self::Invalidate { path }
            | Self::Materialise { path }
            | Self::Document { path, .. } => path,
        }
    }

    #[doc(hidden)]
    pub fn path_mut(&mut self) -> &mut Path<'static> {
        match self {
            Self::Set { path, .. }
            | Self::SetAttributes { path, .. }
            | Self::SetResolver { path, .. }
            | Self::Remove { path }
            | Self::Move { path, .. }
            | Self::Rename { path, .. }
            | Self::Sort { path, .. }
            | Self::Clear { path }
            | Self::Replace { path, .. }
            | Self::Merge { path, .. }
            | Self::Invalidate { path }
            | Self::Materialise { path }
            | Self::Document { path, .. } => path,
        }
    }

    /// Returns the path of the edited node, and the destination of a move.
    #[doc(hidden)]
    pub fn paths(&self) -> impl Iterator<Item = &Path<'static>> {
        let to = match self {
            Self::Move { to, .. } => Some(to),
            Self::Document { action, .. } if let Action::Move { list, .. } = &**action => {
                list.as_ref()
            }
            _ => None,
        };
        [self.path()].into_iter().chain(to)
    }
}

/// The precondition of an edit, for compare-and-swap. It is checked by the process that validates the edit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Precondition {
    /// The node must not exist.
    Missing,
    /// The node must exist.
    Present,
    /// The node must exist, and must not have changed after this revision. A store also checks all its descendants.
    Revision(u64),
    /// Like `Revision`, but a store checks only the node itself: its value, attributes, resolver, label and position,
    /// and adding, removing, moving or renaming a child. For clean-up that must succeed beside busy writers.
    #[doc(hidden)]
    OwnRevision(u64),
}

/// An edit with its precondition.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct GuardedEdit {
    /// The requested edit.
    pub edit: Edit,
    /// The precondition, which is checked against the node at the edit's path.
    pub precondition: Option<Precondition>,
}

impl From<Edit> for GuardedEdit {
    fn from(edit: Edit) -> Self {
        Self {
            edit,
            precondition: None,
        }
    }
}

/// The maximum number of terms a [`SortKey`] may have.
pub const SORT_TERMS_MAX: usize = 16;

/// A sort order. Two children are ordered by the first term in which they differ.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct SortKey {
    /// The terms, most significant first. More than [`SORT_TERMS_MAX`] are rejected.
    #[cfg_attr(
        feature = "serde",
        serde(deserialize_with = "crate::serde_impls::bounded::<_, _, SORT_TERMS_MAX>")
    )]
    pub terms: Vec<SortTerm>,
}

/// One term of a [`SortKey`].
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct SortTerm {
    /// The compared field.
    pub field: SortField,
    /// Whether to sort in descending order.
    pub descending: bool,
    /// Whether strings and labels are converted to lower case before they are compared.
    pub ignore_case: bool,
}

/// The field that a [`SortTerm`] compares, in the order of [`Value::sort_cmp`](crate::Value::sort_cmp).
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum SortField {
    /// The label.
    Label,
    /// The value; bags sort last.
    Value,
    /// An attribute's value. A missing attribute sorts as Null.
    Attribute(Name),
}

impl From<SortField> for SortKey {
    fn from(field: SortField) -> Self {
        Self {
            terms: vec![SortTerm {
                field,
                descending: false,
                ignore_case: false,
            }],
        }
    }
}
