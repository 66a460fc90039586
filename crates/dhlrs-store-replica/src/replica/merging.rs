//! Merges data from other replicas, and handles its effects on this replica's feed.

use dhlrs_bag::{Bag, Change};
use dhlrs_feed::{
    Accepted, ControlRecord, FeedClosed, FeedCut, FeedId, NewRun, Payload, SignedRecord,
};
use dhlrs_reducer::{DeliveryStep, RESTORE_KIND, ViewChanges};
use dhlrs_store_core::durable::record::Left;
use dhlrs_trigger::Lost;
use dhlrs_wire::DraftCause;

use crate::drafts::unlisted::Unlisted;
use crate::parts::feeds::Feeds;
use crate::replica::Replica;

/// Data that is merged together, in the order of these fields.
#[derive(Debug, Default)]
pub(crate) struct Incoming {
    /// The feed that this replica abandons, if any.
    pub(crate) left: Option<Left>,
    /// The checkpoint of a compaction point from which the replica continues. `None`: it continues from its own state.
    pub(crate) checkpoint: Option<Vec<u8>>,
    /// The feeds whose last events are withdrawn, in a store with a root key.
    pub(crate) cuts: Vec<FeedCut>,
    pub(crate) records: Vec<SignedRecord>,
    pub(crate) runs: Vec<NewRun>,
    /// Feeds that end, in a store without a root key.
    pub(crate) closed: Vec<FeedClosed>,
    /// The number of events to apply now. `None`: all events.
    pub(crate) step: Option<u32>,
    /// The field of [`Merged::Stepwise`](dhlrs_store_core::durable::record::Merged::Stepwise). `None`: all ready events are applied.
    pub(crate) single_from_ms: Option<u64>,
    /// The fields of [`Merged::Policies`](dhlrs_store_core::durable::record::Merged::Policies). `None`: the merge functions are
    /// unchanged.
    pub(crate) policies: Option<(Vec<String>, bool)>,
    /// The function names from [`Merged::StaleShares`](dhlrs_store_core::durable::record::Merged::StaleShares). `None`: no value
    /// is cleared.
    pub(crate) stale_under: Option<Vec<String>>,
}

impl From<Left> for Incoming {
    fn from(left: Left) -> Self {
        Self {
            left: Some(left),
            ..Self::default()
        }
    }
}

impl Incoming {
    /// Adds the result of a signed event batch, a proof or a control record that was read from the log.
    pub(crate) fn take(&mut self, accepted: Accepted) {
        self.cuts.extend(accepted.cuts);
        self.runs.extend(accepted.runs);
        self.closed.extend(accepted.closed);
    }

    /// Whether the received events include a part of a restore.
    pub(crate) fn has_restore(&self) -> bool {
        let mut events = self.runs.iter().flat_map(|new| &new.events);
        events.any(|(event, _)| matches!(&event.payload, Payload::Other { kind, .. } if kind.as_str() == RESTORE_KIND))
    }
}

impl Replica {
    /// Applies incoming data to the tree at time `now_ms`. Live processing and log replay produce the same result.
    pub(crate) fn take_in(
        &mut self,
        incoming: Incoming,
        now_ms: u64,
        bag: &mut Bag,
        revision: u64,
    ) -> (Vec<Change>, Lost) {
        self.own.may_miss_deps = true;
        let mut lost = Lost::default();
        let mut list = Vec::new();
        if let Some(left) = incoming.left {
            let at = left.void_from.saturating_sub(1);
            self.withdraw(&left.feed, at, left.why);
            self.reducer.take_back(&left.feed, at, now_ms);
        }
        if let Some(checkpoint) = incoming.checkpoint {
            let unlisted = Unlisted::take_all(self, now_ms);
            // The checkpoint was verified by the hash that the root key has signed, so this cannot fail.
            if let Ok(changes) = self.reducer.begin_at(&checkpoint, now_ms) {
                list.extend(self.show(&changes, bag, revision, &mut lost));
            }
            for events in unlisted {
                events.keep_missing(&self.reducer, &self.own, &mut self.drafts);
            }
            self.drop_settled_runs();
        }
        for cut in incoming.cuts {
            let why = self.membership().why_ended(&cut.feed);
            self.withdraw(&cut.feed, cut.at, why);
            self.reducer.take_back(&cut.feed, cut.at, now_ms);
        }
        let mut runs = Vec::new();
        for new in incoming.runs {
            runs.push((self.runs.insert(&new.run), new.events));
        }
        for (event, id) in runs.iter().flat_map(|(_, events)| events) {
            // The event of this draft was received from a peer, so other replicas have it.
            let name = (event.dot.feed, event.dot.seq);
            let draft = self.drafts.pending.get(&name);
            if draft.is_some_and(|draft| draft.id == *id) {
                self.drafts.pending.remove(&name);
            }
        }
        if let Some(step) = incoming.step {
            self.unreduced
                .extend(runs.drain(..).flat_map(|(_, events)| events));
            let step = self.unreduced.len().min(step as usize);
            runs.push((None, self.unreduced.drain(..step).collect()));
        }
        let records = incoming.records.iter();
        let records: Vec<_> = records
            .map(|signed| (signed.number(), signed.record().clone()))
            .collect();
        for (_, record) in &records {
            if let ControlRecord::Open { author, .. } = record {
                self.grants.promised.remove(author);
            }
        }
        let changes;
        (changes, self.last_step) = match incoming.single_from_ms.map(DeliveryStep::new) {
            Some(step) => {
                let (changes, step) = self.reducer.reduce_step(runs, records, now_ms, step);
                (changes, Some(step))
            }
            None => (self.reducer.reduce_runs(runs, records, now_ms), None),
        };
        list.extend(self.show(&changes, bag, revision, &mut lost));
        if !incoming.closed.is_empty() {
            for closed in &incoming.closed {
                let why = match closed.is_forked {
                    true => DraftCause::Forked,
                    false => DraftCause::ClockMended,
                };
                self.withdraw(&closed.feed, closed.at, why);
            }
            let ends = incoming.closed.iter();
            let ends = ends.map(|closed| (closed.feed, closed.at));
            let changes = self.reducer.close(ends, now_ms);
            list.extend(self.show(&changes, bag, revision, &mut lost));
        }
        if let Some(names) = incoming.stale_under {
            self.shares
                .forget_stale(&self.reducer, &names, bag, revision);
        }
        if let Some((names, shows_again)) = incoming.policies {
            if shows_again {
                list.extend(self.reducer.show_shares(bag, revision));
            }
            self.shares.merged_by = Some(names);
        }
        self.keep_void_as_drafts();
        self.clock.raise(self.reducer.greatest_stamp());
        // A peer that is only a little behind can still fetch the events after the second-newest compaction point.
        if let Some(mark) = self.reducer.mark_before() {
            self.drop_below(mark);
        }
        (list, lost)
    }

