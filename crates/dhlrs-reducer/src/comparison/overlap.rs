//! Finds the events that two histories of a store provably share, based on their compacted snapshots.

use std::collections::BTreeSet;

use dhlrs_clock::{Dot, VersionVector};
use dhlrs_feed::{EventDot, EventId, FeedId};

use crate::EventHistory;
use crate::tree::world::{Progress, World};

/// A lower and an upper bound on the shared events of each feed. Between the bounds, an author restored from a backup
/// may have reused a sequence number.
pub(super) struct Overlap {
    /// The lower bound: events that are certainly in both histories.
    certain: VersionVector<FeedId>,
    /// The upper bound: no event beyond it is in both histories.
    possible: VersionVector<FeedId>,
}

impl Overlap {
    /// The histories share their first `records` control records.
    pub(super) fn of(old: EventHistory<'_>, new: EventHistory<'_>, records: u64) -> Self {
        let (mut certain, mut possible) = (VersionVector::new(), VersionVector::new());
        // Two branches of the control log may have opened different feeds with the same feed id.
        let is_common = |feed: &FeedId| feed.epoch.number() <= records;
        for (feed, here) in old.head.feeds.iter().filter(|(feed, _)| is_common(feed)) {
            let Some(there) = new.head.feeds.get(feed) else {
                continue;
            };
            let end = Dot::new(*feed, here.seq.min(there.seq));
            possible.advance(end);
            if id_at(here, end.seq).is_some_and(|id| id_at(there, end.seq) == Some(id)) {
                certain.advance(end);
            }
        }
        let traces = equal_events(old.head, new.head);
        for dot in traces.filter(|dot| possible.contains(dot)) {
            certain.advance(dot);
        }
        // A compaction point and a dependency both record the id of an event.
        let ends = BTreeSet::from_iter(certain.iter().map(|(feed, seq)| Dot::new(*feed, *seq)));
        for history in [old, new] {
            if let Some(mark) = history.log.control.mark_at(records) {
                certain.join(&mark.frontier);
            }
            let causality = &history.head.causality;
            for (feed, seq) in ends.iter().flat_map(|end| causality.seen_by(end)) {
                certain.advance(Dot::new(feed, seq));
            }
        }
        Self { certain, possible }
    }

    /// Whether both histories provably have the event.
    pub(super) fn is_shared(&self, dot: &EventDot) -> bool {
        self.certain.contains(dot) && self.may_be_shared(dot)
    }

    pub(super) fn may_be_shared(&self, dot: &EventDot) -> bool {
        self.possible.contains(dot)
    }
}

fn id_at(progress: &Progress, seq: u64) -> Option<EventId> {
    match seq == progress.seq {
        true => Some(progress.id),
        false => progress.recent.get(seq).map(|recent| recent.id),
    }
}

/// Returns the events that appear in both trees with the same bag node, sequence number and timestamp.
fn equal_events<'a>(old: &'a World, new: &'a World) -> impl Iterator<Item = EventDot> + 'a {
    let nodes = old.tree.nodes.nodes();
    let pairs = nodes.filter_map(|here| Some((new.tree.nodes.peek(&here.home.id())?, here)));
    pairs.flat_map(|(there, here)| {
        let is_there = |event: &_| there.events().any(|other| other == *event);
        Vec::from_iter(here.events().filter(is_there).map(|(_, rank)| rank.dot()))
    })
}
