//! The state of a feed that only a store with a root has: the branch that counts, and the used part of the author's grant.

use std::collections::BTreeSet;

use dhlrs_bag::Value;
use serde::{Deserialize, Serialize};

use crate::set::feed::NOTHING;
use crate::{Cell, ControlLog, Event, EventId, FeedEnd, Payload, RUN_BYTES_MAX, Run, TreeOp};

// A bag node that names a blob has these attributes.
const BLOB: &str = "blob";
const BLOB_BYTES: &str = "size";

/// The root's view of one feed, and the used part of its grant.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Branch {
    pub(crate) base: Base,
    // Invariant: one element for each held end of a run.
    pub(crate) spent: Vec<Spent>,
    /// The number of the last held event that the root has listed.
    pub(crate) settled: u64,
    /// The number of the last event that the feed can take; `None` while it is neither closed nor forked. Runs above were
    /// held before this replica learned of the fork: the root may still list them.
    pub(crate) upto: Option<u64>,
}

/// The end of the compacted history of a feed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Base {
    pub(crate) end: FeedEnd,
    pub(crate) spent: Spent,
}

/// The part of a feed's grant that was used up to the end of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Spent {
    /// Bytes of its runs, and of the blobs that they name.
    pub(crate) bytes: u64,
    /// The control number of the run.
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
    /// The part of the grant that all held runs have used.
    pub(crate) fn spent(&self) -> Spent {
        self.spent.last().copied().unwrap_or(self.base.spent)
    }
}

/// The part of a feed's grant that one run uses.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Cost {
    pub(crate) bytes: u64,
    /// Whether all events of the run are [`Payload::Seen`].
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
    /// The used part of the grant after the feed's next run. `control` is the control number of that run, `opened` the
    /// number of the record that opened the feed.
    pub(crate) fn with(&self, log: &ControlLog, opened: u64, control: u64, cost: &Cost) -> Self {
        // A run that has only [`Payload::Seen`] is free if it is the first one after a Mark. Otherwise an author without
        // bytes left could not report that it has reduced the Mark, and compaction would wait for it. It is free as the
        // first run of a feed too, because the feed may have been opened without bytes left.
        let is_first = self.control == 0;
        let is_free =
            cost.is_seen && (is_first || log.has_mark_between(self.control.max(opened), control));
        Self {
            bytes: (self.bytes).saturating_add(if is_free { 0 } else { cost.bytes }),
            control,
        }
    }
}

/// The most bytes that a transaction uses of its author's grant. The caller adds those of many dependencies. The exact
/// number is known when its run is signed.
#[must_use]
pub fn bytes_needed(transaction: &[Payload]) -> u64 {
    // A stamp, a few dependencies, and in the worst case a run of its own.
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

/// The stated sizes of the blobs that these events name.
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
