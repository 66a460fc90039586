//! An index of withdrawn events, used to recognise their copies and to trace causal dependencies through them.

use std::collections::BTreeMap;

use dhlrs_bag::NodeId;
use dhlrs_clock::VersionVector;
use dhlrs_feed::{Event, EventDot, FeedId, NewRun, Payload};
use dhlrs_identity::PublicKey;
use dhlrs_reducer::{Knowledge, Logged, Reducer};

use crate::parts::feeds::Feeds;
use crate::replica::Replica;

/// Withdrawn events, and the causal history that authors gained through them.
pub(crate) struct Withdrawn<'a> {
    reducer: &'a Reducer,
    pub(crate) knowledge: Knowledge,
    /// The withdrawn events, keyed by author and bag node.
    originals: BTreeMap<(PublicKey, NodeId), Vec<&'a Event>>,
}

impl<'a> Withdrawn<'a> {
    /// Returns an index of the currently withdrawn events.
    pub(crate) fn of(replica: &'a Replica) -> Self {
        let (feeds, reducer) = (&replica.feeds, &replica.reducer);
        let ended = Vec::from_iter(feeds.set().closed().filter(|_| !feeds.is_rooted()));
        let above = (ended.iter()).flat_map(|(feed, end)| reducer.events_of(feed, *end));
        let drafts = replica.drafts.events();
        let mut withdrawn = Self {
            reducer,
            knowledge: reducer.knowledge(),
            originals: BTreeMap::new(),
        };
        for event in drafts.chain(above.map(|stored| stored.event)) {
            withdrawn.knowledge.note(event);
            if let Payload::Tree(op) = &event.payload {
                let key = (event.dot.feed.author, op.node().id());
                withdrawn.originals.entry(key).or_default().push(event);
            }
        }
        withdrawn
    }

    /// Adds an event to `known`, together with all events that its author had seen.
    pub(crate) fn learn(&self, known: &mut VersionVector<FeedId>, event: &Event) {
        self.learn_deps(known, event);
        known.advance(event.dot);
    }

    /// Adds an event's dependencies to `known`, together with all events that their authors had seen.
    pub(crate) fn learn_deps(&self, known: &mut VersionVector<FeedId>, event: &Event) {
        let deps = event.deps.iter();
        let deps = deps.filter(|dep| self.reducer.is_on_chain(dep));
        deps.for_each(|dep| self.knowledge.add(known, dep.dot));
    }

    /// Whether the author of `to` had seen `event`. If `event` is a copy of a withdrawn event, having seen the original
    /// counts too. An event with equal content is not a copy if its author had already seen `to`.
    pub(crate) fn is_known(
        &self,
        event: &Logged,
        known: &VersionVector<FeedId>,
        to: &EventDot,
    ) -> bool {
        if known.contains(&event.dot) {
            return true;
        }
        let mut stored = self.reducer.events_of(&event.dot.feed, event.dot.seq - 1);
        let Some(payload) = stored.next().map(|stored| &stored.event.payload) else {
            return false;
        };
        let Payload::Tree(op) = payload else {
            return false;
        };
        let originals = self.originals.get(&(event.dot.feed.author, op.node().id()));
        let is_original = |original: &&Event| {
            original.payload == *payload
                && original.stamp <= event.stamp
                && known.contains(&original.dot)
        };
        let repeats = originals.is_some_and(|all| all.iter().any(is_original));
        repeats && {
            let mut heard = VersionVector::new();
            self.knowledge.add(&mut heard, event.dot);
            !heard.contains(to)
        }
    }
}

/// Whether a signed batch begins a feed with copies of withdrawn events. In a store without a root key, copies have
/// the timestamps of the originals. With a root key, any new feed may have copies if an earlier feed of its author
/// has ended.
pub(crate) fn begins_with_copy(feeds: &Feeds, reducer: &Reducer, new: &NewRun) -> bool {
    let set = feeds.set();
    let (author, first) = (&new.run.feed().author, new.events.first());
    let Some((first, _)) = first.filter(|(first, _)| first.dot.seq == 1) else {
        return false;
    };
    let mut ended = set.feeds_of(author).filter(|feed| set.is_closed(feed));
    ended.any(|feed| {
        let mut events = reducer.history().idle_events_of(feed);
        feeds.is_rooted() || events.any(|own| own.event.stamp == first.stamp)
    })
}