    /// Applies the changes that the reducer has computed to the tree, and adds the removed descendants to `lost`.
    pub(super) fn show(
        &self,
        changes: &ViewChanges,
        bag: &mut Bag,
        revision: u64,
        lost: &mut Lost,
    ) -> Vec<Change> {
        if changes.takes_away() || changes.has_several() {
            lost.note_before(bag);
        }
        for (id, (before, now)) in &changes.nodes {
            if let (Some(before), None) = (before, now) {
                lost.departed.push(*id, before.parent);
            }
        }
        let notified = self.reducer.show(changes, bag, revision);
        lost.note_notified(&notified);
        notified
    }

    /// Adds a chunk of a compaction point's checkpoint. Index 0 discards all earlier chunks.
    pub(crate) fn take_piece(&mut self, index: u32, bytes: &[u8]) {
        if index == 0 {
            self.arriving.clear();
        }
        self.arriving.extend_from_slice(bytes);
    }

    /// Turns our events into drafts if they depend on the losing branch of another, forked feed, and are therefore
    /// invalid. Our feed itself continues.
    pub(super) fn keep_void_as_drafts(&mut self) {
        let mut void = self.reducer.take_void();
        void.retain(|(event, _)| event.dot.feed.author == self.key());
        if !void.is_empty() {
            self.shares.discard_tag();
        }
        for same in void.chunk_by(|(a, _), (b, _)| a.dot.feed == b.dot.feed) {
            if let Some((first, _)) = same.first() {
                let feed = first.dot.feed;
                self.drafts.keep(&feed, DraftCause::LostBranch, None, same);
            }
        }
    }

    /// Withdraws a feed's events after a sequence number, because the feed ends there or another branch of it has won.
    /// The events become drafts, and this replica stops writing to the feed.
    fn withdraw(&mut self, feed: &FeedId, at: u64, why: DraftCause) {
        if feed.author == self.key() {
            self.shares.discard_tag();
        }
        let own = self.own.current.take_if(|own| own.writer.feed() == feed);
        self.own.continued.take_if(|continued| continued == feed);
        self.own.unheard.take_if(|(unheard, _)| unheard == feed);
        if feed.author == self.key() && self.own.left.is_none_or(|(last, _)| last <= *feed) {
            self.own.left = Some((*feed, why));
        }
        let (after, mut events) = self.runs.remove_above(feed, at);
        let after = after.or(own.as_ref().map(|own| own.signed.0));
        events.extend(own.into_iter().flat_map(|own| own.unsigned(self.id)));
        self.drafts.keep(feed, why, after, &events);
    }

    /// Drops the history before a compaction point, if the reducer has that point's checkpoint.
    pub(super) fn drop_below(&mut self, mark: u64) {
        let first = self.feeds.control().map(|log| log.first());
        if first.is_none_or(|first| first >= mark) {
            return;
        }
        let pruned = match &mut self.feeds {
            Feeds::Reading(set) => set.prune(mark),
            Feeds::Gossiping(anti_entropy) => anti_entropy.prune(mark),
        };
        // Nothing is dropped while this replica lacks events that the compaction points list.
        if pruned.is_ok() {
            self.drop_settled_runs();
        }
    }

    fn drop_settled_runs(&mut self) {
        let set = self.feeds.set();
        self.runs.drop_settled(set);
        (self.drafts.decided).retain(|(feed, seq), _| *seq > set.base(feed).seq);
    }
}
