//! The stored events and control records.
//!
//! A signed batch (run) is kept as its author encoded it. A caller that stores the batches for its peers then shares
//! their bytes with the reducer, and no event id is stored.

use std::collections::BTreeMap;

use dhlrs_clock::Dot;
use dhlrs_feed::{ControlRecord, EventId, FeedId, PackedRun};

use crate::log::block::StoredEvent;
use crate::log::control::Control;
use crate::log::delivery::Delivery;
use crate::log::packed::Packed;
use crate::log::tail::{ShrinkCursor, Tail, is_removal};
use crate::tree::world::World;

/// Events examined per call of `shrink`: about 1 ms. A reader that repeatedly scans all events has to unpack this many
/// again after each call.
const SHRUNK_EVENTS_MAX: u64 = 16 * 1024;

/// The input of a reducer, except for the compacted events.
#[derive(Clone, Debug, Default)]
pub(crate) struct EventLog {
    pub(crate) is_rooted: bool,
    pub(crate) control: Control,
    /// Control records that are not applied yet, by number.
    pub(crate) records: BTreeMap<u64, ControlRecord>,
    /// The stored events that are not in the compacted snapshot.
    pub(crate) tail: Tail,
    cursor: ShrinkCursor,
}

impl EventLog {
    pub(crate) fn is_open(&self, feed: &FeedId) -> bool {
        match self.control.feeds.get(feed) {
            Some(opened) => opened.closed.is_none(),
            None => !self.is_rooted,
        }
    }

    /// Returns a delivery of all stored events.
    pub(crate) const fn delivery(&self, shares_runs: bool) -> Delivery<'_> {
        Delivery {
            control: &self.control,
            is_rooted: self.is_rooted,
            tail: &self.tail,
            shares_runs,
            events_max: u64::MAX,
        }
    }

    /// Whether a compaction point that is not applied yet covers the feed up to `last`.
    pub(crate) fn is_in_pending_mark(&self, feed: &FeedId, last: u64) -> bool {
        self.records.values().any(|record| match record {
            ControlRecord::Mark { ends, .. } => {
                (ends.iter()).any(|(other, end)| other == feed && last <= end.seq)
            }
            _ => false,
        })
    }

    /// Applies the next control record to the control state, and returns it. `None`: the record is not stored, or is a
    /// compaction point that covers events which `head` lacks.
    pub(crate) fn follow_next_record(&mut self, head: &World) -> Option<ControlRecord> {
        let number = self.control.number + 1;
        let record = self.records.get(&number)?;
        if matches!(record, ControlRecord::Mark { ends, .. } if !head.has_reduced(ends)) {
            return None;
        }
        let record = self.records.remove(&number)?;
        self.control.follow(&record);
        Some(record)
    }

    /// Packs the applied events of these feeds.
    pub(crate) fn pack(&mut self, head: &mut World, feeds: &[FeedId]) {
        for feed in feeds {
            let progress = head.feeds.get_mut(feed);
            if let Some((branch, progress)) = self.tail.get_mut(feed).zip(progress) {
                branch.pack_upto(progress.seq, |packed| progress.recent.shrink(packed));
            }
        }
    }

    /// Frees the unpacked copies of some events.
    pub(crate) fn shrink(&mut self, head: &mut World) {
        (self.cursor).shrink(&mut self.tail, SHRUNK_EVENTS_MAX, |packed| {
            if let Some(progress) = head.feeds.get_mut(packed.feed()) {
                progress.recent.shrink(packed);
            }
        });
    }

    /// Whether the batch can be stored instead of its events.
    pub(crate) fn can_keep(&self, base: &World, run: &PackedRun, events: &[StoredEvent]) -> bool {
        let first = Dot::new(*run.feed(), run.numbers().start);
        let is_next = match self.tail.get(&first.feed) {
            Some(branch) => branch.ends_before(first.seq),
            None => first.seq == base.seq(&first.feed) + 1,
        };
        is_next
            && events.first().is_some_and(|(event, _)| event.dot == first)
            && events.len() == run.numbers().count()
            && !events.iter().any(is_removal)
    }

    pub(crate) fn keep_as_run(&mut self, head: &mut World, run: PackedRun, last: EventId) {
        if let Some(branch) = self.tail.get_mut(run.feed())
            && let Some(progress) = head.feeds.get_mut(run.feed())
            && progress.id == last
        {
            branch.end_with_run(run, |packed| progress.recent.shrink(packed));
        }
    }

    pub(crate) fn share_run(&mut self, head: &mut World, run: PackedRun) {
        if let Some(branch) = self.tail.get_mut(run.feed())
            && branch.share_run(&run)
            && let Some(progress) = head.feeds.get_mut(run.feed())
        {
            progress.recent.shrink(&Packed::Run(run));
        }
    }
}
