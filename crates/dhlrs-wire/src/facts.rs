//! The properties of a request that a process needs for routing and access checks.

use dhlrs_bag::document::{Action, NewItem};
use dhlrs_bag::{Content, Edit, GuardedEdit};
use dhlrs_path::{Path, Pattern};

use crate::access::AdminRequest;
use crate::backlog::BacklogAction;
use crate::blob::BlobRequest;
use crate::control::ControlRequest;
use crate::drafts::DraftsRequest;
use crate::extra::Extra;
use crate::intent::Intent;
use crate::read::{ReadTree, Selection};
use crate::request::Request;
use crate::views;

impl Request {
    /// Returns the properties by which a process routes the request and checks the rights of its caller. `O(1)`.
    #[must_use]
    pub fn facts(&self) -> RequestFacts<'_> {
        use RequestEffect::{
            ClosesSession, Decides, Maintains, OpensSession, Reads, Repairs, Uploads, Writes,
        };
        use RequestScope::{Intents, Matching, NoPath, Selected, Subtree, WholeStore};
        use RequestTarget::{Attachments, Process, Store};

        let (target, effect, scope) = match self {
            Self::Status { .. } | Self::Names { .. } | Self::Roster(_) | Self::Stores(_) => {
                (Process, Reads, NoPath)
            }
            Self::Admin(request) => match **request {
                AdminRequest::List
                | AdminRequest::Welcome
                | AdminRequest::Principals { .. }
                | AdminRequest::Rights
                | AdminRequest::OwnFile
                | AdminRequest::AwaitRights { .. }
                | AdminRequest::UnmetLines { .. } => (Process, Reads, NoPath),
                _ => (Process, Maintains, NoPath),
            },

            // A forward probes its target before it uses a session, so both need the same rights.
            Self::OpenSession | Self::Probe(_) => (Store, OpensSession, NoPath),
            Self::CloseSession { .. } => (Store, ClosesSession, NoPath),
            Self::Write(intent) => (Store, Writes, Intents(std::slice::from_ref(intent))),
            Self::Writes(intents) => (Store, Writes, Intents(intents)),
            Self::Lock(lock) => (Store, Writes, Subtree(&lock.path)),

            Self::Read(read) if matches!(&read.tree, ReadTree::Reduced(name) if views::has_only_counts(name.as_str())) => {
                (Store, Reads, NoPath)
            }
            // The store limits these answers to the scope of the caller.
            Self::ChangeLog(log) => (Store, Reads, Matching(&log.pattern)),
            Self::History(history) if !history.siblings => (Store, Reads, Subtree(&history.path)),
            Self::Read(read) if matches!(read.tree, ReadTree::Past(_) | ReadTree::Revision(_)) => {
                (Store, Reads, Selected(&read.selection))
            }
            // These requests need access to the whole store. A view may ignore the path, and an event or a node id may
            // refer to any path.
            Self::History(_) | Self::Attributions(_) | Self::SignedAttributions(_) => {
                (Store, Reads, WholeStore)
            }
            Self::Read(read) if read.tree != ReadTree::Present => (Store, Reads, WholeStore),
            Self::Watch(watch) if watch.node.is_some() => (Store, Reads, WholeStore),
            Self::Read(read) => (Store, Reads, Selected(&read.selection)),
            Self::Watch(watch) => (Store, Reads, Selected(&watch.selection)),
            Self::Refresh { path } => (Store, Reads, Subtree(path)),
            Self::Search(search) => (Store, Reads, Matching(&search.pattern)),
            Self::WatchSearch(live) | Self::SearchAgain(live) => {
                (Store, Reads, Matching(&live.search.pattern))
            }
            Self::IsResolved { path }
            | Self::TimeToLive { path }
            | Self::ExpiringPaths { path, .. } => (Store, Reads, Subtree(path)),
            Self::Changes { path, .. } => (Store, Reads, Subtree(path)),
            // No path check is needed, because only the caller that requested the first page can get later pages.
            Self::NextPage(_) | Self::EndRead { .. } => (Store, Reads, NoPath),
            Self::NextChanges(_) => (Store, Reads, NoPath),

            Self::IsReplica => (Store, Reads, NoPath),
            Self::Gap(notice) => (Store, Writes, Subtree(&notice.path)),
            Self::Feeds { .. } => (Store, Reads, NoPath),
            Self::Rights(None) => (Store, Reads, WholeStore),
            Self::Rights(Some(_)) => (Store, Repairs, WholeStore),
            Self::Checkpoint => (Store, Reads, WholeStore),
            Self::CompactionCheckpoint { .. } | Self::Drafts(DraftsRequest::List { .. }) => {
                (Store, Reads, WholeStore)
            }
            Self::Drafts(_) => (Store, Maintains, WholeStore),
            Self::Drain { .. } | Self::AcceptSource => (Store, Maintains, WholeStore),
            Self::Backlogs { action, .. } => match action {
                BacklogAction::Show => (Store, Reads, NoPath),
                BacklogAction::Repair | BacklogAction::Dismiss => (Store, Repairs, WholeStore),
            },
            Self::Control(control) => match **control {
                // Grants can reveal paths anywhere in the store.
                ControlRequest::Show { .. } => (Store, Reads, WholeStore),
                _ => (Store, Decides, WholeStore),
            },

            // A blob may be referenced from anywhere in the store.
            Self::Blob(blob) => match **blob {
                BlobRequest::Offer(_) | BlobRequest::Put { .. } | BlobRequest::Revive(_) => {
                    (Attachments, Uploads, WholeStore)
                }
                _ => (Attachments, Reads, WholeStore),
            },
            Self::File { path, request } => match **request {
                BlobRequest::Offer(_) | BlobRequest::Put { .. } => {
                    (Attachments, Uploads, Subtree(path))
                }
                _ => (Attachments, Reads, Subtree(path)),
            },
            Self::PruneBlobs { dry_run: true } => (Attachments, Reads, WholeStore),
            Self::PruneBlobs { dry_run: false } => (Attachments, Maintains, WholeStore),
        };
        RequestFacts {
            target,
            effect,
            scope,
        }
    }

    /// Whether the request reads the history of a store, so that the store must know any scope of its caller.
    #[must_use]
    pub fn reads_history(&self) -> bool {
        match self {
            Self::ChangeLog(_) | Self::History(_) => true,
            Self::Read(read) => match &read.tree {
                ReadTree::Reduced(name) => name.as_str() == views::HISTORY_CUT,
                tree => tree.is_of_history(),
            },
            _ => false,
        }
    }
}

