//! Marks: the checks before the root writes one, the acknowledgements that members owe, and how to start from a checkpoint.

use std::collections::BTreeSet;

use dhlrs_clock::{Dot, Stamp};
use dhlrs_feed::{FeedEnd, FeedId, Payload};

use crate::compaction::checkpoint::encode;
use crate::fault::Fault;
use crate::log::control::Control;
use crate::log::tail::Branch;
use crate::tree::world::World;
use crate::view::ViewChanges;
use crate::{CheckpointError, Reducer};

/// The compacted result of the events up to a Mark, and the control state at that Mark.
#[derive(Clone, Debug)]
pub(crate) struct Base {
    pub(crate) control: Control,
    pub(crate) world: World,
}

impl Reducer {
    /// The number of the newest reduced Mark, whose checkpoint [`Reducer::checkpoint`] returns; 0 before the first one.
    #[must_use]
    pub const fn mark(&self) -> u64 {
        self.base_control.number
    }

    /// The number of the Mark before the newest one, whose checkpoint [`Reducer::checkpoint_at`] can return too. `None`
    /// after a restart or [`Reducer::begin_at`], until another Mark is reduced.
    #[must_use]
    pub fn mark_before(&self) -> Option<u64> {
        let before = self.base_before.as_ref()?;
        Some(before.control.number).filter(|number| *number > 0)
    }

    /// The greatest stamp of the compacted events that are not void. The history up to there is no longer available event by
    /// event.
    #[must_use]
    pub const fn compacted_upto(&self) -> Stamp {
        self.base.greatest
    }

    /// The checkpoint of [`Reducer::mark`] or [`Reducer::mark_before`]; `None` for any other Mark.
    pub fn checkpoint_at(&self, mark: u64) -> Option<Result<Vec<u8>, CheckpointError>> {
        if mark == self.mark() {
            return Some(self.checkpoint());
        }
        let before = self.base_before.as_ref();
        let before = before.filter(|before| before.control.number == mark)?;
        Some(encode(&before.control, &before.world))
    }

    /// The checkpoint that every replica will have if the next control record is a Mark with these ends. Costs as much as
    /// reducing the events since the last Mark, plus encoding all bag nodes.
    ///
    /// # Errors
    ///
    /// When the checkpoint is over [`CHECKPOINT_BYTES_MAX`](crate::CHECKPOINT_BYTES_MAX), and when an event inside the ends
    /// depends on one that they leave out ([`Reducer::leaned_on`]).
    pub fn checkpoint_after(&self, ends: &[(FeedId, FeedEnd)]) -> Result<Vec<u8>, CheckpointError> {
        self.mark_trial(ends.to_vec()).run()
    }

    /// The number of reduced events that no Mark lists.
    #[must_use]
    pub fn events_since_mark(&self) -> u64 {
        let marked = self.control.marks.last().map(|mark| &mark.frontier);
        let feeds = self.head.feeds.iter();
        let since = feeds.map(|(feed, progress)| {
            let upto = marked.map_or(0, |frontier| frontier.get(feed));
            progress.seq.saturating_sub(upto)
        });
        since.sum()
    }

    /// Whether another Mark would be useful: there are events, other than pure acknowledgements, that are not
    /// settled. An event is settled when a second Mark is reduced after the first one that lists it.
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

    /// The open feeds that have not acknowledged the last Mark in the events that these ends cover. Until each of them does,
    /// or is closed, the next Mark compacts nothing.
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

    /// The feeds of which these ends leave out an event that an event inside them depends on, because only a part of a run
    /// was reduced. A Mark with these ends would drop events that its base does not hold. Reads only the listed events that
    /// are not reduced yet.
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

    /// The number up to which a feed is listed, once a Mark has these ends.
    fn listed_upto(&self, ends: &[(FeedId, FeedEnd)], feed: &FeedId) -> u64 {
        let marked = self.control.marks.last().map(|mark| &mark.frontier);
        let known = marked.map_or(0, |frontier| frontier.get(feed));
        let listed = ends.binary_search_by_key(feed, |(listed, _)| *listed);
        let listed = listed.ok().and_then(|at| ends.get(at));
        listed.map_or(known, |(_, end)| end.seq.max(known))
    }

    /// Whether an open feed has yet to acknowledge the last Mark. A [`Payload::Seen`] event is enough for that.
    #[must_use]
    pub fn owes_seen(&self, feed: &FeedId) -> bool {
        let Some(last) = self.control.last_mark() else {
            return false;
        };
        let progress = self.head.feeds.get(feed);
        self.is_open(feed) && progress.is_none_or(|progress| progress.control < last.number)
    }

    /// The number of the newest Mark that listed more than acknowledgements. Every open feed has to acknowledge it before
    /// the next Mark compacts. `None`: there is no such Mark.
    #[must_use]
    pub fn awaited_mark(&self) -> Option<u64> {
        self.control.last_mark().map(|mark| mark.number)
    }

    /// The number of the last reduced event of a feed; 0 if none was reduced.
    #[must_use]
    pub fn reduced_upto(&self, feed: &FeedId) -> u64 {
        let stored = self.tail.get(feed).map(Branch::last);
        if let Some(stored) = stored.filter(|_| self.head.tree.planted.has(Fault::HeldInMark)) {
            return stored;
        }
        self.head.seq(feed)
    }

    /// The number up to which the newest Mark lists a feed; 0 if it does not. These events are in the past of every event
    /// that is written from now on.
    #[must_use]
    pub fn marked(&self, feed: &FeedId) -> u64 {
        let newest = self.control.marks.last();
        newest.map_or(0, |mark| mark.frontier.get(feed))
    }

    /// Continues from the checkpoint of a Mark that is newer than all control records reduced here, and returns the changes
    /// of the view. Stored events above that Mark are reduced again on top.
    ///
    /// First compare the bytes with the hash that the root has signed: this call trusts them.
    ///
    /// # Errors
    ///
    /// When the bytes are no checkpoint, or the checkpoint of a Mark that was reduced already; nothing has changed then.
    pub fn begin_at(&mut self, bytes: &[u8], now_ms: u64) -> Result<ViewChanges, CheckpointError> {
        let checkpoint = Self::from_checkpoint(bytes)?;
        if checkpoint.base_control.number <= self.control.number {
            return Err(CheckpointError::passed());
        }
        self.base = checkpoint.base;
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
}
