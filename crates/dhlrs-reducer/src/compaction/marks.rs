//! Compaction points: the checks before the root-key node writes one, the acknowledgements that members must send, and
//! starting from a checkpoint.

use std::collections::BTreeSet;

use dhlrs_clock::{Dot, Stamp};
use dhlrs_feed::{FeedEnd, FeedId, Payload};

use crate::compaction::checkpoint::encode;
use crate::compaction::open_conflicts::OpenConflicts;
use crate::fault::Fault;
use crate::log::control::Control;
use crate::log::tail::Branch;
use crate::records::table::RecordTable;
use crate::tree::world::World;
use crate::view::ViewChanges;
use crate::{CheckpointError, Reducer};

/// The snapshot at a compaction point: the compacted tree and the state of the control log.
#[derive(Clone, Debug)]
pub(crate) struct Base {
    pub(crate) control: Control,
    pub(crate) world: World,
}

impl Reducer {
    /// Returns the sequence number of the newest applied compaction point, or 0 if there is none.
    /// [`Reducer::checkpoint`] returns that point's checkpoint.
    #[must_use]
    pub const fn mark(&self) -> u64 {
        self.base_control.number
    }

    /// Returns the sequence number of the second-newest compaction point. [`Reducer::checkpoint_at`] can still return
    /// its checkpoint. Returns `None` after a restart or [`Reducer::begin_at`], until another compaction point is
    /// applied.
    #[must_use]
    pub fn mark_before(&self) -> Option<u64> {
        let before = self.base_before.as_ref()?;
        Some(before.control.number).filter(|number| *number > 0)
    }

    /// Returns the greatest timestamp of the compacted events, ignoring invalid events. Individual events up to this
    /// timestamp are no longer available.
    #[must_use]
    pub const fn compacted_upto(&self) -> Stamp {
        self.base.greatest
    }

    /// Returns the checkpoint of the compaction point `mark`, or `None` unless `mark` equals [`Reducer::mark`] or
    /// [`Reducer::mark_before`].
    pub fn checkpoint_at(&self, mark: u64) -> Option<Result<Vec<u8>, CheckpointError>> {
        if mark == self.mark() {
            return Some(self.checkpoint());
        }
        let before = self.base_before.as_ref();
        let before = before.filter(|before| before.control.number == mark)?;
        Some(encode(&before.control, &before.world))
    }

    /// Computes the checkpoint that every replica will have if the next control record is a compaction point at the
    /// feed positions `ends`. Costs as much as applying the events since the last compaction point, plus encoding all
    /// bag nodes.
    ///
    /// # Errors
    ///
    /// When the checkpoint is over [`CHECKPOINT_BYTES_MAX`](crate::CHECKPOINT_BYTES_MAX), or when an event covered by
    /// `ends` depends on an event that is not covered ([`Reducer::leaned_on`]).
    pub fn checkpoint_after(&self, ends: &[(FeedId, FeedEnd)]) -> Result<Vec<u8>, CheckpointError> {
        self.mark_trial(ends.to_vec()).run()
    }

    /// Returns the number of applied events that no compaction point covers yet. If they have created more bag nodes, as
    /// records do, returns the number of those instead.
    #[must_use]
    pub fn events_since_mark(&self) -> u64 {
        let marked = self.control.marks.last().map(|mark| &mark.frontier);
        let feeds = self.head.feeds.iter();
        let since = feeds.map(|(feed, progress)| {
            let upto = marked.map_or(0, |frontier| frontier.get(feed));
            progress.seq.saturating_sub(upto)
        });
        let new_nodes = self.head.tree.nodes.len().saturating_sub(self.marked_nodes);
        since.sum::<u64>().max(new_nodes as u64)
    }

    /// Whether another compaction point would be useful, because some events other than acknowledgements are not yet
    /// settled. An event is settled once one compaction point has covered it and a second has followed.
    #[must_use]
    pub fn wants_mark(&self) -> bool {
        let newest = self.control.marks.last();
        newest.is_some_and(|mark| mark.adds) || self.has_unmarked()
    }

    fn has_unmarked(&self) -> bool {
        let marked = self.control.marks.last().map(|mark| &mark.frontier);
        self.tail.iter().any(|(feed, branch)| {
            let upto = marked.map_or(0, |frontier| frontier.get(feed));
            let reduced = self.head.seq(feed);
            let since = branch.from(upto.saturating_add(1));
            since
                .take_while(|(seq, _)| *seq <= reduced)
                .any(|(_, (event, _))| event.payload != Payload::Seen)
        })
    }

