//! Own events that no Mark has listed, when the replica continues from the checkpoint of a Mark.
//!
//! After a restored backup, the Mark may have other events with the same numbers. So each own transaction is compared with
//! the checkpoint:
//!
//! | the Mark | the transaction |
//! |---|---|
//! | has it, or shows the same with and without it | is dropped |
//! | lacks it, or has it as void | becomes a draft, and is written again like any withdrawn one |
//! | may or may not have it | becomes an uncertain draft, which only a person applies |

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::NodeId;
use dhlrs_clock::Dot;
use dhlrs_feed::{Dep, Event, EventDot, EventId, FeedId, Payload};
use dhlrs_wire::DraftCause;

use crate::durable::replica::{Draft, DraftId};
use crate::kinds::replicated::drafts::{drafts_of, join_deps};
use crate::kinds::replicated::replica::Replica;
use crate::planted::JoinFault;

/// The events of an own feed above the last reduced Mark.
pub(crate) struct Unlisted {
    /// The last event that the reduced Marks list. Its number is 0 if they list none.
    listed: EventDot,
    /// The transactions with content, in order.
    transactions: Vec<(DraftId, Draft)>,
    /// The known ids of the events, by number.
    ids: BTreeMap<u64, EventId>,
    /// The bag nodes of these events that this replica has seen removed since.
    removed: BTreeSet<NodeId>,
}

impl Replica {
    /// Takes out the own events that a checkpoint is about to replace. The feeds begin at its Mark already; the reducer does
    /// not.
    pub(crate) fn take_unlisted(&mut self, now_ms: u64) -> Vec<Unlisted> {
        if JoinFault::HeardIsListed.is_planted() && self.unheard.is_none() {
            return Vec::new();
        }
        let set = self.feeds.set();
        let advances = |feed: &FeedId| set.base(feed).seq > self.reducer.marked(feed);
        let feeds: Vec<FeedId> = self.written.keys().copied().filter(advances).collect();
        let feeds = feeds.into_iter();
        feeds.map(|feed| self.take_feed(feed, now_ms)).collect()
    }

    fn take_feed(&mut self, feed: FeedId, now_ms: u64) -> Unlisted {
        let listed = Dot::new(feed, self.reducer.marked(&feed));
        let base = self.feeds.set().base(&feed);
        let runs = self.own_runs(&feed, listed.seq);
        let mut events: Vec<_> = runs.flat_map(|(_, events)| events).collect();
        let held = events.last().map_or(listed.seq, |(event, _)| event.dot.seq);
        let ids = events.iter().map(|(event, id)| (event.dot.seq, *id));
        let mut ids: BTreeMap<_, _> = ids.collect();
        let leads_to_mark = ids.get(&base.seq) == Some(&base.id);
        events.retain(|(event, _)| !leads_to_mark || event.dot.seq <= base.seq);

        let why = match self.why_ended(&feed) {
            DraftCause::NotGranted => DraftCause::Overtaken,
            why => why,
        };
        let mut transactions = drafts_of(&feed, why, None, &events);
        let removed = self.removed_among(events.iter().map(|(event, _)| event));
        if !leads_to_mark {
            // A control record that came before the checkpoint may have withdrawn the end of this branch.
            let above = (feed, held + 1)..=(feed, u64::MAX);
            let continues = |_: &DraftId, draft: &mut Draft| draft.follows().unwrap_or(0) >= held;
            transactions.extend(self.drafts.extract_if(above, continues));
            ids.extend(
                transactions
                    .iter()
                    .map(|((_, seq), draft)| (*seq, draft.id)),
            );
        }
        self.name_marked(&mut transactions);
        if !leads_to_mark {
            self.runs.remove(&feed);
            self.reducer.take_back(&feed, base.seq, now_ms);
        }
        Unlisted {
            listed,
            transactions,
            ids,
            removed,
        }
    }

    /// The bag nodes that are gone although these events about them count.
    fn removed_among<'a>(&self, events: impl Iterator<Item = &'a Event>) -> BTreeSet<NodeId> {
        let counting = events.filter(|event| self.reducer.is_void(&event.dot) == Some(false));
        let nodes = counting.filter_map(node_of);
        nodes.filter(|id| self.reducer.is_gone(*id)).collect()
    }

    /// Adds the events that the author had seen through Marks to the dependencies. A checkpoint no longer has older Marks.
    fn name_marked(&self, transactions: &mut [(DraftId, Draft)]) {
        let mut control = None;
        for (_, draft) in transactions {
            if let Some(first) = draft.events.first_mut()
                && control.replace(first.control) != Some(first.control)
            {
                join_deps(&mut first.deps, self.reducer.all_seen_by(&first.dot));
            }
        }
    }

    /// Keeps the transactions as drafts that the Mark may lack. The reducer has begun at its checkpoint.
    pub(crate) fn keep_missing(&mut self, unlisted: Unlisted) {
        let reducer = &self.reducer;
        let drafts = unlisted.transactions.iter().map(|(_, draft)| draft);
        let events = drafts.flat_map(|draft| &draft.events);
        let events = events.map(|event| (event.dot.seq, event)).collect();
        let divergence = reducer.divergence(unlisted.listed, &events, &unlisted.ids);
        let stays_removed = |id| unlisted.removed.contains(&id) && reducer.is_gone(id);
        let is_moot = |event: &Event| {
            reducer.is_superseded(event) || node_of(event).is_some_and(stays_removed)
        };
        // The dependencies of dropped transactions pass to the next draft.
        let mut named: Vec<Dep> = Vec::new();
        for (name @ (feed, seq), mut draft) in unlisted.transactions {
            let deps = draft.deps().filter(|dep| dep.dot.feed != feed);
            join_deps(&mut named, deps.copied());
            if !self.wrote(&name) || self.decided.get(&name) == Some(&draft.id) {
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
            self.drafts.entry(name).or_insert(draft);
        }
    }
}

/// The bag node that an event is about. `None`: the event is of another kind.
fn node_of(event: &Event) -> Option<NodeId> {
    match &event.payload {
        Payload::Tree(op) => Some(op.node().id()),
        _ => None,
    }
}
