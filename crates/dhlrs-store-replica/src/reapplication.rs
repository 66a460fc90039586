//! An author reapplies its withdrawn transactions, except where a later write has changed the same data.
//!
//! A draft can be reapplied if its author had seen every event that changed the same data.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Meta, NodeId};
use dhlrs_clock::{Stamp, VersionVector};
use dhlrs_feed::{Cell, Epoch, FeedId, NewEvent, Payload, TreeOp};
use dhlrs_reducer::{Logged, Verdict};
use dhlrs_store_core::durable::draft::{Draft, DraftId};
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::write::apply::Wrote;
use dhlrs_wire::{DraftCause, Drafts, DraftsApplied, FIRST_SKIPPED_MAX, Refusal, RefusalKind};

use crate::drafts::eligibility::{find_obstacles, find_remainders, is_lost};
use crate::drafts::moved_adds::move_adds;
use crate::drafts::returned::closing_shares;
use crate::drafts::withdrawn::Withdrawn;
use crate::membership::Standing;
use crate::parts::drafts::{is_saved, join_deps};
use crate::parts::feeds::Feeds;
use crate::parts::shares::spare_shares;
use crate::recorder::Recorder;
use crate::replica::Replica;
use crate::replica::writing::{SEEN_DEPS_MAX, cannot_write};

/// The reason in a change that applies drafts.
pub const APPLY_REASON: &str = "drafts apply";

/// Maximum size in bytes of the encoded events that are reapplied automatically after a feed ends. Together with their
/// signed batches, they fit one log batch of up to 64 MiB. Above the limit, the events remain drafts.
const COPIES_BYTES_MAX: u64 = 24 << 20;
/// The limit in bytes on the encoded draft events in one record. The last transaction may exceed the limit.
pub(crate) const PART_BYTES: usize = 1 << 20;

/// In a store without a root key, reapplies the drafts of one of our feeds in a new feed. The copies keep their old
/// timestamps, because new timestamps would override values that others wrote on top of the originals.
///
/// If `compares` is false, no other process has the originals, and all drafts are reapplied.
///
/// The copies and the end of the feed share a commit group, so that a crash leaves both or neither.
pub(crate) fn copy_withdrawn(recorder: &mut Recorder<'_, '_>, feed: FeedId, compares: bool) {
    move_adds(recorder.replica);
    let replica = &*recorder.replica;
    let is_own = |id: &DraftId| id.0 == feed && replica.own.wrote(id);
    let obstacles = find_obstacles(replica, &recorder.cx.state.head.bag, is_own);
    let is_free = |(_, changed): &&(_, Option<_>)| !compares || changed.is_none();
    let free = Vec::from_iter(obstacles.iter().filter(is_free).map(|(id, _)| *id));
    let Some(copies) = copies(replica, &feed, &free) else {
        return;
    };
    recorder.seal();
    // A process that was cloned with its memory draws the same random bits as the original. The clone has written
    // different events, so mixing in their hash gives it a different feed id.
    let random = recorder.cx.state.random() ^ copies.hash;
    let mut begins = Some(Epoch::stamped(copies.stamp, random));
    for (ids, events) in copies.parts {
        let mut wrote = Wrote {
            begins: begins.take(),
            ..Wrote::default()
        };
        if let Some(epoch) = wrote.begins {
            recorder.replica.begin_feed(epoch);
        }
        let mut events = events.into_iter();
        let written =
            events.try_for_each(|own| recorder.replica.append(recorder.now, own, &mut wrote));
        if let Err(error) = written {
            _ = cannot_write(recorder.cx.state, &error);
            return;
        }
        recorder.commit_own(Meta::default(), wrote, ids);
    }
}

/// Reissues our Write, Remove and Clear events in two cases. First, a copy of a withdrawn event hides or undoes our
/// event, because the copy's author had not seen our event. Second, our event had seen another event only through
/// an event that is now withdrawn.
fn repeat_undone(recorder: &mut Recorder<'_, '_>) {
    for op in undone(recorder.replica) {
        let mut again = vec![vec![Payload::Tree(op)]];
        spare_shares(&recorder.replica.reducer, &mut again);
        // If the write is refused, a user can repeat it manually.
        _ = recorder.write_plain(again);
    }
}

