//! An author reapplies its withdrawn transactions, except where a later write has changed the same data.
//!
//! A draft can be reapplied if its author had seen every event that changed the same data.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Meta, NodeId};
use dhlrs_clock::{Stamp, Time, VersionVector};
use dhlrs_feed::{Cell, Epoch, FeedId, NewEvent, Payload, TreeOp};
use dhlrs_reducer::{Logged, Verdict};
use dhlrs_store_core::durable::draft::{Draft, DraftId};
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::State;
use dhlrs_store_core::write::apply::Wrote;
use dhlrs_wire::DraftCause;

use crate::control::membership::Standing;
use crate::drafts::join_deps;
use crate::drafts::saved::is_saved;
use crate::local_events::cannot_write;
use crate::replica::{Feeds, Replica};
use crate::replicated::{ReplicaContext, Replicated};
use crate::writing::SEEN_DEPS_MAX;

impl Replicated {
    /// In a store without a root key, reapplies the drafts of one of our feeds in a new feed. The copies keep their old
    /// timestamps, because new timestamps would override values that others wrote on top of the originals.
    ///
    /// If `compares` is false, no other process has the originals, and all drafts are reapplied.
    ///
    /// The copies and the end of the feed share a commit group, so that a crash leaves both or neither.
    pub(crate) fn copy_withdrawn(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        feed: FeedId,
        compares: bool,
    ) {
        self.replica.move_adds();
        let replica = &self.replica;
        let is_own = |id: &DraftId| id.0 == feed && replica.wrote(id);
        let weighed = replica.weigh(&cx.state.head.bag, is_own);
        let free = weighed
            .into_iter()
            .filter(|(_, changed)| !compares || changed.is_none());
        let free: Vec<DraftId> = free.map(|(id, _)| id).collect();
        let Some(copies) = replica.copies(&feed, &free) else {
            return;
        };
        self.seal(cx, now);
        // A process that was cloned with its memory draws the same random bits as the original. The clone has written
        // different events, so mixing in their hash gives it a different feed id.
        let random = cx.state.random() ^ copies.hash;
        let mut begins = Some(Epoch::stamped(copies.stamp, random));
        for (ids, events) in copies.parts {
            let mut wrote = Wrote {
                begins: begins.take(),
                ..Wrote::default()
            };
            if let Some(epoch) = wrote.begins {
                self.replica.begin_feed(epoch);
            }
            let mut events = events.into_iter();
            let written = events.try_for_each(|own| self.replica.append(now, own, &mut wrote));
            if let Err(error) = written {
                _ = cannot_write(cx.state, &error);
                return;
            }
            self.take_in_own(cx, now, Meta::default(), wrote, ids);
        }
    }

    /// Reissues our Write, Remove and Clear events in two cases. First, a copy of a withdrawn event hides or undoes our
    /// event, because the copy's author had not seen our event. Second, our event had seen another event only through
    /// an event that is now withdrawn.
    fn repeat_undone(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        for op in self.replica.undone() {
            let mut again = vec![vec![Payload::Tree(op)]];
            self.replica.spare_shares(&mut again);
            // If the write is refused, a user can repeat it manually.
            _ = self.write_own(cx, now, Meta::default(), again, Vec::new());
        }
    }

    /// Drops drafts that are no longer needed.
    pub(crate) fn drop_overtaken(&mut self, state: &State) {
        let keeps_others = self.has_withdrawn && self.replica.is_rooted();
        self.replica.drop_overtaken(&state.head.bag, keeps_others);
    }

    /// Whether our drafts are waiting to be reapplied in the next feed.
    pub(crate) fn will_write_again(&self) -> bool {
        self.has_withdrawn
            && self.replica.is_rooted()
            && self.replica.drafts.keys().any(|id| self.replica.wrote(id))
    }

    /// Processes withdrawn events once the replica has caught up with a neighbour. The neighbour's events may include
    /// newer values, and copies that other authors have reapplied.
    ///
    /// In a store with a root key, reapplies our drafts as soon as the process has a new feed. These copies get new
    /// timestamps, and would hide values that the replica does not know.
    pub(crate) fn follow_withdrawn(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        if !self.has_withdrawn {
            return;
        }
        let replica = &self.replica;
        let may_write = matches!(replica.standing(), None | Some(Standing::Writes(_)));
        let has_all = match &replica.feeds {
            Feeds::Gossiping(machine) => {
                replica.replication.keeper.is_some() || machine.has_all_of_a_peer()
            }
            Feeds::Reading(_) => false,
        };
        if !may_write || !has_all {
            return;
        }
        self.has_withdrawn = false;
        if !replica.is_rooted() {
            return self.repeat_undone(cx, now);
        }
        let last = replica.left.map(|(feed, _)| feed);
        let is_due = |(id, draft): (&DraftId, &Draft)| {
            (Some(id.0) >= last || is_saved(id))
                && draft.why != DraftCause::Revoked
                && replica.wrote(id)
        };
        let due: BTreeSet<DraftId> = (replica.drafts.iter())
            .filter(|own| is_due(*own))
            .map(|(id, _)| *id)
            .collect();
        if !due.is_empty() {
            // A write that the new grant does not allow stays a draft.
            let own = Caller::own(cx.state.config.node.clone());
            _ = self.apply_drafts(cx, now, &own, true, |id| due.contains(id));
        }
        self.repeat_undone(cx, now);
    }
}