/// The result of [`Request::facts`].
#[derive(Clone, Copy, Debug)]
pub struct RequestFacts<'a> {
    pub target: RequestTarget,
    pub effect: RequestEffect,
    pub(crate) scope: RequestScope<'a>,
}

/// The component of a process that answers a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestTarget {
    Process,
    Store,
    /// The attachments of a store. They are kept by the process that hosts the store.
    Attachments,
}

/// The effect of a request on a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestEffect {
    /// The request changes no stored content.
    Reads,
    OpensSession,
    ClosesSession,
    /// The request changes the tree. Except for lock requests, it uses session counters.
    Writes,
    /// The request applies or deletes drafts, deletes attachments, drains a member, accepts the source of a mirror, or
    /// changes the configuration of a process.
    Maintains,
    /// The request repairs or dismisses the gap of a forward or a publication, or changes the rights of a cluster.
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
    Intents(&'a [Intent]),
}

impl<'a> RequestFacts<'a> {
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
        let RequestScope::Intents(intents) = self.scope else {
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
                Edit::Document { action, .. }
                    if let Action::Insert {
                        item: NewItem::Content(Content::Branch(branch)),
                        ..
                    } = &**action =>
                {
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
            RequestScope::Intents(intents) => intents.iter().flat_map(Intent::paths).collect(),
        }
    }
}

impl Intent {
    /// Returns the roots of the subtrees that the write may read or change.
    pub fn paths(&self) -> impl Iterator<Item = Path<'_>> {
        // Emitted events affect a custom reducer's tree, which has no path in the store.
        let emitted = (!self.emitted.is_empty()).then_some(Path::ROOT);
        let edits = self.edits.iter().flat_map(edit_paths);
        edits
            .chain(self.extras.iter().filter_map(extra_path))
            .chain(emitted)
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
        Edit::Document { path, action } => match &**action {
            Action::Set(_, placement) | Action::Insert { placement, .. } if placement.overwrite => {
                Some(path.head(path.depth().min(1)))
            }
            Action::Move { list, .. } => list.as_ref().map(Path::borrowed),
            _ => None,
        },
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
        Edit::Document { path, action } => match &**action {
            Action::Set(_, placement) => placement.position.as_ref().map(|_| parent(path)),
            Action::Move { .. } => Some(parent(path)),
            _ => None,
        },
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
        | Extra::Whole(path)
        | Extra::Locked(path) => Some(path.borrowed()),
        Extra::Confirm
        | Extra::Lead(_)
        | Extra::Once(_)
        | Extra::Series(_)
        | Extra::Literal
        | Extra::Untyped
        | Extra::FromTopic
        | Extra::Archived(_)
        | Extra::FileScope(_)
        | Extra::SkippedFiles
        | Extra::Forwarded { .. }
        | Extra::Consumed { .. } => None,
    }
}

fn parent<'a>(path: &'a Path<'_>) -> Path<'a> {
    path.head(path.depth().saturating_sub(1))
}