/// Processes withdrawn events once the replica has caught up with a neighbour. The neighbour's events may include
/// newer values, and copies that other authors have reapplied.
///
/// In a store with a root key, reapplies our drafts as soon as the process has a new feed. These copies get new
/// timestamps, and would hide values that the replica does not know.
pub(crate) fn process_withdrawn(recorder: &mut Recorder<'_, '_>) {
    if !recorder.merges.has_withdrawn {
        return;
    }
    let replica = &*recorder.replica;
    let standing = replica.membership().standing();
    let may_write = matches!(standing, None | Some(Standing::Writes(_)));
    let has_all = matches!(&replica.feeds, Feeds::Gossiping(anti_entropy)
        if replica.replication.keeper.is_some() || anti_entropy.has_all_of_a_peer());
    if !may_write || !has_all {
        return;
    }
    recorder.merges.has_withdrawn = false;
    if !replica.is_rooted() {
        return repeat_undone(recorder);
    }
    let last = replica.own.left.map(|(feed, _)| feed);
    let is_due = |(id, draft): (&DraftId, &Draft)| {
        (Some(id.0) >= last || is_saved(id))
            && draft.why != DraftCause::Revoked
            && replica.own.wrote(id)
    };
    let due = replica.drafts.pending.iter().filter(|own| is_due(*own));
    let due: BTreeSet<DraftId> = due.map(|(id, _)| *id).collect();
    if !due.is_empty() {
        // A write that the new grant does not allow stays a draft.
        let own = Caller::own(recorder.cx.state.config.node.clone());
        _ = apply_drafts(recorder, &own, true, |id| due.contains(id));
    }
    repeat_undone(recorder);
}

/// Reapplies drafts, in the order in which they were written. With `newer`, a draft is skipped if a later write has
/// changed the same data. Each draft is compared with the state before this call, not with the changes of the
/// drafts before it.
pub(crate) fn apply_drafts(
    recorder: &mut Recorder<'_, '_>,
    caller: &Caller,
    newer: bool,
    chooses: impl Fn(&DraftId) -> bool,
) -> Result<Drafts, Refusal> {
    move_adds(recorder.replica);
    let replica = &*recorder.replica;
    let mut applied = DraftsApplied {
        revision: recorder.cx.state.revision(),
        applied: 0,
        left_out: 0,
        first_left_out: Vec::new(),
    };
    let (bag, pending) = (&recorder.cx.state.head.bag, &replica.drafts.pending);
    // A lost record must come back without undoing the edits that were made on top of it.
    let trims =
        |id: &DraftId| chooses(id) && pending.get(id).is_some_and(|own| is_lost(replica, own));
    let mut remainders = BTreeMap::from_iter(find_remainders(replica, bag, trims));
    let mut chosen = Vec::new();
    for (id, changed) in find_obstacles(replica, bag, chooses) {
        let Some(draft) = pending.get(&id) else {
            continue;
        };
        match changed.filter(|_| newer) {
            None => {
                let events = remainders.remove(&id);
                let events = events.unwrap_or_else(|| draft.events.clone());
                chosen.push((id, Draft { events, ..*draft }));
            }
            Some(why) => {
                let refusal = Refusal::new(RefusalKind::PreconditionFailed, why);
                leave_out(&mut applied, draft.count(), refusal);
            }
        }
    }
    chosen.sort_by_key(|(id, draft)| (draft.events.first().map(|event| event.stamp), *id));
    for part in parts_of(chosen) {
        let count: u64 = part.iter().map(|(_, draft)| draft.count()).sum();
        match write_drafts(recorder, caller, part.clone()) {
            Ok(()) => {
                applied.applied += count;
                continue;
            }
            Err(refusal) if refusal.kind() != RefusalKind::NotGranted => return Err(refusal),
            Err(_) => {}
        }
        // Drafts that the grant does not allow do not block the other drafts.
        for (id, draft) in part {
            let count = draft.count();
            match write_drafts(recorder, caller, vec![(id, draft)]) {
                Ok(()) => applied.applied += count,
                Err(refusal) => leave_out(&mut applied, count, refusal),
            }
        }
    }
    applied.revision.number = recorder.cx.state.head.revision;
    Ok(Drafts::Applied(applied))
}