impl Replica {
    /// Whether this log recorded the draft's events as written locally. Another process with the same key may have
    /// written them instead.
    pub(crate) fn wrote(&self, (feed, seq): &DraftId) -> bool {
        is_saved(&(*feed, *seq)) || self.written.get(feed).is_some_and(|last| seq <= last)
    }

    /// Converts this feed's drafts to events for another feed. The copies depend only on events that the originals had
    /// seen.
    ///
    /// `None` if there is nothing to copy, or the copies exceed [`COPIES_BYTES_MAX`], or the store has no room for another
    /// feed.
    fn copies(&self, feed: &FeedId, free: &[DraftId]) -> Option<Copies> {
        let mut copies = Copies::default();
        let (mut hasher, mut part_bytes) = (blake3::Hasher::new(), usize::MAX);
        let drafts = self.drafts.range((*feed, 0)..=(*feed, u64::MAX));
        let end = drafts.clone().flat_map(|(_, draft)| draft.deps());
        let end = end.map(|dep| &dep.dot).find(|dot| dot.feed == *feed);
        let mut seen = end.map(|end| self.reducer.seen_by(end)).unwrap_or_default();
        let mut named = VersionVector::new();
        for (id, draft) in drafts {
            join_deps(&mut seen, draft.deps().copied());
            let (Ok(_), Some(first)) = (free.binary_search(id), draft.events.first()) else {
                continue;
            };
            let mut deps = std::mem::take(&mut seen);
            deps.retain(|dep| !named.contains(&dep.dot));
            deps.iter().for_each(|dep| named.advance(dep.dot));
            let encoded = draft.encoded();
            hasher.update(&encoded);
            if deps.len() > SEEN_DEPS_MAX || hasher.count() > COPIES_BYTES_MAX {
                return None;
            }
            if part_bytes > PART_BYTES {
                part_bytes = 0;
                copies.parts.push(Default::default());
            }
            part_bytes += encoded.len();
            let events = draft.events.iter().map(|event| NewEvent {
                stamp: event.stamp,
                deps: std::mem::take(&mut deps),
                payload: event.payload.clone(),
            });
            if let Some((ids, transactions)) = copies.parts.last_mut() {
                copies.stamp = copies.stamp.max(first.stamp);
                ids.push(*id);
                transactions.push(events.collect());
            }
        }
        let hash = hasher.finalize();
        copies.hash = (hash.as_bytes().iter())
            .take(8)
            .fold(0, |hash, byte| hash << 8 | u64::from(*byte));
        let may_begin = self.feeds.set().may_begin(&self.key());
        (may_begin && !copies.parts.is_empty()).then_some(copies)
    }

    /// Returns the operations that reissue our events ([`Replicated::repeat_undone`]).
    fn undone(&self) -> Vec<TreeOp> {
        let withdrawn = self.withdrawn();
        let mut undone: BTreeMap<(NodeId, Option<Cell>), TreeOp> = BTreeMap::new();
        for feed in self.written.keys() {
            let mut known = VersionVector::new();
            for stored in self.reducer.events_of(feed, 0) {
                let event = stored.event;
                withdrawn.learn(&mut known, event);
                if stored.verdict != Verdict::Counts {
                    continue;
                }
                let is_known = |other: &Logged| withdrawn.is_known(other, &known, &event.dot);
                for op in self.reducer.undone(event, is_known) {
                    let cell = match &op {
                        TreeOp::Write { cell, .. } => Some(cell.clone()),
                        _ => None,
                    };
                    undone.insert((op.node().id(), cell), op);
                }
            }
        }
        undone.into_values().collect()
    }
}

/// Withdrawn transactions as events of another feed.
#[derive(Default)]
struct Copies {
    /// The latest start timestamp among the transactions.
    stamp: Stamp,
    /// A hash of the originals.
    hash: u64,
    /// The copies, split into parts that each fit a record. A part lists its drafts and each draft's events.
    parts: Vec<(Vec<DraftId>, Vec<Vec<NewEvent>>)>,
}

/// Maximum size in bytes of the encoded events that are reapplied automatically after a feed ends. Together with their
/// signed batches, they fit one log batch of up to 64 MiB. Above the limit, the events remain drafts.
const COPIES_BYTES_MAX: u64 = 24 << 20;
/// The limit in bytes on the encoded draft events in one record. The last transaction may exceed the limit.
pub(crate) const PART_BYTES: usize = 1 << 20;
