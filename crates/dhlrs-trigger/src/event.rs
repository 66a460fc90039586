//! The event that a subscriber receives.

use std::ops::Deref;

use dhlrs_bag::{
    AttributeChange, Change, ChangeKind, Meta, MsgId, Shown, Snapshot, SubscriberId, Text,
};
use dhlrs_path::{NodeName, Path};

/// The changes that one subscriber receives in one notification.
///
/// An event contains either one change, or all matching changes of one transaction, in order and unmerged. Methods that
/// refer to "the change" describe the first change.
#[derive(Debug)]
pub struct Event<'a> {
    pub(crate) meta: &'a Meta,
    // Invariant: never empty.
    pub(crate) first: &'a EventChange<'a>,
    pub(crate) changes: &'a [EventChange<'a>],
    pub(crate) is_transaction: bool,
    pub(crate) subscriber: SubscriberId,
    pub(crate) tree: Option<&'a Snapshot>,
}

/// The kind of an [`Event`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum EventKind {
    /// One change.
    Change(ChangeKind),
    /// Changes that were applied atomically.
    Transaction,
}

/// The position of a subscriber relative to a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Level {
    /// The subscription's target is the changed node. Alternatively, the target is a descendant of a node that was
    /// removed, moved, renamed or replaced.
    Node,
    /// The subscription is on a bag. Level 0 is the changed node's parent, −1 its grandparent, and so on to the root.
    /// Level 1 is the changed node itself, when its children were sorted or replaced.
    Bag(i32),
    /// The subscription is on a pattern or a branch.
    Pattern,
}

/// One change, with its relation to the subscriber.
#[derive(Debug)]
pub struct EventChange<'a> {
    pub(crate) change: &'a Change,
    pub(crate) level: Level,
    pub(crate) is_left: bool,
    pub(crate) is_above: bool,
}

impl<'a> Event<'a> {
    /// Returns the kind of the event: a single change or a transaction.
    pub fn kind(&self) -> EventKind {
        match self.is_transaction {
            true => EventKind::Transaction,
            false => EventKind::Change(self.first.kind),
        }
    }

    /// Returns the matching changes, in order; at least one.
    pub fn changes(&self) -> &'a [EventChange<'a>] {
        self.changes
    }

    /// Returns the event's change. For a transaction, returns the first change.
    pub fn first(&self) -> &'a EventChange<'a> {
        self.first
    }

    /// The position of the subscriber relative to the change.
    pub fn level(&self) -> Level {
        self.first.level
    }

    /// Returns the full path of the changed node.
    pub fn path(&self) -> &'a Path<'static> {
        &self.first.change.path
    }

    /// Returns the path of the changed node relative to the subscriber's bag; see [`EventChange::relative_path`].
    pub fn relative_path(&self) -> Option<Path<'a>> {
        self.first.relative_path()
    }

    /// Returns the visible content of the bag node before the change.
    pub fn old(&self) -> &'a Shown {
        &self.first.change.old
    }

    /// Returns the visible content of the bag node after the change.
    #[expect(clippy::new_ret_no_self, reason = "it answers to `old`")]
    pub fn new(&self) -> &'a Shown {
        &self.first.change.new
    }

    /// The attributes that changed.
    pub fn attributes(&self) -> &'a [AttributeChange] {
        &self.first.change.attributes
    }

    /// Returns the index of the node in its bag, if the change includes an index.
    pub fn index(&self) -> Option<u64> {
        self.first.change.index
    }

    /// Returns the reason for the change; `autocreate` for a bag created because a descendant was set.
    pub fn reason(&self) -> Option<&'a str> {
        match self.first.change.autocreated {
            true => Some(AUTOCREATE),
            false => self.meta.reason.as_ref().map(Text::as_str),
        }
    }

    /// The process that requested the change.
    pub fn origin(&self) -> Option<&'a NodeName> {
        self.meta.origin.as_ref()
    }

    /// The message that carried the change.
    pub fn msg_id(&self) -> Option<MsgId> {
        self.meta.msg_id
    }

    /// The store's revision.
    pub fn revision(&self) -> u64 {
        self.meta.revision
    }

    /// All metadata about the origin of the change.
    pub fn meta(&self) -> &'a Meta {
        self.meta
    }

    /// Returns the subscriber that is notified, so that it can unsubscribe itself.
    pub fn subscriber(&self) -> SubscriberId {
        self.subscriber
    }

    /// Returns the tree at the event's revision, if the subscription requested the tree. Returns `None` if the
    /// subscription was created after the revision was written but before it was dispatched.
    pub fn tree(&self) -> Option<&'a Snapshot> {
        self.tree
    }
}

const AUTOCREATE: &str = "autocreate";

impl<'a> EventChange<'a> {
    /// The change itself.
    pub fn change(&self) -> &'a Change {
        self.change
    }

    /// The position of the subscriber relative to this change.
    pub fn level(&self) -> Level {
        self.level
    }

    /// Whether the changed bag node is an ancestor of the subscription's target, so that the change affects the target
    /// too.
    pub fn is_above(&self) -> bool {
        self.is_above
    }

    /// Returns the path of the changed bag node, relative to the subscriber:
    ///
    /// - for the bag node itself, the empty path
    /// - for a subscriber of the parent bag (level 0), one label; for the grandparent, two labels
    /// - for a pattern, the whole path
    ///
    /// If the node was moved out of the subscriber's bag, the result is the node's old path. Returns `None` if the
    /// changed node is an ancestor of the subscription's target.
    pub fn relative_path(&self) -> Option<Path<'a>> {
        if self.is_above {
            return None;
        }
        let path = match (&self.change.old_path, self.is_left) {
            (Some(old_path), true) => old_path,
            _ => &self.change.path,
        };
        Some(match self.level {
            Level::Node => Path::ROOT,
            Level::Bag(level) => path.tail(usize::try_from(1 - level).unwrap_or_default()),
            Level::Pattern => path.borrowed(),
        })
    }
}

impl Deref for EventChange<'_> {
    type Target = Change;

    fn deref(&self) -> &Change {
        self.change
    }
}
