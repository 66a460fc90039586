//! A transaction of a replica that was acknowledged, and later became invalid.

use dhlrs_feed::{Dep, Event, EventId, FeedId, Payload};
use dhlrs_wire::DraftCause;
use serde::{Deserialize, Serialize};

use crate::durable::record::RECORD_BYTES_MAX;

/// The sentinel control record number for a returned draft's events. No control log reaches this length.
pub const RETURNED: u64 = u64::MAX;

/// Identifies a draft by its feed and the sequence number of its first event.
pub type DraftId = (FeedId, u64);

/// One withdrawn transaction.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Draft {
    pub why: DraftCause,
    /// The id of the first event. [`EventId::NONE`]: it is uncertain whether a compaction point includes the
    /// transaction.
    pub id: EventId,
    /// The events of the transaction. The first event has extra dependencies: the event from which its feed continued,
    /// and the dependencies of any withdrawn events that had no content.
    pub events: Vec<Event>,
}

impl Draft {
    /// Returns the events with content.
    pub fn saying(&self) -> impl Iterator<Item = &Event> {
        self.events.iter().filter(|event| says_something(event))
    }

    /// Whether a compaction point may already include the transaction, so that reapplying the draft could apply it
    /// twice.
    pub fn is_uncertain(&self) -> bool {
        self.id == EventId::NONE
    }

    /// Returns the sequence number of the event after which the feed was abandoned. `None`: the feed was not abandoned,
    /// or was abandoned before its first event.
    pub fn follows(&self) -> Option<u64> {
        let first = self.events.first()?;
        let mut dots = first.deps.iter().map(|dep| dep.dot);
        Some(dots.find(|dot| dot.feed == first.dot.feed)?.seq)
    }

    /// Returns the dependencies of all events.
    pub fn deps(&self) -> impl Iterator<Item = &Dep> {
        self.events.iter().flat_map(|event| &event.deps)
    }

    pub fn is_returned(&self) -> bool {
        self.is_uncertain()
            && self
                .events
                .first()
                .is_some_and(|event| event.control == RETURNED)
    }

    /// Returns the number of rows under which the draft is listed.
    pub fn count(&self) -> u64 {
        let counts = self.saying().map(|event| event.payload.part_count());
        counts.sum::<usize>() as u64
    }

    /// Returns the encoded events, from which their size and hash are computed.
    pub fn encoded(&self) -> Vec<u8> {
        // The events were already encoded in a signed batch or a log record, so encoding cannot fail.
        dhlrs_codec::encode(&self.events, RECORD_BYTES_MAX).unwrap_or_default()
    }
}

/// Whether the event has content. Events without content only record what their author has seen or closed.
pub fn says_something(event: &Event) -> bool {
    matches!(event.payload, Payload::Tree(_) | Payload::Other { .. })
}