    /// Returns the open feeds that have not acknowledged the last compaction point, considering only events up to
    /// `ends`. The next compaction point compacts nothing until each of these feeds sends its acknowledgement or is
    /// closed.
    #[must_use]
    pub fn unacknowledged(&self, ends: &[(FeedId, FeedEnd)]) -> Vec<FeedId> {
        let Some(last) = self.control.last_mark() else {
            return Vec::new();
        };
        let open = self.control.feeds.iter();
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
    pub fn leaned_on(&self, ends: &[(FeedId, FeedEnd)]) -> Vec<FeedId> {
        let named = self.tail.iter().flat_map(|(feed, branch)| {
            let last = self.listed_upto(ends, feed);
            let waiting = branch.from(self.head.seq(feed) + 1);
            let waiting = waiting.take_while(move |(seq, _)| *seq <= last);
            let deps = waiting.flat_map(|(_, (event, _))| &event.deps).map(|dep| {
                let reaches = self.head.reach(&self.control, dep);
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
    fn listed_upto(&self, ends: &[(FeedId, FeedEnd)], feed: &FeedId) -> u64 {
        let marked = self.control.marks.last().map(|mark| &mark.frontier);
        let known = marked.map_or(0, |frontier| frontier.get(feed));
        let listed = ends.binary_search_by_key(feed, |(listed, _)| *listed);
        let listed = listed.ok().and_then(|at| ends.get(at));
        listed.map_or(known, |(_, end)| end.seq.max(known))
    }

    /// Whether an open feed has yet to acknowledge the last compaction point. A [`Payload::Seen`] event is a sufficient
    /// acknowledgement.
    #[must_use]
    pub fn owes_seen(&self, feed: &FeedId) -> bool {
        let Some(last) = self.control.last_mark() else {
            return false;
        };
        let progress = self.head.feeds.get(feed);
        self.is_open(feed) && progress.is_none_or(|progress| progress.control < last.number)
    }

    /// Returns the number of the newest compaction point that covered new events other than acknowledgements. Every
    /// open feed has to acknowledge it before the next compaction point compacts. `None`: there is no such compaction
    /// point.
    #[must_use]
    pub fn awaited_mark(&self) -> Option<u64> {
        self.control.last_mark().map(|mark| mark.number)
    }

    /// The sequence number of the last applied event of a feed; 0 if none was applied.
    #[must_use]
    pub fn reduced_upto(&self, feed: &FeedId) -> u64 {
        let stored = self.tail.get(feed).map(Branch::last);
        if let Some(stored) = stored.filter(|_| self.head.tree.planted.has(Fault::HeldInMark)) {
            return stored;
        }
        self.head.seq(feed)
    }

    /// Returns the sequence number up to which the newest compaction point covers `feed`, or 0 if the feed is not
    /// listed. Every future event causally follows the covered events.
    #[must_use]
    pub fn marked(&self, feed: &FeedId) -> u64 {
        let newest = self.control.marks.last();
        newest.map_or(0, |mark| mark.frontier.get(feed))
    }

    /// Installs a checkpoint and returns the changes of the view. Its compaction point must be newer than all control
    /// records that this replica has applied. Stored events after that compaction point are applied again on top.
    ///
    /// This call trusts the bytes, so the caller must first verify them against the hash that the root-key node has
    /// signed.
    ///
    /// # Errors
    ///
    /// When the bytes are not a checkpoint, or are the checkpoint of a compaction point that was applied already. The
    /// reducer is then unchanged.
    pub fn begin_at(&mut self, bytes: &[u8], now_ms: u64) -> Result<ViewChanges, CheckpointError> {
        let checkpoint = Self::from_checkpoint(bytes)?;
        if checkpoint.base_control.number <= self.control.number {
            return Err(CheckpointError::passed());
        }
        let records = self.overruled_within(&checkpoint.base);
        self.base = checkpoint.base;
        self.marked_nodes = checkpoint.marked_nodes;
        let mut head = self.head.clone();
        head.tree.settle(&head.causality);
        let mut kept =
            OpenConflicts::of(&mut head, records).table_for(&self.base, &self.base.reduced());
        kept.lacks_upto = self.base.kept.lacks_upto;
        self.base.kept = kept.within_limits();
        self.base_control = checkpoint.base_control;
        self.base_before = None;
        self.control = self.base_control.clone();
        let first = self.control.number + 1;
        self.records = self.records.split_off(&first);
        for (feed, progress) in &self.base.feeds {
            self.released.advance(Dot::new(*feed, progress.seq));
            if let Some(branch) = self.tail.get_mut(feed) {
                branch.begin_after(progress.seq);
            }
        }
        self.tail.retain(|_, branch| !Branch::is_empty(branch));
        Ok(self.reduce_again(true, now_ms))
    }

    /// Returns the overruled edits among the events that both this replica and a checkpoint have. Its other events are
    /// withdrawn, or applied again.
    fn overruled_within(&self, checkpoint: &World) -> RecordTable {
        let shared = self.replayed_upto(&checkpoint.reduced());
        let mut records = RecordTable::candidates(&shared, self.policies());
        records.add_marked(&shared, checkpoint, self.policies());
        records
    }
}
