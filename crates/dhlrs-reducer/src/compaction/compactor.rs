//! Applies a compaction point: adds the covered events to the compacted snapshot, and prunes the snapshot's history.

use dhlrs_clock::{Dot, Stamp, VersionVector};
use dhlrs_feed::{FeedEnd, FeedId, Payload};
use dhlrs_policy::Policies;

use crate::compaction::compaction_trial::TriedBase;
use crate::compaction::open_conflicts::OpenConflicts;
use crate::compaction::replay::replayed_upto;
use crate::fault::Fault;
use crate::log::control::{CompactionPoint, Control};
use crate::log::event_log::EventLog;
use crate::records::table::RecordTable;
use crate::tree::world::World;

/// The compacted snapshots of a replica.
#[derive(Clone, Debug)]
pub(crate) struct Compactor {
    pub(crate) retains_all: bool,
    /// The compacted snapshot: the result of all events up to the newest compaction point.
    pub(crate) base: World,
    /// The result of the control records up to the newest compaction point.
    pub(crate) base_control: Control,
    /// The snapshot of the previous compaction point, for peers that are slightly behind. `None` until this process
    /// applies a compaction point.
    pub(crate) base_before: Option<Box<Base>>,
    /// The result of a trial of the next compaction point. `None`: no trial result is cached.
    pub(crate) tried: Option<Box<TriedBase>>,
    /// The number of known bag nodes at the newest compaction point, or else when this reducer was made.
    pub(crate) marked_nodes: usize,
}

/// The snapshot at a compaction point: the compacted tree and the state of the control log.
#[derive(Clone, Debug)]
pub(crate) struct Base {
    pub(crate) control: Control,
    pub(crate) world: World,
}

impl Compactor {
    pub(crate) fn new(base: World, base_control: Control) -> Self {
        Self {
            retains_all: false,
            marked_nodes: base.tree.nodes.len(),
            base,
            base_control,
            base_before: None,
            tried: None,
        }
    }

    /// Applies a compaction point. The control state has already advanced to its record number. Returns whether
    /// the compacted snapshot has changed, so that the head must be rebuilt.
    pub(crate) fn reach_mark(
        &mut self,
        log: &mut EventLog,
        head: &World,
        policies: &Policies,
        ends: &[(FeedId, FeedEnd)],
    ) -> bool {
        let before = log.control.marks.last();
        let mut frontier = before.map(|mark| mark.frontier.clone()).unwrap_or_default();
        let mut greatest = before.map_or(Stamp::ZERO, |mark| mark.greatest);
        let mut adds = false;
        for (feed, end) in ends {
            let known = frontier.get(feed);
            if let Some(events) = log.tail.get(feed) {
                adds |= (events.from(known.saturating_add(1)))
                    .take_while(|(seq, _)| *seq <= end.seq)
                    .any(|(_, (event, _))| event.payload != Payload::Seen);
            }
            if let Some(progress) = head.feeds.get(feed) {
                let inside = progress.recent.upto(end.seq).rev();
                let stamp = inside.filter_map(|(_, recent)| recent.stamp).next();
                greatest = greatest.max(stamp.unwrap_or_default());
            }
            frontier.advance(Dot::new(*feed, end.seq));
        }
        let last = log.control.last_mark().cloned();
        let quiet_below = acknowledged(&log.control, head, last.as_ref(), &frontier);
        log.control.marks.push(CompactionPoint {
            number: log.control.number,
            frontier: frontier.clone(),
            greatest,
            adds,
        });
        if self.retains_all {
            self.marked_nodes = head.tree.nodes.len();
            return false;
        }
        self.base_before = Some(Box::new(Base {
            control: self.base_control.clone(),
            world: self.base.clone(),
        }));
        let tried = self.tried.take().filter(|tried| tried.ends == ends);
        match tried.filter(|tried| tried.base.control.number == log.control.number) {
            Some(tried) => (log.control, self.base) = (tried.base.control, tried.base.world),
            None => self.advance_base(log, policies, &frontier, last, quiet_below),
        }
        for (feed, events) in &mut log.tail {
            events.drop_upto(frontier.get(feed));
        }
        log.tail.retain(|_, events| !events.is_empty());
        self.base_control = log.control.clone();
        self.marked_nodes = self.base.tree.nodes.len();
        true
    }

    /// Applies the events up to the frontier to the compacted snapshot. If all feeds have acknowledged the compaction
    /// point `last`, also compacts the history up to `last`.
    fn advance_base(
        &mut self,
        log: &mut EventLog,
        policies: &Policies,
        frontier: &VersionVector<FeedId>,
        last: Option<CompactionPoint>,
        quiet_below: Option<Stamp>,
    ) {
        self.base = replayed_upto(log, &self.base, frontier);
        let records = RecordTable::candidates(&self.base, policies);
        let open = OpenConflicts::of(&mut self.base, records);
        let planted = self.base.tree.planted;
        let quiet_below = match planted.has(Fault::MarkUnacknowledged) {
            true => quiet_below.or(Some(Stamp::ZERO)),
            false => quiet_below,
        };
        if let (Some(last), Some(quiet_below)) = (&last, quiet_below) {
            log.control.marks.retain(|mark| mark.number >= last.number);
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

    /// Adopts the snapshot of a checkpoint, keeps the open conflicts of `head`, and drops the input that it covers.
    pub(crate) fn install(
        &mut self,
        log: &mut EventLog,
        head: &World,
        policies: &Policies,
        checkpoint: Self,
    ) {
        // Keep only the overruled edits that the checkpoint covers. Other events are withdrawn, or applied again.
        let records = {
            let shared = replayed_upto(log, &self.base, &checkpoint.base.reduced());
            let mut records = RecordTable::candidates(&shared, policies);
            records.add_marked(&shared, &checkpoint.base, policies);
            records
        };
        self.base = checkpoint.base;
        self.marked_nodes = checkpoint.marked_nodes;
        let mut head = head.clone();
        head.tree.settle(&head.causality);
        let mut kept =
            OpenConflicts::of(&mut head, records).table_for(&self.base, &self.base.reduced());
        kept.lacks_upto = self.base.kept.lacks_upto;
        self.base.kept = kept.within_limits();
        self.base_control = checkpoint.base_control;
        self.base_before = None;
        log.control = self.base_control.clone();
        log.records = log.records.split_off(&(log.control.number + 1));
        for (feed, progress) in &self.base.feeds {
            if let Some(branch) = log.tail.get_mut(feed) {
                branch.begin_after(progress.seq);
            }
        }
        log.tail.retain(|_, branch| !branch.is_empty());
    }
}

/// Returns the earliest timestamp at which an open feed acknowledged the last compaction point, considering only
/// events up to the frontier. Returns 0 if no feed is open. Returns `None` if an open feed's acknowledgement is
/// missing, or if no compaction point awaits one.
fn acknowledged(
    control: &Control,
    head: &World,
    last: Option<&CompactionPoint>,
    frontier: &VersionVector<FeedId>,
) -> Option<Stamp> {
    let last = last?;
    let open = control.feeds.iter();
    let open = open.filter(|(_, opened)| opened.closed.is_none());
    let firsts = open.map(|(feed, _)| {
        let recent = &head.feeds.get(feed)?.recent;
        recent.first_with_control(last.number, frontier.get(feed))
    });
    firsts.min().unwrap_or(Some(Stamp::ZERO))
}
