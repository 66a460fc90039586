//! Drafts: transactions that are invalid and ignored, because their feed was closed at a position that precedes them.
//! Drafts are kept until they are reapplied or dropped.

pub(crate) mod eligibility;
mod moved_adds;
pub(crate) mod reapplication;
pub(crate) mod returned;
pub(crate) mod saved;
mod unlisted;
pub(crate) mod withdrawn;

use std::collections::BTreeMap;

use dhlrs_clock::Dot;
use dhlrs_feed::{Dep, Event, EventId, FeedEnd, FeedId, RunHeader};
use dhlrs_store_core::durable::draft::{Draft, DraftId, says_something};
use dhlrs_store_core::durable::stored_run::StoredRun;
use dhlrs_wire::DraftCause;

use crate::replica::Replica;

/// Adds dependencies to a sorted list. Each feed appears once, with the highest event number.
pub(crate) fn join_deps(known: &mut Vec<Dep>, more: impl IntoIterator<Item = Dep>) {
    for dep in more {
        match known.binary_search_by_key(&dep.dot.feed, |own| own.dot.feed) {
            Ok(at) => {
                if let Some(own) = known.get_mut(at).filter(|own| own.dot.seq < dep.dot.seq) {
                    *own = dep;
                }
            }
            Err(at) => known.insert(at, dep),
        }
    }
}

/// Converts the transactions in `events` to drafts, skipping transactions without content. If their feed was abandoned,
/// `after` is the feed's end just before these events.
pub(crate) fn drafts_of(
    feed: &FeedId,
    why: DraftCause,
    after: Option<FeedEnd>,
    events: &[(Event, EventId)],
) -> Vec<(DraftId, Draft)> {
    let follows = after.filter(|end| end.seq > 0).map(|end| Dep {
        dot: Dot::new(*feed, end.seq),
        id: end.id,
    });
    let (mut drafts, mut rest, mut named) = (Vec::new(), events, Vec::new());
    while let Some((first, id)) = rest.first() {
        let count = (usize::from(first.following) + 1).min(rest.len());
        let (group, after) = rest.split_at(count);
        rest = after;
        if !group.iter().any(|(event, _)| says_something(event)) {
            let deps = group.iter().flat_map(|(event, _)| &event.deps);
            join_deps(&mut named, deps.cloned());
            continue;
        }
        let mut events: Vec<Event> = group.iter().map(|(event, _)| event.clone()).collect();
        if let Some(first) = events.first_mut() {
            join_deps(&mut first.deps, named.drain(..).chain(follows));
        }
        let name = (*feed, first.dot.seq);
        drafts.push((
            name,
            Draft {
                why,
                id: *id,
                events,
            },
        ));
    }
    drafts
}

impl Replica {
    /// Keeps events as drafts. An existing draft with the same id is not replaced: the conflicting events were written
    /// elsewhere with the same key, and are a draft there.
    pub(crate) fn keep_as_drafts(
        &mut self,
        feed: &FeedId,
        why: DraftCause,
        after: Option<FeedEnd>,
        events: &[(Event, EventId)],
    ) {
        for (id, draft) in drafts_of(feed, why, after, events) {
            // The draft may have been applied or dropped already.
            if self.decided.get(&id) != Some(&draft.id) {
                self.drafts.entry(id).or_insert(draft);
            }
        }
    }

    /// Drops all drafts.
    pub(crate) fn drop_drafts(&mut self) {
        let all: Vec<_> = self.drafts.keys().copied().collect();
        self.forget_drafts(all);
    }

    /// Removes drafts that were reapplied or dropped. Their stored events do not become drafts again.
    pub(crate) fn forget_drafts(&mut self, ids: impl IntoIterator<Item = DraftId>) {
        for name in ids {
            let Some(draft) = self.drafts.remove(&name) else {
                continue;
            };
            let (feed, seq) = name;
            let mut from = self.reducer.events_of(&feed, seq.saturating_sub(1));
            let first = from.next().map(|stored| stored.id);
            drop(from);
            if first == Some(draft.id) {
                self.decided.insert(name, draft.id);
            }
        }
    }

    /// Turns our events into drafts if they depend on the losing branch of another, forked feed, and are therefore
    /// invalid. Our feed itself continues.
    pub(crate) fn keep_void_as_drafts(&mut self) {
        let mut void = self.reducer.take_void();
        void.retain(|(event, _)| event.dot.feed.author == self.key());
        if !void.is_empty() {
            self.leave_shares();
        }
        for same in void.chunk_by(|(a, _), (b, _)| a.dot.feed == b.dot.feed) {
            if let Some((first, _)) = same.first() {
                let feed = first.dot.feed;
                self.keep_as_drafts(&feed, DraftCause::LostBranch, None, same);
            }
        }
    }

    /// Withdraws a feed's events after a sequence number, because the feed ends there or another branch of it has won.
    /// The events become drafts, and this replica stops writing to the feed.
    pub(crate) fn withdraw(&mut self, feed: &FeedId, at: u64, why: DraftCause) {
        if feed.author == self.key() {
            self.leave_shares();
        }
        let own = self.own.take_if(|own| own.writer.feed() == feed);
        self.continued.take_if(|continued| continued == feed);
        self.unheard.take_if(|(unheard, _)| unheard == feed);
        if feed.author == self.key() && self.left.is_none_or(|(last, _)| last <= *feed) {
            self.left = Some((*feed, why));
        }
        let mut above = BTreeMap::new();
        if let Some(runs) = self.runs.get_mut(feed) {
            let ends_above = |run: &StoredRun| {
                RunHeader::peek(&run.bytes).is_ok_and(|header| header.last() > at)
            };
            let reaching = runs.iter().rev().take_while(|(_, run)| ends_above(run));
            let first = reaching.last().map(|(before, _)| *before);
            above = first
                .map(|first| runs.split_off(&first))
                .unwrap_or_default();
        }
        self.run_bytes -= above.values().map(|run| run.bytes.len()).sum::<usize>();
        self.history_memory_bytes -= above.values().map(StoredRun::memory_bytes).sum::<usize>();
        let first = above.first_key_value();
        let after = first.map(|(seq, run)| FeedEnd {
            seq: *seq,
            id: run.prev,
        });
        let after = after.or(own.as_ref().map(|own| own.signed.0));
        // Each run was valid when it was stored.
        let read = above
            .values()
            .filter_map(|run| run.read(&self.id, feed).ok());
        let mut events: Vec<_> = read.flat_map(|(_, events)| events).collect();
        events.extend(own.into_iter().flat_map(|own| own.unsigned(self.id)));
        self.keep_as_drafts(feed, why, after, &events);
    }
}
