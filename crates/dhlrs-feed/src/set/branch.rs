//! Per-feed state in a store with a root key: the valid branch, and the quota used.

use std::collections::BTreeSet;

use dhlrs_bag::Value;
use dhlrs_bag::marks::BLOB;
use serde::{Deserialize, Serialize};

use crate::set::feed::NOTHING;
use crate::{Cell, ControlLog, Event, EventId, FeedEnd, Payload, RUN_BYTES_MAX, Run, TreeOp};

/// The attribute with the size of a referenced blob.
const BLOB_BYTES: &str = "size";

/// The root-key node's view of one feed, and the quota that the feed has used.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Branch {
    pub(crate) base: Base,
    // Invariant: one element per stored event batch.
    pub(crate) spent: Vec<Spent>,
    /// The sequence number of the last stored event that a control record confirms.
    pub(crate) settled: u64,
    /// The highest sequence number that the feed accepts. `None`: the feed is neither closed nor forked. Event batches
    /// stored before the fork was discovered may go beyond this number, and are kept because the root-key node may
    /// still choose their branch.
    pub(crate) upto: Option<u64>,
}

/// The end of the compacted history of a feed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Base {
    pub(crate) end: FeedEnd,
    pub(crate) spent: Spent,
}

/// The quota that a feed has used up to the end of an event batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Spent {
    /// The total size in bytes of the feed's event batches and the blobs that they reference.
    pub(crate) bytes: u64,
    /// The sequence number of the control record that the event batch refers to.
    pub(crate) control: u64,
}

impl Default for Branch {
    fn default() -> Self {
        let base = Base {
            end: NOTHING,
            spent: Spent::default(),
        };
        Self {
            base,
            spent: Vec::new(),
            settled: 0,
            upto: None,
        }
    }
}

impl Branch {
    /// Returns the quota used by all stored event batches.
    pub(crate) fn spent(&self) -> Spent {
        self.spent.last().copied().unwrap_or(self.base.spent)
    }
}

/// The quota that one event batch uses.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Cost {
    pub(crate) bytes: u64,
    /// Whether all events of the batch are [`Payload::Seen`].
    is_seen: bool,
}

impl Cost {
    pub(crate) fn of(run: &Run, events: &[(Event, EventId)]) -> Self {
        let payloads = events.iter().map(|(event, _)| &event.payload);
        Self {
            bytes: (run.bytes().len() as u64).saturating_add(blob_bytes(payloads)),
            is_seen: events
                .iter()
                .all(|(event, _)| event.payload == Payload::Seen),
        }
    }
}

impl Spent {
    /// Returns the quota used after the feed's next event batch. `control` is the sequence number of the control record
    /// that the batch refers to, and `opened` is the sequence number of the record that opened the feed.
    pub(crate) fn with(&self, log: &ControlLog, opened: u64, control: u64, cost: &Cost) -> Self {
        // A batch of only [`Payload::Seen`] events uses no quota if it is the first batch after a compaction point.
        // Otherwise an author with no quota left could not acknowledge the compaction point, and would block
        // compaction. Such a batch is also free at the start of a feed, which may have been opened with no quota left.
        let is_first = self.control == 0;
        let is_free =
            cost.is_seen && (is_first || log.has_mark_between(self.control.max(opened), control));
        Self {
            bytes: (self.bytes).saturating_add(if is_free { 0 } else { cost.bytes }),
            control,
        }
    }
}

/// Returns an upper bound on the quota, in bytes, that a transaction uses. If there are many dependencies, the caller
/// must add their size. The exact size is known only once the event batch is signed.
#[must_use]
pub fn bytes_needed(transaction: &[Payload]) -> u64 {
    // Overhead in bytes for a timestamp, a few dependencies and, in the worst case, a separate event batch.
    const AROUND: u64 = 1_024;
    let encoded = transaction.iter().map(|payload| {
        let bytes = dhlrs_codec::encode(payload, RUN_BYTES_MAX);
        bytes.map_or(RUN_BYTES_MAX as u64, |bytes| bytes.len() as u64 + 16)
    });
    let blobs = blob_bytes(transaction.iter());
    encoded
        .fold(AROUND, u64::saturating_add)
        .saturating_add(blobs)
}

/// Returns the total declared size of the blobs that these events reference.
fn blob_bytes<'a>(payloads: impl Iterator<Item = &'a Payload> + Clone) -> u64 {
    let attributes = || {
        payloads.clone().filter_map(|payload| match payload {
            Payload::Tree(TreeOp::Write {
                node,
                cell: Cell::Attribute(name),
                value,
            }) => Some((node.id(), name.as_str(), value)),
            _ => None,
        })
    };
    let blobs: BTreeSet<_> = attributes()
        .filter(|(_, name, value)| *name == BLOB && **value != Value::Null)
        .map(|(node, ..)| node)
        .collect();
    let sizes = attributes().filter_map(|(node, name, value)| match value {
        Value::Int(bytes) if name == BLOB_BYTES && blobs.contains(&node) => {
            u64::try_from(*bytes).ok()
        }
        _ => None,
    });
    sizes.fold(0, u64::saturating_add)
}
