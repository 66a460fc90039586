//! The compact forms of stored events.

use std::ops::Range;

use dhlrs_feed::{EventPlace, FeedId, PackedEvents, PackedRun};

use crate::log::block::StoredEvent;

/// Successive events of one feed. Reading them does not fail: what is packed can be read, and the storage has verified the
/// bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Packed {
    /// Events that the reducer has packed.
    Events(PackedEvents),
    /// A long run that the caller has passed together with its events.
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

    /// The id, stamp and control number of each event. A run has to be unpacked for them.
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
