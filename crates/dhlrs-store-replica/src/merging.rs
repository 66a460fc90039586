//! Merges data from other replicas, and handles its effects on this replica's feed.

use dhlrs_bag::{Bag, Change};
use dhlrs_feed::{Accepted, ControlRecord, FeedClosed, FeedCut, NewRun, Payload, SignedRecord};
use dhlrs_reducer::{DeliveryStep, RESTORE_KIND};
use dhlrs_store_core::durable::record::Left;
use dhlrs_trigger::Lost;
use dhlrs_wire::DraftCause;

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
        self.has_unnamed = true;
        let mut lost = Lost::default();
        let mut list = Vec::new();
        if let Some(left) = incoming.left {
            let at = left.void_from.saturating_sub(1);
            self.withdraw(&left.feed, at, left.why);
            self.reducer.take_back(&left.feed, at, now_ms);
        }
        if let Some(checkpoint) = incoming.checkpoint {
            let unlisted = self.take_unlisted(now_ms);
            // The checkpoint was verified by the hash that the root key has signed, so this cannot fail.
            if let Ok(changes) = self.reducer.begin_at(&checkpoint, now_ms) {
                list.extend(self.show(&changes, bag, revision, &mut lost));
            }
            unlisted
                .into_iter()
                .for_each(|events| self.keep_missing(events));
            self.drop_settled_runs();
        }
        for cut in incoming.cuts {
            self.withdraw(&cut.feed, cut.at, self.why_ended(&cut.feed));
            self.reducer.take_back(&cut.feed, cut.at, now_ms);
        }
        let mut runs = Vec::new();
        for new in incoming.runs {
            runs.push((self.store_run(&new.run), new.events));
        }
        for (event, id) in runs.iter().flat_map(|(_, events)| events) {
            // The event of this draft was received from a peer, so other replicas have it.
            let name = (event.dot.feed, event.dot.seq);
            if self.drafts.get(&name).is_some_and(|draft| draft.id == *id) {
                self.drafts.remove(&name);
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
                self.promised.remove(author);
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
            self.forget_stale(&names, bag, revision);
        }
        if let Some((names, shows_again)) = incoming.policies {
            if shows_again {
                list.extend(self.reducer.show_shares(bag, revision));
            }
            self.merged_by = Some(names);
        }
        self.keep_void_as_drafts();
        self.clock.raise(self.reducer.greatest_stamp());
        self.drop_settled();
        (list, lost)
    }
}
