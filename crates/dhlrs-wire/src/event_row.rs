//! Events in a form for display, used in a bag node's history and in the list of drafts.

use dhlrs_bag::{Label, Name, Text, Value};
use dhlrs_clock::Stamp;
use dhlrs_codec::bounded_string;
use dhlrs_feed::EventDot;
use serde::{Deserialize, Serialize};

/// The maximum length in bytes of a path in an event row. Longer paths are truncated.
pub const EVENT_PATH_BYTES_MAX: usize = 4_096;

/// One event, prepared for display.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EventRow {
    /// The event's identity: author, epoch and sequence number.
    pub dot: EventDot,
    /// The time at which the event was created, according to its author's clock.
    pub stamp: Stamp,
    /// The number of later events in the same transaction.
    pub following: u16,
    /// The operation of the event.
    pub action: EventAction,
    /// The current path of the affected bag node. If there is none, the path at which the node was created. Truncated
    /// to [`EVENT_PATH_BYTES_MAX`].
    #[serde(deserialize_with = "bounded_string::<_, EVENT_PATH_BYTES_MAX>")]
    pub path: String,
    /// The written value. For an event of a custom kind, its payload: a string if the payload is valid text, otherwise
    /// bytes.
    pub value: Option<Value>,
    /// The outcome of applying the event.
    pub verdict: EventVerdict,
}

impl EventRow {
    /// An estimate of the row's encoded size in bytes, erring on the high side.
    #[must_use]
    pub fn encoded_bytes(&self) -> usize {
        let value = self.value.as_ref().map_or(1, Value::encoded_bytes);
        let action = match &self.action {
            EventAction::SetAttribute { name } => name.as_str().len(),
            EventAction::Move { to } => to.len(),
            EventAction::Rename { label } => label.as_str().len(),
            EventAction::Emit { kind } => kind.len(),
            _ => 0,
        };
        88 + self.path.len() + value + action
    }
}

/// The operation of an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventAction {
    /// Creates a node, or asserts that it exists.
    Create,
    /// Writes the bag node's value.
    Set,
    /// Writes one attribute. Writing Null removes the attribute.
    SetAttribute {
        /// The name of the attribute.
        name: Name,
    },
    /// Moves the bag node into another bag.
    Move {
        /// The path of the new bag, in the form of [`EventRow::path`].
        #[serde(deserialize_with = "bounded_string::<_, EVENT_PATH_BYTES_MAX>")]
        to: String,
    },
    /// Changes the bag node's label.
    Rename {
        /// The new label.
        label: Label,
    },
    /// Changes the bag node's position among its siblings.
    Reorder,
    /// Removes the bag node with its descendants.
    Remove,
    /// Removes the children of the bag node.
    Clear,
    /// An event of a custom kind, which does not change the tree.
    Emit {
        /// The name of the event kind.
        kind: Text,
    },
    /// Acknowledges the events that its author has seen.
    Seen,
}

impl EventAction {
    /// The action's name, as programs see it in JSON.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Set => "set",
            Self::SetAttribute { .. } => "attr",
            Self::Move { .. } => "move",
            Self::Rename { .. } => "rename",
            Self::Reorder => "reorder",
            Self::Remove => "remove",
            Self::Clear => "clear",
            Self::Emit { .. } => "emit",
            Self::Seen => "seen",
        }
    }
}

/// The outcome of applying an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventVerdict {
    /// The event was applied to the tree. A later event may have overwritten its effect.
    Reduced,
    /// The event has no effect, because it comes after the end of a closed feed, is invalid, or would have moved a node
    /// into itself.
    Void,
    /// The event's timestamp is in the future, or events that its author had seen have not arrived yet.
    Waiting,
}

impl EventVerdict {
    /// The verdict's name, as programs see it in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Reduced => "reduced",
            Self::Void => "void",
            Self::Waiting => "waiting",
        }
    }
}
