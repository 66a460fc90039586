//! Drafts: transactions that are invalid and ignored, because their feed was closed at a position that precedes them.
//! Drafts are kept until they are reapplied or dropped.

use std::collections::BTreeMap;

use dhlrs_clock::Dot;
use dhlrs_feed::{Dep, Event, EventId, FeedEnd, FeedId, Payload, TreeOp};
use dhlrs_reducer::{Logged, Reducer, Verdict};
use dhlrs_store_core::durable::draft::{Draft, DraftId, says_something};
use dhlrs_wire::DraftCause;

/// The sequence number of the first saved event. No feed grows this long, so saved and signed events never share an id.
pub(crate) const FIRST_SAVED: u64 = 1 << 48;

#[derive(Debug, Default)]
pub(crate) struct DraftSet {
    pub(crate) pending: BTreeMap<DraftId, Draft>,
    /// Drafts that were applied or dropped, with the id of their first event. An entry is kept as long as that event is
    /// stored, so that the event does not become a draft again.
    pub(crate) decided: BTreeMap<DraftId, EventId>,
}

impl DraftSet {
    pub(crate) fn len(&self) -> usize {
        self.pending.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    pub(crate) fn write_count(&self) -> u64 {
        self.pending.values().map(Draft::count).sum()
    }

    pub(crate) fn events(&self) -> impl Iterator<Item = &Event> {
        self.pending.values().flat_map(|draft| &draft.events)
    }

    pub(crate) fn uncertain_len(&self) -> usize {
        let drafts = self.pending.values();
        drafts.filter(|draft| draft.is_uncertain()).count()
    }

    /// Keeps events as drafts. An existing draft with the same id is not replaced: the conflicting events were written
    /// elsewhere with the same key, and are a draft there.
    pub(crate) fn keep(
        &mut self,
        feed: &FeedId,
        why: DraftCause,
        after: Option<FeedEnd>,
        events: &[(Event, EventId)],
    ) {
        for (id, draft) in drafts_of(feed, why, after, events) {
            // The draft may have been applied or dropped already.
            if self.decided.get(&id) != Some(&draft.id) {
                self.pending.entry(id).or_insert(draft);
            }
        }
    }

    /// Drops all drafts.
    pub(crate) fn forget_all(&mut self, reducer: &Reducer) {
        let all: Vec<_> = self.pending.keys().copied().collect();
        self.forget(reducer, &all);
    }

    /// Removes drafts that were reapplied or dropped. Their stored events do not become drafts again.
    pub(crate) fn forget(&mut self, reducer: &Reducer, ids: &[DraftId]) {
        for &name in ids {
            let Some(draft) = self.pending.remove(&name) else {
                continue;
            };
            let (feed, seq) = name;
            let mut from = reducer.events_of(&feed, seq.saturating_sub(1));
            let first = from.next().map(|stored| stored.id);
            drop(from);
            if first == Some(draft.id) {
                self.decided.insert(name, draft.id);
            }
        }
    }

    /// Returns the valid non-tree events. Empty if no draft has such events.
    pub(crate) fn valid_emitted<'a>(
        &self,
        reducer: &'a Reducer,
    ) -> BTreeMap<(&'a str, &'a [u8]), Vec<Logged>> {
        let mut emitted: BTreeMap<_, Vec<Logged>> = BTreeMap::new();
        let mut events = self.events();
        if events.any(|event| matches!(event.payload, Payload::Other { .. })) {
            let feeds: Vec<FeedId> = reducer.frontier().into_keys().collect();
            for stored in feeds.iter().flat_map(|feed| reducer.events_of(feed, 0)) {
                if let (Verdict::Counts, Payload::Other { kind, bytes }) =
                    (stored.verdict, &stored.event.payload)
                {
                    let same = emitted.entry((kind.as_str(), bytes.as_slice()));
                    same.or_default().push(Logged::of(stored.event));
                }
            }
        }
        emitted
    }
}

/// Whether a draft was saved, and has never been in a feed.
pub(crate) const fn is_saved((_, seq): &DraftId) -> bool {
    *seq >= FIRST_SAVED
}

pub(crate) fn dep_on((feed, end): (FeedId, FeedEnd)) -> Dep {
    let dot = Dot::new(feed, end.seq);
    Dep { dot, id: end.id }
}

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
    let follows = after.filter(|end| end.seq > 0);
    let follows = follows.map(|end| dep_on((*feed, end)));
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
        let id = *id;
        drafts.push(((*feed, first.dot.seq), Draft { why, id, events }));
    }
    drafts
}

pub(crate) fn op_of(event: &Event) -> Option<&TreeOp> {
    match &event.payload {
        Payload::Tree(op) => Some(op),
        _ => None,
    }
}
