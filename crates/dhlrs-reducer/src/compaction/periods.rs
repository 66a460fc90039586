//! Methods that let a store recover compacted history by replaying its log.

use dhlrs_clock::{Stamp, VersionVector};
use dhlrs_feed::FeedId;

use crate::Reducer;
use crate::tree::world::World;

#[doc(hidden)]
impl Reducer {
    /// Disables compaction: later compaction points no longer drop any history.
    pub const fn retain_all(&mut self) {
        self.retains_all = true;
    }

    /// Returns the version vector of the events that were compacted and are no longer stored individually.
    #[must_use]
    pub fn compacted_events(&self) -> VersionVector<FeedId> {
        self.base.reduced()
    }

    /// Whether all of these events are applied.
    #[must_use]
    pub fn has_reduced_all(&self, events: &VersionVector<FeedId>) -> bool {
        events.iter().all(|(feed, seq)| self.head.seq(feed) >= *seq)
    }

    /// Whether all future events must have a timestamp after `stamp`. This holds once all feeds have acknowledged a
    /// compaction point that covers an event later than `stamp`.
    #[must_use]
    pub fn is_final_upto(&self, stamp: Stamp) -> bool {
        let mut acknowledged = self.control.marks.iter().rev().skip(1);
        acknowledged.any(|mark| mark.adds && mark.greatest > stamp)
    }

    /// Returns a copy of the reducer without its trees, for [`Reducer::copied_log_of`] and [`Reducer::has_effect`].
    #[must_use]
    pub fn snapshot_of_events(&self) -> Self {
        let mut copy = self.snapshot_of_history().detached();
        copy.base = World::new();
        copy.base_before = None;
        copy
    }
}
