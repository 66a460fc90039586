//! Handles local events that no compaction point has listed, when the replica continues from the checkpoint of a
//! compaction point.
//!
//! After a backup is restored, the compaction point may include different events with the same sequence numbers. So
//! each local transaction is compared with the checkpoint:
//!
//! | the compaction point | the transaction |
//! |---|---|
//! | has it, or shows the same with and without it | is dropped |
//! | lacks it, or has it as void | becomes a draft, and is written again like any withdrawn one |
//! | may or may not have it | becomes an uncertain draft, which only a person applies |
//!
//! A neighbour's acknowledgement proves nothing, because that neighbour may never reach the root-key node. Reapplying
//! everything would resurrect removed bag nodes, and a list of all event ids in the checkpoint would grow for ever.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::NodeId;
use dhlrs_clock::Dot;
use dhlrs_feed::{Dep, Event, EventDot, EventId, FeedId};
use dhlrs_reducer::Reducer;
use dhlrs_store_core::durable::draft::{Draft, DraftId};
use dhlrs_store_core::planted::JoinFault;
use dhlrs_wire::DraftCause;

use crate::parts::drafts::{DraftSet, drafts_of, is_saved, join_deps, op_of};
use crate::parts::own_feeds::OwnFeeds;
use crate::replica::Replica;

/// The events of one of our feeds after the last applied compaction point.
pub(crate) struct Unlisted {
    /// The last event of this feed that an applied compaction point lists. The sequence number is 0 if no event is
    /// listed.
    listed: EventDot,
    /// The transactions with content, in order.
    transactions: Vec<(DraftId, Draft)>,
    /// The known ids of the events, keyed by event number.
    ids: BTreeMap<u64, EventId>,
    /// The bag nodes that these events affect and that have since been removed in this replica.
    removed: BTreeSet<NodeId>,
}

impl Unlisted {
    /// Extracts our events that a checkpoint is about to replace. The feeds already start at the checkpoint's
    /// compaction point, but the reducer does not yet.
    pub(crate) fn take_all(replica: &mut Replica, now_ms: u64) -> Vec<Self> {
        if JoinFault::HeardIsListed.is_planted() && replica.own.unheard.is_none() {
            return Vec::new();
        }
        let set = replica.feeds.set();
        let advances =
            |feed: &FeedId| set.base(feed).seq > replica.reducer.compaction().marked(feed);
        let feeds = Vec::from_iter(replica.own.written.keys().copied().filter(advances));
        let take = |feed| Self::take_of_feed(replica, feed, now_ms);
        feeds.into_iter().map(take).collect()
    }

    fn take_of_feed(replica: &mut Replica, feed: FeedId, now_ms: u64) -> Self {
        let listed = Dot::new(feed, replica.reducer.compaction().marked(&feed));
        let base = replica.feeds.set().base(&feed);
        let runs = replica.runs.read_above(&feed, listed.seq);
        let mut events: Vec<_> = runs.flat_map(|(_, events)| events).collect();
        let held = events.last().map_or(listed.seq, |(event, _)| event.dot.seq);
        let ids = events.iter().map(|(event, id)| (event.dot.seq, *id));
        let mut ids: BTreeMap<_, _> = ids.collect();
        let leads_to_mark = ids.get(&base.seq) == Some(&base.id);
        events.retain(|(event, _)| !leads_to_mark || event.dot.seq <= base.seq);

        let why = match replica.membership().why_ended(&feed) {
            DraftCause::NotGranted => DraftCause::Overtaken,
            why => why,
        };
        let mut transactions = drafts_of(&feed, why, None, &events);
        let removed = removed_among(&replica.reducer, events.iter().map(|(event, _)| event));
        if !leads_to_mark {
            // A control record that arrived before the checkpoint may already have turned the last events of this
            // branch into drafts. Include those drafts.
            let above = (feed, held + 1)..=(feed, u64::MAX);
            let continues = |id: &DraftId, draft: &mut Draft| {
                !is_saved(id) && draft.follows().unwrap_or(0) >= held
            };
            transactions.extend(replica.drafts.pending.extract_if(above, continues));
            let drafts = transactions.iter();
            ids.extend(drafts.map(|((_, seq), draft)| (*seq, draft.id)));
        }
        add_compacted_deps(&replica.reducer, &mut transactions);
        if !leads_to_mark {
            replica.runs.by_feed.remove(&feed);
            replica.reducer.take_back(&feed, base.seq, now_ms);
        }
        Self {
            listed,
            transactions,
            ids,
            removed,
        }
    }

    /// Keeps as drafts the transactions that the compaction point may lack. The reducer must already have started from
    /// that point's checkpoint.
    pub(crate) fn keep_missing(self, reducer: &Reducer, own: &OwnFeeds, drafts: &mut DraftSet) {
        let transactions = self.transactions.iter();
        let events = transactions.flat_map(|(_, draft)| &draft.events);
        let events = events.map(|event| (event.dot.seq, event)).collect();
        let divergence = reducer
            .history()
            .divergence(self.listed, &events, &self.ids);
        let stays_removed = |id| self.removed.contains(&id) && reducer.view().is_gone(id);
        let is_moot = |event: &Event| {
            reducer.history().is_superseded(event) || node_of(event).is_some_and(stays_removed)
        };
        // The dependencies of dropped transactions pass to the next draft.
        let mut named: Vec<Dep> = Vec::new();
        for (name @ (feed, seq), mut draft) in self.transactions {
            let deps = draft.deps().filter(|dep| dep.dot.feed != feed);
            join_deps(&mut named, deps.copied());
            if !own.wrote(&name) || drafts.decided.get(&name) == Some(&draft.id) {
                continue;
            }
            let mut follows = divergence.shared;
            if seq + draft.events.len() as u64 > divergence.missing_from {
                follows.dot.seq = follows.dot.seq.min(seq - 1);
            } else if seq <= follows.dot.seq {
                if reducer.is_void(&Dot::new(feed, seq)) != Some(true) {
                    continue;
                }
                (draft.why, follows.dot.seq) = (DraftCause::LostBranch, 0);
            } else if draft.saying().all(is_moot) {
                continue;
            } else {
                draft.id = EventId::NONE;
            }
            join_deps(&mut named, Some(follows).filter(|dep| dep.dot.seq > 0));
            if let Some(first) = draft.events.first_mut() {
                first.deps = std::mem::take(&mut named);
            }
            drafts.pending.entry(name).or_insert(draft);
        }
    }
}

/// Returns the bag nodes that valid events in `events` refer to, but that no longer exist.
fn removed_among<'a>(
    reducer: &Reducer,
    events: impl Iterator<Item = &'a Event>,
) -> BTreeSet<NodeId> {
    let counting = events.filter(|event| reducer.is_void(&event.dot) == Some(false));
    let nodes = counting.filter_map(node_of);
    nodes.filter(|id| reducer.view().is_gone(*id)).collect()
}

/// Makes implicit dependencies explicit: adds the events that the author had seen through compaction points. This
/// is needed because a checkpoint does not contain older compaction points.
fn add_compacted_deps(reducer: &Reducer, transactions: &mut [(DraftId, Draft)]) {
    let mut control = None;
    for (_, draft) in transactions {
        if let Some(first) = draft.events.first_mut()
            && control.replace(first.control) != Some(first.control)
        {
            join_deps(&mut first.deps, reducer.history().all_seen_by(&first.dot));
        }
    }
}

/// Returns the bag node that an event affects. `None`: the event is not a tree event.
fn node_of(event: &Event) -> Option<NodeId> {
    Some(op_of(event)?.node().id())
}
