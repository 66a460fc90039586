//! An author writes its withdrawn transactions again, except where a later write has changed the same thing.
//!
//! A draft can be written again if its author had heard of everything that has changed the things it is about.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Meta, NodeId};
use dhlrs_clock::{Stamp, Time, VersionVector};
use dhlrs_feed::{Cell, Epoch, FeedId, NewEvent, Payload, TreeOp};
use dhlrs_reducer::{Logged, Verdict};
use dhlrs_wire::DraftCause;

use crate::durable::replica::{Draft, DraftId};
use crate::kinds::replicated::control::membership::Standing;
use crate::kinds::replicated::drafts::join_deps;
use crate::kinds::replicated::own::cannot_write;
use crate::kinds::replicated::replica::{Feeds, Replica};
use crate::kinds::replicated::writing::SEEN_DEPS_MAX;
use crate::kinds::replicated::{ReplicaContext, Replicated};
use crate::request::Caller;
use crate::state::State;
use crate::write::apply::Wrote;

impl Replicated {
    /// In a store without a root, writes the drafts of an own feed again, in a new feed and with their old stamps: with new
    /// stamps they would hide values that others have written on top of the originals.
    ///
    /// With `compares` unset, no other process has the originals, and all are written again.
    ///
    /// The copies and the end of the feed share a ticket, so that a crash leaves both or neither.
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
        // A process that was cloned with its memory draws the same random bits, but it has written other events.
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

    /// Repeats own Writes, Removes and Clears that a copy of a withdrawn event hides or undoes, because its author had not
    /// heard of them; and those that had seen something only through an event that is withdrawn now.
    fn repeat_undone(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        for op in self.replica.undone() {
            let again = vec![vec![Payload::Tree(op)]];
            // If it is refused, a person can do it by hand.
            _ = self.write_own(cx, now, Meta::default(), again, Vec::new());
        }
    }

    /// Drops drafts that are no longer needed.
    pub(crate) fn drop_overtaken(&mut self, state: &State) {
        let keeps_others = self.has_withdrawn && self.replica.is_rooted();
        self.replica.drop_overtaken(&state.head.bag, keeps_others);
    }

    /// Whether own drafts wait for the next feed, to be written again.
    pub(crate) fn will_write_again(&self) -> bool {
        self.has_withdrawn
            && self.replica.is_rooted()
            && self.replica.drafts.keys().any(|id| self.replica.wrote(id))
    }

    /// Follows up on withdrawn events once the replica has all events that a neighbour has: copies of other authors may be
    /// among them, and newer values.
    ///
    /// In a store with a root, it writes own drafts again as soon as the process has another feed. These copies get new
    /// stamps, and would hide values that the replica does not know.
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
            Some(id.0) >= last && draft.why != DraftCause::Revoked && replica.wrote(id)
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
    /// Whether this log has the draft's events as own ones. Another process with the same key may have written them.
    pub(crate) fn wrote(&self, (feed, seq): &DraftId) -> bool {
        self.written.get(feed).is_some_and(|last| seq <= last)
    }

    /// Makes events of another feed from drafts of this one. They name only the events that the originals had seen.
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

    /// Operations that repeat own events ([`Replicated::repeat_undone`]).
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
    /// The greatest first stamp of a transaction.
    stamp: Stamp,
    /// A hash of the originals.
    hash: u64,
    /// Each part fits a record: the drafts, and the events of each.
    parts: Vec<(Vec<DraftId>, Vec<Vec<NewEvent>>)>,
}

/// Encoded events that are written again by themselves after one end of a feed, in bytes. With their runs they fit one batch
/// of the log, which has up to 64 MiB. More than that stay drafts.
const COPIES_BYTES_MAX: u64 = 24 << 20;
/// Encoded events of drafts in one record, in bytes. The last transaction may exceed it.
pub(crate) const PART_BYTES: usize = 1 << 20;
