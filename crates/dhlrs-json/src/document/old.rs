//! The stored content that a plan builds on.

use std::pin::Pin;

use dhlrs_bag::{Attributes, Bag, BagNode, Content, Edit, ResolverRef};
use dhlrs_path::{ParsePathError, Path};
use dhlrs_wire::{ReadRow, Refusal, RefusalKind, Revision};
use uuid::Uuid;

use crate::FoundConflict;

/// The future result of a store request.
pub type Pending<'a, T, E> = Pin<Box<dyn Future<Output = Result<T, E>> + Send + 'a>>;

/// The store that a plan is for.
pub trait OldContent<E>: Sync {
    /// Returns a stored bag node, and its content down to the given depth. `None`: it is missing.
    fn read<'a>(&'a self, path: &'a Path<'_>, levels: u16) -> Pending<'a, Option<Old>, E>;
    /// Returns whether the store is replicated.
    fn is_replica(&self) -> Pending<'_, bool, E>;
    /// Returns the conflicts at and below a path of a replicated store.
    fn conflicts<'a>(&'a self, _path: &'a Path<'static>) -> Pending<'a, Vec<FoundConflict>, E> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Returns a unique label that sorts after all labels generated earlier.
    fn new_label(&self) -> Uuid;
}

/// The errors of reads, plans and writes.
pub trait PlanError: From<Refusal> + From<ParsePathError> + Send {
    /// Returns whether this error is a store refusal of the given kind.
    fn is_refusal(&self, kind: RefusalKind) -> bool;
    fn message_mut(&mut self) -> &mut String;

    /// Returns the index of the refused edit, and removes it from the error and its message.
    fn take_edit(&mut self) -> Option<usize> {
        None
    }

    /// Creates the error for stored content that does not match a Rust type.
    #[must_use]
    fn wrong_type(message: String) -> Self {
        invalid(message).into()
    }
}

/// A copy of a bag node.
#[derive(Clone, Debug)]
pub struct Old {
    /// The bag node's path in the store, with labels instead of indexes.
    pub path: Path<'static>,
    /// The revision of the read. `None`: earlier steps of the transaction have changed the copy.
    pub revision: Option<Revision>,
    /// The number of children, including children that were not read.
    pub children: u64,
    /// The copied content. A copy of the store's root is the root of this bag. A copy of any other bag node is this
    /// bag's only child.
    pub(super) bag: Bag,
}

impl Old {
    /// Creates a copy from the result of a read, whose first row is `top`.
    ///
    /// # Errors
    ///
    /// The content is not a valid tree.
    pub fn new(top: ReadRow, content: Content, revision: Revision) -> Result<Self, Refusal> {
        let path = top.name.parse().map_err(invalid)?;
        Ok(Self {
            revision: Some(revision),
            children: top.children,
            ..Self::with(path, content, top.attributes, top.resolver)?
        })
    }

    /// Copies a bag node of a tree in memory.
    ///
    /// # Errors
    ///
    /// Fails like [`new`](Self::new).
    pub fn of(node: BagNode<'_>) -> Result<Self, Refusal> {
        let resolver = node.resolver().cloned();
        Ok(Self {
            children: node.len(),
            ..Self::with(
                node.path(),
                content_of(node),
                node.attributes().clone(),
                resolver,
            )?
        })
    }

    /// # Errors
    ///
    /// Fails like [`new`](Self::new).
    pub fn with(
        path: Path<'static>,
        content: Content,
        attributes: Attributes,
        resolver: Option<ResolverRef>,
    ) -> Result<Self, Refusal> {
        let inner = Path::from_labels((path != Path::ROOT).then_some("t")).map_err(invalid)?;
        let mut bag = Bag::new();
        bag.edit(put(inner, content, attributes, resolver))
            .map_err(too_large)?;
        Ok(Self {
            path,
            revision: None,
            children: 0,
            bag,
        })
    }

    #[must_use]
    pub fn node(&self) -> BagNode<'_> {
        let root = self.bag.root();
        root.child_at(0)
            .filter(|_| self.path != Path::ROOT)
            .unwrap_or(root)
    }

    /// Converts a path within the copy to the corresponding path in the store.
    pub(super) fn outer(&self, inner: &Path<'_>) -> Result<Path<'static>, Refusal> {
        let below = inner.tail(inner.depth() - self.node().depth());
        self.path.join(&below).map_err(too_large)
    }
}

pub(super) fn content_of(node: BagNode<'_>) -> Content {
    node.value()
        .cloned()
        .map_or_else(|| node.branch().into(), Content::Value)
}

/// Returns the edit that makes the bag node at `path` equal to `node`.
pub(super) fn copy_to(path: Path<'static>, node: BagNode<'_>) -> Edit {
    put(
        path,
        content_of(node),
        node.attributes().clone(),
        node.resolver().cloned(),
    )
}

fn put(
    path: Path<'static>,
    content: Content,
    attributes: Attributes,
    resolver: Option<ResolverRef>,
) -> Edit {
    let content = Some(content);
    let attributes = Some(attributes);
    match resolver {
        Some(_) => Edit::SetResolver {
            path,
            resolver,
            content,
            attributes,
            position: None,
        },
        None => Edit::Set {
            path,
            content,
            attributes,
            position: None,
            overwrite: false,
        },
    }
}

pub(super) fn invalid(why: impl std::fmt::Display) -> Refusal {
    Refusal::new(RefusalKind::Invalid, why)
}

pub(super) fn too_large(why: impl std::fmt::Display) -> Refusal {
    Refusal::new(RefusalKind::TooLarge, why)
}
