//! Keeps events as their author encoded them. A caller that stores the signed batches for its peers then shares their
//! bytes with the reducer, and no event id is stored.

use dhlrs_clock::Dot;
use dhlrs_feed::{ControlRecord, Event, EventId, FeedId, PackedRun};
use smallvec::SmallVec;

use crate::log::block::StoredEvent;
use crate::log::packed::Packed;
use crate::log::step::DeliveryStep;
use crate::log::tail::{Branch, is_removal};
use crate::{Reducer, ViewChanges};

impl Reducer {
    /// Like [`Reducer::take_in`], for a caller that also has the encoded batch: `events` must be the unpacked content
    /// of `run`. The reducer keeps the batch instead of the events, which saves time and memory for long batches.
    pub fn take_in_run(&mut self, run: PackedRun, events: Vec<(Event, EventId)>, now_ms: u64) {
        let arrived = self.store_run(Some(run), events, now_ms);
        self.take_in([], now_ms);
        self.pack(&arrived);
    }

    /// Like [`Reducer::reduce`]. Each list of events may come with its batch, as in [`Reducer::take_in_run`].
    #[doc(hidden)]
    pub fn reduce_runs(
        &mut self,
        runs: Vec<(Option<PackedRun>, Vec<StoredEvent>)>,
        records: Vec<(u64, ControlRecord)>,
        now_ms: u64,
    ) -> ViewChanges {
        let mut arrived = self.store([], now_ms);
        for (run, events) in runs {
            arrived.extend(self.store_run(run, events, now_ms));
        }
        arrived.dedup();
        self.reduce_stored(&arrived, records, now_ms)
    }

    /// Like [`reduce_runs`](Self::reduce_runs), but applies only one step. While the returned step
    /// [has more](DeliveryStep::has_more), call this again without events.
    #[doc(hidden)]
    pub fn reduce_step(
        &mut self,
        runs: Vec<(Option<PackedRun>, Vec<StoredEvent>)>,
        records: Vec<(u64, ControlRecord)>,
        now_ms: u64,
        step: DeliveryStep,
    ) -> (ViewChanges, DeliveryStep) {
        let resumed = self.waiting.clone();
        self.step = Some(step);
        let changes = self.reduce_runs(runs, records, now_ms);
        let step = self.step.take().unwrap_or_default();
        self.pack(&resumed);
        step.paused.iter().for_each(|feed| self.retry(*feed));
        (changes, step)
    }

    /// Keeps a batch that was signed after its events were applied, instead of these events. Does nothing unless its last
    /// event, with the id `last`, is the last of its feed.
    #[doc(hidden)]
    pub fn keep_as_run(&mut self, run: PackedRun, last: EventId) {
        if let Some(branch) = self.tail.get_mut(run.feed())
            && let Some(progress) = self.head.feeds.get_mut(run.feed())
            && progress.id == last
        {
            branch.end_with_run(run, |packed| progress.recent.shrink(packed));
        }
    }

    /// Frees the reducer's own copy of this batch, as it has one after loading an image.
    #[doc(hidden)]
    pub fn share_run(&mut self, run: PackedRun) {
        if self
            .tail
            .get_mut(run.feed())
            .is_some_and(|branch| branch.share_run(&run))
            && let Some(progress) = self.head.feeds.get_mut(run.feed())
        {
            progress.recent.shrink(&Packed::Run(run));
        }
    }

    /// Adds events to the tail, and returns their feeds.
    fn store_run(
        &mut self,
        run: Option<PackedRun>,
        events: Vec<StoredEvent>,
        now_ms: u64,
    ) -> SmallVec<FeedId, 1> {
        let Some(run) = run.filter(|run| self.can_keep(run, &events)) else {
            return self.store(events, now_ms);
        };
        let feed = *run.feed();
        let branch = self
            .tail
            .entry(feed)
            .or_insert_with(|| Branch::after(self.base.seq(&feed)));
        branch.append_run(run, events);
        self.retry(feed);
        [feed].into()
    }

    fn can_keep(&self, run: &PackedRun, events: &[StoredEvent]) -> bool {
        let first = Dot::new(*run.feed(), run.numbers().start);
        let is_next = match self.tail.get(&first.feed) {
            Some(branch) => branch.ends_before(first.seq),
            None => first.seq == self.base.seq(&first.feed) + 1,
        };
        is_next
            && events.first().is_some_and(|(event, _)| event.dot == first)
            && events.len() == run.numbers().count()
            && !events.iter().any(is_removal)
    }
}
