//! The properties of a request that a process needs for routing and access checks.

use dhlrs_bag::{Content, Edit, GuardedEdit};
use dhlrs_path::{Path, Pattern};

use crate::extended::Extra;
use crate::intent::Intent;
use crate::read::Selection;

/// The result of [`AnyRequest::facts`](crate::AnyRequest::facts).
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct RequestFacts<'a> {
    pub target: RequestTarget,
    /// The lowest protocol level that can decode the request.
    pub level: u16,
    pub effect: RequestEffect,
    pub(crate) scope: RequestScope<'a>,
}

/// The component of a process that answers a request.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestTarget {
    Process,
    Store,
    /// The attachments of a store. They are kept by the process that hosts the store.
    Attachments,
}

/// The effect of a request on a store.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestEffect {
    /// The request changes no stored content.
    Reads,
    OpensSession,
    ClosesSession,
    /// The request changes the tree. Except for lock requests, it uses session counters.
    Writes,
    /// The request applies or deletes drafts, deletes attachments, drains a member, or changes the configuration of a
    /// process.
    Maintains,
    /// The request repairs or dismisses the gap of a forward or a publication.
    Repairs,
    /// The request adds a record to the control log.
    Decides,
    /// The request uploads part of an attachment. A retry is harmless.
    Uploads,
}

/// The part of a tree that a request touches.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RequestScope<'a> {
    NoPath,
    WholeStore,
    Subtree(&'a Path<'static>),
    Selected(&'a Selection),
    Matching(&'a Pattern),
    Intents(&'a [Intent], &'a [Extra]),
}

impl<'a> RequestFacts<'a> {
    /// The properties assumed for a request from a newer version that this build cannot decode.
    pub const UNKNOWN: Self = Self {
        target: RequestTarget::Store,
        level: u16::MAX,
        effect: RequestEffect::Writes,
        scope: RequestScope::WholeStore,
    };

    /// Whether the request modifies state, so that its outcome is unknown if no answer arrives.
    #[must_use]
    pub const fn is_write(&self) -> bool {
        use RequestEffect::{Decides, Maintains, Repairs, Writes};
        matches!(self.effect, Writes | Maintains | Repairs | Decides)
    }

    /// Whether only the leader of a strong store can execute the request.
    #[must_use]
    pub const fn needs_leader(&self) -> bool {
        use RequestEffect::{ClosesSession, OpensSession, Repairs, Writes};
        matches!(self.effect, OpensSession | ClosesSession | Writes | Repairs)
    }

    /// Whether the request sets or removes a resolver. `O(size)`.
    #[must_use]
    pub fn writes_resolver(&self) -> bool {
        let RequestScope::Intents(intents, _) = self.scope else {
            return false;
        };
        intents
            .iter()
            .flat_map(|intent| &intent.edits)
            .any(|guarded| match &guarded.edit {
                Edit::SetResolver { .. } => true,
                Edit::Set {
                    content: Some(Content::Branch(branch)),
                    ..
                }
                | Edit::Replace { branch, .. }
                | Edit::Merge { branch, .. } => {
                    branch.rows().iter().any(|row| row.resolver.is_some())
                }
                _ => false,
            })
    }

    /// Returns the roots of the subtrees that the request may read or change. The paths are as the caller wrote them,
    /// so only the store can resolve a `#` step. `O(edits)`.
    #[must_use]
    pub fn paths(&self) -> Vec<Path<'a>> {
        match self.scope {
            RequestScope::NoPath => Vec::new(),
            RequestScope::WholeStore => vec![Path::ROOT],
            RequestScope::Subtree(path) | RequestScope::Selected(Selection::Path(path)) => {
                vec![path.borrowed()]
            }
            RequestScope::Matching(pattern)
            | RequestScope::Selected(Selection::Pattern(pattern)) => vec![pattern.literal_prefix()],
            RequestScope::Intents(intents, extras) => {
                let edits = intents.iter().flat_map(|intent| &intent.edits);
                // Emitted events affect a custom reducer's tree, which has no path in the store.
                let emits = intents.iter().any(|intent| !intent.emitted.is_empty());
                edits
                    .flat_map(edit_paths)
                    .chain(extras.iter().filter_map(extra_path))
                    .chain(emits.then_some(Path::ROOT))
                    .collect()
            }
        }
    }
}

fn edit_paths(GuardedEdit { edit, precondition }: &GuardedEdit) -> impl Iterator<Item = Path<'_>> {
    // A forward creates a bag by merging a single row into the parent bag. This touches no sibling.
    let only_child = match edit {
        Edit::Merge { path, branch }
            if precondition.is_none()
                && let [row] = branch.rows() =>
        {
            path.child(&row.label).ok()
        }
        _ => None,
    };
    let further = match edit {
        // This edit may replace a value at any ancestor of its path.
        Edit::Set {
            path,
            overwrite: true,
            ..
        } => Some(path.head(path.depth().min(1))),
        Edit::Move { to, .. } => Some(to.borrowed()),
        Edit::Rename { path, label } => Some(parent(path).child(label).unwrap_or(parent(path))),
        _ => None,
    };
    // A position refers to siblings and shifts their indexes, so the edit touches the whole parent bag.
    let bag = match edit {
        Edit::Set {
            path,
            position: Some(_),
            ..
        }
        | Edit::Move {
            to: path,
            position: Some(_),
            ..
        } => Some(parent(path)),
        _ => None,
    };
    std::iter::once(only_child.unwrap_or_else(|| edit.path().borrowed()))
        .chain(further)
        .chain(bag)
}

fn extra_path(extra: &Extra) -> Option<Path<'_>> {
    match extra {
        Extra::Unchanged { path, .. }
        | Extra::Add { path, .. }
        | Extra::Expire { path, .. }
        | Extra::Settle { path, .. }
        | Extra::Locked(path) => Some(path.borrowed()),
        Extra::Confirm
        | Extra::Lead(_)
        | Extra::Once(_)
        | Extra::Series(_)
        | Extra::Consumed { .. } => None,
    }
}

fn parent<'a>(path: &'a Path<'_>) -> Path<'a> {
    path.head(path.depth().saturating_sub(1))
}
