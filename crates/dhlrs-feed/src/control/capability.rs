//! Capabilities: the rights of an author. Whether an event is allowed depends only on the event and the record that
//! opened its feed.

use core::fmt;

use dhlrs_bag::Label;
use dhlrs_path::DEPTH_MAX;
use serde::{Deserialize, Deserializer, Serialize};

use crate::{Payload, TreeOp};

/// The rights of an author. Rights are checked against the path at which a bag node was created (its home path), even
/// if the node has since moved.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Capability {
    /// The author may write only bag nodes whose creation path (`HomePath`) begins with these labels. Empty: any path.
    #[serde(deserialize_with = "dhlrs_codec::bounded_vec::<_, _, DEPTH_MAX>")]
    pub prefix: Vec<Label>,
    /// The operations that are allowed under `prefix`.
    pub operations: Operations,
    /// The maximum depth at which the author may write, measured on the bag node's creation path. [`DEPTH_MAX`]: no
    /// limit.
    pub depth_max: u16,
    /// The feed's quota in bytes, covering its event batches and the blobs that they reference. `None`: no limit.
    pub feed_bytes_max: Option<u64>,
}

impl Default for Capability {
    /// Allows all operations on all paths, without a quota.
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
    /// Whether the capability allows no operation.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.operations == Operations::NONE
    }

    /// Whether an event may have this payload. The answer is the same on every replica, whatever other events the
    /// replica has.
    ///
    /// This method does not check the byte quota. A replica checks the quota when it accepts an event batch.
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
                // Check the path that the bag node would have if it had been created with the new label.
                parent.begins_with(prefix)
                    || prefix.split_last().is_some_and(|(last, before)| {
                        last == label
                            && parent.depth() == before.len()
                            && parent.begins_with(before)
                    })
            }),
            TreeOp::Record { node, .. } => node.depth() < depth_max,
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
    /// Rename bag nodes.
    pub const RENAME: Self = Self(1 << 3);
    /// Reorder bag nodes among their siblings.
    pub const REORDER: Self = Self(1 << 4);
    /// Remove bag nodes.
    pub const REMOVE: Self = Self(1 << 5);
    /// Remove the content of bag nodes.
    pub const CLEAR: Self = Self(1 << 6);
    /// Write events for custom reducers.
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

    /// Whether this set contains all operations of `others`.
    #[must_use]
    pub const fn has(self, others: Self) -> bool {
        self.0 & others.0 == others.0
    }

    /// Returns the operations that a payload requires, or [`Operations::NONE`] for [`Payload::Seen`].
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
                TreeOp::Record { .. } => Self::CREATE.and(Self::WRITE),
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
            false => Err(serde::de::Error::custom("unknown operation")),
        }
    }
}