fn leave_out(applied: &mut DraftsApplied, writes: u64, refusal: Refusal) {
    applied.left_out += writes;
    if applied.first_left_out.len() < FIRST_SKIPPED_MAX {
        applied.first_left_out.push(refusal);
    }
}

pub(crate) fn write_drafts(
    recorder: &mut Recorder<'_, '_>,
    caller: &Caller,
    drafts: Vec<(DraftId, Draft)>,
) -> Result<(), Refusal> {
    let ids: Vec<DraftId> = drafts.iter().map(|(id, _)| *id).collect();
    let mut transactions: Vec<Vec<Payload>> = Vec::new();
    for (_, draft) in &drafts {
        let closing = closing_shares(draft).filter(|_| recorder.cx.state.continues_shares);
        let payloads = draft.saying().map(|event| event.payload.clone());
        transactions.push(payloads.chain(closing).collect());
    }
    spare_shares(&recorder.replica.reducer, &mut transactions);
    let meta = Meta {
        reason: Some(APPLY_REASON.into()),
        origin: Some(caller.source.clone()),
        stamp: Some((recorder.now.wall_ms, 0)),
        ..Meta::default()
    };
    recorder.write_own(meta, transactions, ids)
}

/// Splits drafts into groups that each fit a record.
pub(crate) fn parts_of(
    drafts: Vec<(DraftId, Draft)>,
) -> impl Iterator<Item = Vec<(DraftId, Draft)>> {
    let mut drafts = drafts.into_iter().peekable();
    std::iter::from_fn(move || {
        let (mut part, mut bytes) = (Vec::new(), 0);
        while let Some((id, draft)) = drafts.next_if(|_| bytes < PART_BYTES) {
            bytes += draft.encoded().len();
            part.push((id, draft));
        }
        (!part.is_empty()).then_some(part)
    })
}

/// Converts this feed's drafts to events for another feed. The copies depend only on events that the originals had
/// seen.
///
/// `None` if there is nothing to copy, or the copies exceed [`COPIES_BYTES_MAX`], or the store has no room for another
/// feed.
fn copies(replica: &Replica, feed: &FeedId, free: &[DraftId]) -> Option<Copies> {
    let mut copies = Copies::default();
    let (mut hasher, mut part_bytes) = (blake3::Hasher::new(), usize::MAX);
    let drafts = replica.drafts.pending.range((*feed, 0)..=(*feed, u64::MAX));
    let end = drafts.clone().flat_map(|(_, draft)| draft.deps());
    let end = end.map(|dep| &dep.dot).find(|dot| dot.feed == *feed);
    let mut seen = end
        .map(|end| replica.reducer.history().seen_by(end))
        .unwrap_or_default();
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
    let may_begin = replica.feeds.set().may_begin(&replica.key());
    (may_begin && !copies.parts.is_empty()).then_some(copies)
}

/// Returns the operations that reissue our events ([`repeat_undone`]).
fn undone(replica: &Replica) -> Vec<TreeOp> {
    let withdrawn = Withdrawn::of(replica);
    let mut undone: BTreeMap<(NodeId, Option<Cell>), TreeOp> = BTreeMap::new();
    for feed in replica.own.written.keys() {
        let mut known = VersionVector::new();
        for stored in replica.reducer.events_of(feed, 0) {
            let event = stored.event;
            withdrawn.learn(&mut known, event);
            if stored.verdict != Verdict::Counts {
                continue;
            }
            let is_known = |other: &Logged| withdrawn.is_known(other, &known, &event.dot);
            for op in replica.reducer.undone(event, is_known) {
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
