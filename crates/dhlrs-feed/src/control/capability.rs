//! Capabilities: the rights of an author, as a pure function of an event and of the record that opened its feed.

use core::fmt;

use dhlrs_bag::Label;
use dhlrs_path::DEPTH_MAX;
use serde::{Deserialize, Deserializer, Serialize};

use crate::{Payload, TreeOp};

/// The rights of an author. They are checked against home paths, never against the places where bag nodes appear at the
/// moment.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Capability {
    /// The labels that the home path of a written bag node must begin with; empty: any path.
    #[serde(deserialize_with = "dhlrs_codec::bounded_vec::<_, _, DEPTH_MAX>")]
    pub prefix: Vec<Label>,
    /// The operations that are allowed there.
    pub operations: Operations,
    /// The most steps in the home path of a written bag node; [`DEPTH_MAX`]: no limit.
    pub depth_max: u16,
    /// The most bytes of the feed's runs, and of the blobs that they name; `None`: no limit.
    pub feed_bytes_max: Option<u64>,
}

impl Default for Capability {
    /// All operations, everywhere, without a limit.
    fn default() -> Self {
        Self {
            prefix: Vec::new(),
            operations: Operations::ALL,
            depth_max: DEPTH_MAX as u16,
            feed_bytes_max: None,
        }
    }
}

impl Capability {
    /// Whether an event may have this payload. The answer is equal on every replica, regardless of its other events.
    ///
    /// The limit of bytes is not checked here, but when a replica accepts a run.
    #[must_use]
    pub fn allows(&self, payload: &Payload) -> bool {
        if !self.operations.has(Operations::of(payload)) {
            return false;
        }
        let Payload::Tree(op) = payload else {
            return true;
        };
        let (node, depth_max) = (op.node(), usize::from(self.depth_max));
        let prefix = &self.prefix;
        let extra = match op {
            TreeOp::Move { parent, .. } => parent.begins_with(prefix) && parent.depth() < depth_max,
            TreeOp::Rename { node, label } => node.home().is_some_and(|(parent, _)| {
                // The home path as it would be if the bag node had been created with the new label.
                parent.begins_with(prefix)
                    || prefix.split_last().is_some_and(|(last, before)| {
                        last == label
                            && parent.depth() == before.len()
                            && parent.begins_with(before)
                    })
            }),
            _ => true,
        };
        node.begins_with(prefix) && node.depth() <= depth_max && extra
    }
}

/// A set of operations: the kinds of events that an author may write.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Operations(u16);

impl Operations {
    /// No operation. Every author may still write [`Payload::Seen`].
    pub const NONE: Self = Self(0);
    /// Create bag nodes.
    pub const CREATE: Self = Self(1);
    /// Write values and attributes.
    pub const WRITE: Self = Self(1 << 1);
    /// Move bag nodes into other bags.
    pub const MOVE: Self = Self(1 << 2);
    /// Give bag nodes other labels.
    pub const RENAME: Self = Self(1 << 3);
    /// Give bag nodes other places among their siblings.
    pub const REORDER: Self = Self(1 << 4);
    /// Remove bag nodes.
    pub const REMOVE: Self = Self(1 << 5);
    /// Remove the content of bag nodes.
    pub const CLEAR: Self = Self(1 << 6);
    /// Write data for other reducers than the tree's.
    pub const OTHER: Self = Self(1 << 7);
    /// All operations.
    pub const ALL: Self = Self((1 << 8) - 1);

    /// Each operation with its name, as users write it.
    pub const NAMED: [(&str, Self); 8] = [
        ("create", Self::CREATE),
        ("write", Self::WRITE),
        ("move", Self::MOVE),
        ("rename", Self::RENAME),
        ("reorder", Self::REORDER),
        ("remove", Self::REMOVE),
        ("clear", Self::CLEAR),
        ("emit", Self::OTHER),
    ];

    /// The names of the operations in this set.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        let these = Self::NAMED.into_iter();
        these.filter_map(move |(name, one)| self.has(one).then_some(name))
    }

    /// The union of both sets.
    #[must_use]
    pub const fn and(self, others: Self) -> Self {
        Self(self.0 | others.0)
    }

    /// Whether this set has all operations of `others`.
    #[must_use]
    pub const fn has(self, others: Self) -> bool {
        self.0 & others.0 == others.0
    }

    /// The operation of an event; [`Operations::NONE`] for [`Payload::Seen`].
    #[must_use]
    pub const fn of(payload: &Payload) -> Self {
        match payload {
            Payload::Seen => Self::NONE,
            Payload::Other { .. } => Self::OTHER,
            Payload::Tree(op) => match op {
                TreeOp::Create { .. } => Self::CREATE,
                TreeOp::Write { .. } => Self::WRITE,
                TreeOp::Move { .. } => Self::MOVE,
                TreeOp::Rename { .. } => Self::RENAME,
                TreeOp::Reorder { .. } => Self::REORDER,
                TreeOp::Remove { .. } => Self::REMOVE,
                TreeOp::Clear { .. } => Self::CLEAR,
            },
        }
    }
}

impl fmt::Debug for Operations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Operations({:#010b})", self.0)
    }
}

impl<'de> Deserialize<'de> for Operations {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bits = Self(u16::deserialize(deserializer)?);
        // If unknown operations were ignored, replicas could disagree about the rights of an author.
        match Self::ALL.has(bits) {
            true => Ok(bits),
            false => Err(serde::de::Error::custom("an operation that is not known")),
        }
    }
}
