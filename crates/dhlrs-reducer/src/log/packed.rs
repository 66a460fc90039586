//! The compact forms of stored events.

use std::ops::Range;

use dhlrs_feed::{EventPlace, FeedId, PackedEvents, PackedRun};

use crate::log::block::StoredEvent;

/// Successive events of one feed. Reading them does not fail: packed events are always readable, and the storage has
/// verified the bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Packed {
    /// Events that the reducer has packed.
    Events(PackedEvents),
    /// A signed batch, kept in the encoding in which the caller passed it.
    Run(PackedRun),
}

impl Packed {
    pub(crate) fn feed(&self) -> &FeedId {
        match self {
            Self::Events(events) => events.feed(),
            Self::Run(run) => run.feed(),
        }
    }

    pub(crate) fn numbers(&self) -> Range<u64> {
        match self {
            Self::Events(events) => events.numbers(),
            Self::Run(run) => run.numbers(),
        }
    }

    pub(crate) fn unpack(&self) -> Vec<StoredEvent> {
        let events = match self {
            Self::Events(events) => events.unpack(),
            Self::Run(run) => run.unpack(),
        };
        events.unwrap_or_default()
    }

    /// Returns the id, timestamp and control record number of each event. For a batch, this requires unpacking.
    pub(crate) fn places(&self) -> Vec<EventPlace> {
        if let Self::Events(events) = self {
            return events.places().collect();
        }
        let place = |(event, id): &StoredEvent| EventPlace {
            id: *id,
            stamp: event.stamp,
            control: event.control,
        };
        self.unpack().iter().map(place).collect()
    }
}
