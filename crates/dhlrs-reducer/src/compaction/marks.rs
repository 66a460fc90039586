//! Compaction points: the checks before the root-key node writes one, and the acknowledgements that members must send.

use std::collections::BTreeSet;

use dhlrs_clock::{Dot, Stamp, VersionVector};
use dhlrs_feed::{FeedEnd, FeedId, Payload};

use crate::log::event_log::EventLog;
use crate::tree::world::World;

/// The events that the compaction points of a replica cover, and the feeds that have acknowledged them.
#[derive(Clone, Copy, Debug)]
pub struct CompactionStatus<'a> {
    pub(crate) log: &'a EventLog,
    pub(crate) head: &'a World,
    /// The number of known bag nodes at the newest compaction point.
    pub(crate) marked_nodes: usize,
}

impl<'a> CompactionStatus<'a> {
    /// Returns the number of applied events that no compaction point covers yet. If they have created more bag nodes, as
    /// records do, returns the number of those instead.
    #[must_use]
    pub fn events_since_compaction(self) -> u64 {
        let feeds = self.head.feeds.iter();
        let since = feeds.map(|(feed, progress)| progress.seq.saturating_sub(self.marked(feed)));
        let new_nodes = self.head.tree.nodes.len().saturating_sub(self.marked_nodes);
        since.sum::<u64>().max(new_nodes as u64)
    }

    /// Whether another compaction point would be useful, because some events other than acknowledgements are not yet
    /// settled. An event is settled once one compaction point has covered it and a second has followed.
    #[must_use]
    pub fn wants_compaction(self) -> bool {
        let newest = self.log.control.marks.last();
        newest.is_some_and(|mark| mark.adds) || self.has_unmarked()
    }

    fn has_unmarked(self) -> bool {
        self.log.tail.iter().any(|(feed, branch)| {
            let reduced = self.head.seq(feed);
            let since = branch.from(self.marked(feed).saturating_add(1));
            since
                .take_while(|(seq, _)| *seq <= reduced)
                .any(|(_, (event, _))| event.payload != Payload::Seen)
        })
    }

    /// Returns the open feeds that have not acknowledged the last compaction point, considering only events up to
    /// `ends`. The next compaction point compacts nothing until each of these feeds sends its acknowledgement or is
    /// closed.
    #[must_use]
    pub fn unacknowledged(self, ends: &[(FeedId, FeedEnd)]) -> Vec<FeedId> {
        let Some(last) = self.log.control.last_mark() else {
            return Vec::new();
        };
        let open = self.log.control.feeds.iter();
        let open = open.filter(|(_, opened)| opened.closed.is_none());
        let silent = open.filter(|(feed, _)| {
            let recent = self.head.feeds.get(feed).map(|progress| &progress.recent);
            let upto = self.listed_upto(ends, feed);
            recent.is_none_or(|recent| recent.first_with_control(last.number, upto).is_none())
        });
        silent.map(|(feed, _)| *feed).collect()
    }

    /// Finds events within `ends` that depend on events beyond `ends`, and returns the feeds of those dependencies.
    /// This happens when only part of a batch was applied. Compacting at `ends` would then drop events that are missing
    /// from the snapshot. Reads only the included events that are not applied yet.
    #[must_use]
    pub fn leaned_on(self, ends: &[(FeedId, FeedEnd)]) -> Vec<FeedId> {
        let named = self.log.tail.iter().flat_map(|(feed, branch)| {
            let last = self.listed_upto(ends, feed);
            let waiting = branch.from(self.head.seq(feed) + 1);
            let waiting = waiting.take_while(move |(seq, _)| *seq <= last);
            let deps = waiting.flat_map(|(_, (event, _))| &event.deps).map(|dep| {
                let reaches = self.head.reach(&self.log.control, dep);
                (dep.dot.feed, reaches.unwrap_or(dep.dot.seq))
            });
            let last = Dot::new(*feed, last);
            let seen = self.head.causality.seen_by(&last);
            seen.chain(deps).collect::<Vec<_>>()
        });
        let left_out = named.filter(|(feed, seq)| *seq > self.listed_upto(ends, feed));
        let feeds: BTreeSet<_> = left_out.map(|(feed, _)| feed).collect();
        feeds.into_iter().collect()
    }

    /// Returns the sequence number up to which `feed` would be covered after a compaction point at `ends`.
    fn listed_upto(self, ends: &[(FeedId, FeedEnd)], feed: &FeedId) -> u64 {
        let known = self.marked(feed);
        let listed = ends.binary_search_by_key(feed, |(listed, _)| *listed);
        let listed = listed.ok().and_then(|at| ends.get(at));
        listed.map_or(known, |(_, end)| end.seq.max(known))
    }

    /// Whether an open feed has yet to acknowledge the last compaction point. A [`Payload::Seen`] event is a sufficient
    /// acknowledgement.
    #[must_use]
    pub fn owes_seen(self, feed: &FeedId) -> bool {
        let Some(last) = self.log.control.last_mark() else {
            return false;
        };
        let progress = self.head.feeds.get(feed);
        self.log.is_open(feed) && progress.is_none_or(|progress| progress.control < last.number)
    }

    /// Returns the number of the newest compaction point that covered new events other than acknowledgements. Every
    /// open feed has to acknowledge it before the next compaction point compacts. `None`: there is no such compaction
    /// point.
    #[must_use]
    pub fn awaited_mark(self) -> Option<u64> {
        self.log.control.last_mark().map(|mark| mark.number)
    }

    /// Returns the sequence number up to which the newest compaction point covers `feed`, or 0 if the feed is not
    /// listed. Every future event causally follows the covered events.
    #[must_use]
    pub fn marked(self, feed: &FeedId) -> u64 {
        let newest = self.log.control.marks.last();
        newest.map_or(0, |mark| mark.frontier.get(feed))
    }

    /// Returns the events covered by the newest compaction point at or before record number `control`. An author that
    /// had applied that record knows all of these events.
    #[must_use]
    pub fn marked_by(self, control: u64) -> Option<&'a VersionVector<FeedId>> {
        self.log.control.mark_at(control).map(|mark| &mark.frontier)
    }

    /// Whether all future events must have a timestamp after `stamp`. This holds once all feeds have acknowledged a
    /// compaction point that covers an event later than `stamp`.
    #[doc(hidden)]
    #[must_use]
    pub fn is_final_upto(self, stamp: Stamp) -> bool {
        let mut acknowledged = self.log.control.marks.iter().rev().skip(1);
        acknowledged.any(|mark| mark.adds && mark.greatest > stamp)
    }
}
