//! Applies a compaction point. Adds the covered events to the compacted snapshot, prunes the snapshot's history, and
//! rebuilds the current state on top.

use dhlrs_clock::{Dot, Stamp, VersionVector};
use dhlrs_feed::{FeedEnd, FeedId, Payload};

use crate::Reducer;
use crate::compaction::marks::Base;
use crate::compaction::open_conflicts::OpenConflicts;
use crate::fault::Fault;
use crate::log::control::MarkPoint;
use crate::records::table::RecordTable;
use crate::view::previous_head::Reset;

impl Reducer {
    /// Whether each listed feed has been applied up to its position in `ends`.
    pub(crate) fn has_reduced(&self, ends: &[(FeedId, FeedEnd)]) -> bool {
        ends.iter().all(|(feed, end)| {
            self.head.feeds.get(feed).is_some_and(|progress| {
                let at = progress.recent.get(end.seq);
                progress.seq >= end.seq && at.is_none_or(|recent| recent.id == end.id)
            })
        })
    }

    /// Applies a compaction point. The control state has already advanced to its record number.
    pub(crate) fn reach_mark(&mut self, ends: &[(FeedId, FeedEnd)]) {
        let before = self.control.marks.last();
        let mut frontier = before.map(|mark| mark.frontier.clone()).unwrap_or_default();
        let mut greatest = before.map_or(Stamp::ZERO, |mark| mark.greatest);
        let mut adds = false;
        for (feed, end) in ends {
            let known = frontier.get(feed);
            if let Some(events) = self.tail.get(feed) {
                adds |= (events.from(known.saturating_add(1)))
                    .take_while(|(seq, _)| *seq <= end.seq)
                    .any(|(_, (event, _))| event.payload != Payload::Seen);
            }
            if let Some(progress) = self.head.feeds.get(feed) {
                let inside = progress.recent.upto(end.seq).rev();
                let stamp = inside.filter_map(|(_, recent)| recent.stamp).next();
                greatest = greatest.max(stamp.unwrap_or_default());
            }
            frontier.advance(Dot::new(*feed, end.seq));
        }
        let last = self.control.last_mark().cloned();
        let quiet_below = self.acknowledged(last.as_ref(), &frontier);
        self.control.marks.push(MarkPoint {
            number: self.control.number,
            frontier: frontier.clone(),
            greatest,
            adds,
        });
        if self.retains_all {
            self.marked_nodes = self.head.tree.nodes.len();
            return;
        }
        self.base_before = Some(Box::new(Base {
            control: self.base_control.clone(),
            world: self.base.clone(),
        }));
        let tried = self.tried.take().filter(|tried| tried.ends == ends);
        match tried.filter(|tried| tried.base.control.number == self.control.number) {
            Some(tried) => (self.control, self.base) = (tried.base.control, tried.base.world),
            None => self.advance_base(&frontier, last, quiet_below),
        }
        for (feed, events) in &mut self.tail {
            events.drop_upto(frontier.get(feed));
        }
        self.tail.retain(|_, events| !events.is_empty());
        self.base_control = self.control.clone();
        self.marked_nodes = self.base.tree.nodes.len();
        self.rebuild(Reset::Mark);
    }

    /// Applies the events up to the frontier to the compacted snapshot. If all feeds have acknowledged the compaction
    /// point `last`, also compacts the history up to `last`.
    fn advance_base(
        &mut self,
        frontier: &VersionVector<FeedId>,
        last: Option<MarkPoint>,
        quiet_below: Option<Stamp>,
    ) {
        self.base = self.replayed_upto(frontier);
        let records = RecordTable::candidates(&self.base, self.policies());
        let open = OpenConflicts::of(&mut self.base, records);
        let planted = self.base.tree.planted;
        let quiet_below = match planted.has(Fault::MarkUnacknowledged) {
            true => quiet_below.or(Some(Stamp::ZERO)),
            false => quiet_below,
        };
        if let (Some(last), Some(quiet_below)) = (&last, quiet_below) {
            self.control.marks.retain(|mark| mark.number >= last.number);
            match planted.has(Fault::PurgedOneMarkEarly) {
                true => self.base.compact(frontier, quiet_below),
                false => self.base.compact(&last.frontier, quiet_below),
            }
        }
        self.base.tree.look(&self.base.causality);
        let settled = last.as_ref().map_or(frontier, |last| &last.frontier);
        self.base.kept = open.table_for(&self.base, settled).within_limits();
        self.base.tree.forget_changes();
        self.base.tree.nodes.pack();
    }

    /// Returns the earliest timestamp at which an open feed acknowledged the last compaction point, considering only
    /// events up to the frontier. Returns 0 if no feed is open. Returns `None` if an open feed's acknowledgement is
    /// missing, or if no compaction point awaits one.
    fn acknowledged(
        &self,
        last: Option<&MarkPoint>,
        frontier: &VersionVector<FeedId>,
    ) -> Option<Stamp> {
        let last = last?;
        let open = self
            .control
            .feeds
            .iter()
            .filter(|(_, opened)| opened.closed.is_none());
        let firsts = open.map(|(feed, _)| {
            let recent = &self.head.feeds.get(feed)?.recent;
            recent.first_with_control(last.number, frontier.get(feed))
        });
        firsts.min().unwrap_or(Some(Stamp::ZERO))
    }
}
