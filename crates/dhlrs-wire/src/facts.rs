//! The facts about a request that a process needs before it executes the request.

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
    /// The first level that can decode the request.
    pub level: u16,
    pub effect: RequestEffect,
    pub(crate) scope: RequestScope<'a>,
}

/// The part of a process that answers a request.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestTarget {
    Process,
    Store,
    /// The attachments of a store, which its process keeps.
    Attachments,
}

/// The effect of a request on a store.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestEffect {
    /// It changes no stored content.
    Reads,
    OpensSession,
    ClosesSession,
    /// It changes the tree, and takes counters of a session.
    Writes,
    /// It applies or deletes drafts, deletes attachments, drains a member, or changes the set-up of a process.
    Maintains,
    /// It repairs or dismisses the gap of a forward or a publication.
    Repairs,
    /// It adds a record to the control log.
    Decides,
    /// It adds to an attachment. A repetition is harmless.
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
    /// The assumptions about a request of a later build, which this one cannot decode.
    pub const UNKNOWN: Self = Self {
        target: RequestTarget::Store,
        level: u16::MAX,
        effect: RequestEffect::Writes,
        scope: RequestScope::WholeStore,
    };

    /// Whether the loss of the request leaves an unknown outcome.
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

    /// The tops of the subtrees that the request may read or change. The paths are as the caller wrote them, so only the
    /// store can resolve a `#` step. `O(edits)`.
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
                // The tree of a reducer has no path in the store.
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
    // A forward makes a bag by merging its row into the bag above, which touches no sibling.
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
        // It may replace a value anywhere above its path.
        Edit::Set {
            path,
            overwrite: true,
            ..
        } => Some(path.head(path.depth().min(1))),
        Edit::Move { to, .. } => Some(to.borrowed()),
        Edit::Rename { path, label } => Some(parent(path).child(label).unwrap_or(parent(path))),
        _ => None,
    };
    // A position names siblings, and changes their indexes.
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
        | Extra::Locked(path) => Some(path.borrowed()),
        Extra::Confirm | Extra::Lead(_) | Extra::Once(_) => None,
    }
}

fn parent<'a>(path: &'a Path<'_>) -> Path<'a> {
    path.head(path.depth().saturating_sub(1))
}
