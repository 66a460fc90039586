//! Watches: streams of changes with credit-based flow control, which can be relayed through other processes.

use std::collections::BTreeSet;

use dhlrs_bag::{AttributeChange, Change, ChangeKind, Meta, NodeId, Shown};
use dhlrs_path::Path;
use serde::{Deserialize, Serialize};

use crate::read::Selection;
use crate::revision::{Revision, RevisionFrom};
use crate::text;

/// The kinds of change that a subscriber wants. An empty set means all kinds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kinds(pub BTreeSet<ChangeKind>);

/// Asks for a stream of changes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Watch {
    /// The bag nodes to watch. A path includes all descendants, and need not exist yet. A `#` step in the path is
    /// resolved to a node once, when the watch begins.
    pub selection: Selection,
    /// The first revision to deliver; `None` begins after the current revision.
    pub from: Option<RevisionFrom>,
    /// The kinds of change to deliver.
    pub kinds: Kinds,
    /// The initial flow-control credit: the number of changes that the watcher can buffer.
    pub credit: u32,
    /// When a stream resumes after a lost link, the id of the bag node that it was watching. The new stream watches the
    /// same node. If the node was removed meanwhile, the stream reports the removal.
    pub node: Option<NodeId>,
}

/// One item of a watch stream.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Delivery {
    /// Changes of one revision, or a part of them.
    Changes(WatchedChanges),
    /// The watcher has fallen this many revisions behind the replay window. The stream resumes at the oldest retained
    /// revision.
    Lagged {
        /// How many revisions are lost to this stream.
        revisions: u64,
        /// The revision at which the stream resumes.
        next: u64,
        /// The incarnation of the revision before `next`.
        incarnation: crate::Incarnation,
    },
    /// The stream is over: the store was closed, or its incarnation ended.
    Ended(Box<crate::refusal::Refusal>),
}

/// The changes of one revision that a watcher asked for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WatchedChanges {
    /// The revision of the changes. A change of a resolved value creates no revision, and carries the current one.
    pub revision: Revision,
    /// Reason, origin, message and cause of the change.
    pub meta: Meta,
    /// Whether the changes came from one transaction.
    pub transaction: bool,
    /// The changes, in the order in which they were made.
    pub changes: Vec<WatchedChange>,
    /// Whether more changes of this revision follow in the next delivery.
    pub more: bool,
}

/// One change as a watcher sees it: a [`Change`] without node ids.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WatchedChange {
    /// The kind of the change.
    pub kind: ChangeKind,
    /// The path of the changed bag node. For a move or a rename, the new path.
    #[serde(with = "text")]
    pub path: Path<'static>,
    /// The path before a move or a rename.
    #[serde(with = "text::option")]
    pub old_path: Option<Path<'static>>,
    /// The value before the change.
    pub old: Shown,
    /// The value after the change.
    pub new: Shown,
    /// Attributes that changed.
    pub attributes: Vec<AttributeChange>,
    /// The bag node's index among its siblings.
    pub index: Option<u64>,
    /// Whether the bag was created implicitly by a set below it. Its reason is `autocreate`.
    pub autocreated: bool,
}

impl WatchedChanges {
    /// Returns the reason for `change`. This is `autocreate` for an automatically created parent bag, and otherwise the
    /// reason that the writer gave.
    #[must_use]
    pub fn reason<'a>(&'a self, change: &'a WatchedChange) -> Option<&'a str> {
        if change.autocreated {
            return Some("autocreate");
        }
        self.meta.reason.as_deref()
    }
}

impl From<&Change> for WatchedChange {
    fn from(change: &Change) -> Self {
        Self {
            kind: change.kind,
            path: change.path.clone(),
            old_path: change.old_path.clone(),
            old: change.old.clone(),
            new: change.new.clone(),
            attributes: change.attributes.clone(),
            index: change.index,
            autocreated: change.autocreated,
        }
    }
}
