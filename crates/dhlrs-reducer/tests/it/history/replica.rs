//! One replica: its reducer, a twin that compacts nothing, and what it has stored.

use std::collections::BTreeMap;

use dhlrs_bag::{Bag, Change};
use dhlrs_clock::{Stamp, VersionVector};
use dhlrs_feed::{ControlRecord, Dep, Epoch, Event, EventDot, EventId, FeedEnd, FeedId, Payload};
use dhlrs_identity::PublicKey;
use dhlrs_reducer::{Reducer, ViewChanges};

use crate::naive::{self, Stored};

pub(crate) fn author(number: usize) -> PublicKey {
    PublicKey::from_bytes([number as u8 + 1; 32])
}

#[derive(Clone)]
pub(crate) struct Replica {
    pub(crate) author: PublicKey,
    pub(crate) is_rooted: bool,
    pub(crate) reducer: Reducer,
    pub(crate) twin: Reducer,
    /// One that was restored from an image of the first, and is told the same since.
    pub(crate) again: Option<Reducer>,
    /// A reducer that gets each batch in two parts, with its own bag. It is never asked for views, so it caches none.
    pub(crate) in_parts: (Reducer, Bag),
    /// The reducer's visible tree, updated incrementally.
    pub(crate) bag: Bag,
    /// The changes that the last batch made to `bag`.
    pub(crate) told: Vec<Change>,
    pub(crate) chains: BTreeMap<FeedId, Vec<(Event, EventId)>>,
    pub(crate) records: Vec<ControlRecord>,
    /// How far its clock is off.
    pub(crate) offset_ms: i64,
    /// The head of its own feed as it remembers it.
    pub(crate) own_end: (FeedId, u64, EventId),
    /// The causal past of this replica's last event.
    pub(crate) named: BTreeMap<FeedId, FeedEnd>,
    /// Without a root: how often it was started again. Each process writes a feed of its own.
    pub(crate) starts: u64,
    /// Its events name heads and what they act on, and not every feed that has advanced.
    pub(crate) names_less: bool,
}

impl Replica {
    pub(crate) fn new(author: PublicKey, is_rooted: bool, plant: fn(Reducer) -> Reducer) -> Self {
        let fresh = || match is_rooted {
            true => plant(Reducer::with_root()),
            false => plant(Reducer::without_root()),
        };
        let feed = FeedId::new(author, Epoch::default());
        Self {
            author,
            is_rooted,
            reducer: fresh(),
            twin: fresh().retaining_all(),
            again: None,
            in_parts: (fresh(), Bag::new()),
            bag: Bag::new(),
            told: Vec::new(),
            chains: BTreeMap::new(),
            records: Vec::new(),
            offset_ms: 0,
            own_end: (feed, 0, EventId::NONE),
            named: BTreeMap::new(),
            starts: 0,
            names_less: false,
        }
    }

    pub(crate) fn now(&self, now_ms: u64) -> u64 {
        now_ms.saturating_add_signed(self.offset_ms)
    }

    pub(crate) fn stored(&self, now_ms: u64) -> Stored {
        Stored {
            is_rooted: self.is_rooted,
            chains: self.chains.clone(),
            records: self.records.clone(),
            now_ms: self.now(now_ms),
            released: self.reducer.reduced_once().clone(),
        }
    }

    /// The feed that it may write in: open here, and known to the end.
    pub(crate) fn open_feed(&self) -> Option<FeedId> {
        let feed = match self.is_rooted {
            false => FeedId::new(self.author, Epoch::from_parts(0, self.starts)),
            true => {
                let numbered = (1..).zip(&self.records);
                let opens = numbered.filter(|(_, record)| {
                    matches!(record, ControlRecord::Open { author, .. } if *author == self.author)
                });
                FeedId::new(
                    self.author,
                    Epoch::numbered(opens.map(|(number, _)| number).last()?),
                )
            }
        };
        let end = self.end(&feed);
        let is_known = match self.own_end {
            (own, seq, id) if own == feed => (seq, id) == end,
            _ => end.0 == 0,
        };
        let is_reduced = self.reducer.frontier().get(&feed).map_or(0, |end| end.seq) == end.0;
        (self.reducer.is_open(&feed) && is_known && is_reduced).then_some(feed)
    }

    pub(crate) fn end(&self, feed: &FeedId) -> (u64, EventId) {
        match self.chains.get(feed).and_then(|chain| chain.last()) {
            Some((event, id)) => (event.dot.seq, *id),
            None => (0, EventId::NONE),
        }
    }

    /// The frontier of the newest Mark that was reduced here.
    pub(crate) fn mark_frontier(&self) -> VersionVector<FeedId> {
        let mut frontier = VersionVector::new();
        for record in self
            .records
            .iter()
            .take(self.reducer.control_number() as usize)
        {
            if let ControlRecord::Mark { ends, .. } = record {
                ends.iter()
                    .for_each(|(feed, end)| frontier.advance(EventDot::new(*feed, end.seq)));
            }
        }
        frontier
    }

    /// Writes one transaction; `stamp` replaces the clock's first stamp.
    pub(crate) fn write(&mut self, payloads: Vec<Payload>, stamp: Option<Stamp>, now_ms: u64) {
        let Some(feed) = self.open_feed() else { return };
        let frontier = self.reducer.frontier();
        if self.own_end.0 != feed {
            let mark = self.mark_frontier();
            let below = frontier
                .iter()
                .filter(|(feed, end)| end.seq <= mark.get(feed));
            self.named = below.map(|(feed, end)| (*feed, *end)).collect();
        }
        let mut to_name = match self.names_less {
            true => self.reducer.heads().collect(),
            false => frontier.clone(),
        };
        if self.names_less {
            to_name.extend(self.acted_on_by(&payloads));
        }
        let advanced = to_name
            .iter()
            .filter(|(other, end)| **other != feed && self.named.get(*other) != Some(*end));
        let mut deps: Vec<Dep> = advanced
            .map(|(other, end)| Dep {
                dot: EventDot::new(*other, end.seq),
                id: end.id,
            })
            .collect();
        let (mut seq, mut id) = self.end(&feed);
        let wall = self.now(now_ms);
        let greatest = self.reducer.greatest_stamp();
        let mut next = stamp.unwrap_or_else(|| match greatest.wall_ms() >= wall {
            true => Stamp::new(greatest.wall_ms(), greatest.counter() + 1).unwrap(),
            false => Stamp::new(wall, 0).unwrap(),
        });
        let mut events = Vec::new();
        let following = payloads.len();
        for (n, payload) in payloads.into_iter().enumerate() {
            seq += 1;
            let event = Event {
                dot: EventDot::new(feed, seq),
                stamp: next,
                control: self.reducer.control_number(),
                deps: std::mem::take(&mut deps),
                following: (following - 1 - n) as u16,
                payload,
            };
            next = Stamp::new(next.wall_ms(), next.counter() + 1).unwrap();
            id = id.followed_by(&event.encode().unwrap());
            events.push((event, id));
        }
        match self.names_less {
            true => self.named.extend(to_name),
            false => self.named = frontier,
        }
        self.named.remove(&feed);
        self.own_end = (feed, seq, id);
        self.chains.entry(feed).or_default().extend(events.clone());
        self.receive(&events, &[], now_ms);
    }

    /// The feeds of what these do something to, where no event of the own feed has named them that far.
    fn acted_on_by(&self, payloads: &[Payload]) -> Vec<(FeedId, FeedEnd)> {
        let mut found = BTreeMap::new();
        for payload in payloads {
            if let Payload::Tree(op) = payload {
                self.reducer.acts_on(op, &mut found);
            }
        }
        let named = |feed| self.named.get(feed).map_or(0, |end| end.seq);
        let unnamed = found.iter().filter(|(feed, seq)| **seq > named(feed));
        let ends = unnamed.map(|(feed, _)| (*feed, self.reducer.end_of(feed).unwrap()));
        ends.collect()
    }

    pub(crate) fn receive(
        &mut self,
        events: &[(Event, EventId)],
        records: &[ControlRecord],
        now_ms: u64,
    ) {
        let first = self.records.len() as u64 + 1;
        let numbered: Vec<_> = (first..).zip(records.iter().cloned()).collect();
        self.records.extend(records.iter().cloned());
        let now_ms = self.now(now_ms);
        let changes = self
            .reducer
            .reduce(events.to_vec(), numbered.clone(), now_ms);
        let mut bag = self.bag.clone();
        self.told = show(&self.reducer, &changes, &mut self.bag);
        if let Some(again) = &mut self.again {
            // The bag nodes that may have changed depend on the Moves that a reducer undoes, so only the results are equal.
            let own = again.reduce(events.to_vec(), numbered.clone(), now_ms);
            let revision = bag.revision() + 1;
            let told = again.show(&own, &mut bag, revision);
            assert_eq!(
                (&own.nodes, &told),
                (&changes.nodes, &self.told),
                "changes of one that was restored"
            );
        }
        let in_parts = &mut self.in_parts.0;
        let (taken, rest) = events.split_at(events.len() / 3);
        if !taken.is_empty() {
            in_parts.take_in(taken.to_vec(), now_ms);
        }
        let changes = in_parts.reduce(rest.to_vec(), numbered.clone(), now_ms);
        let told = show_and_compare(&mut self.in_parts, &changes, &self.bag);
        // Events that come in two parts may be reduced in another order.
        if taken.is_empty() {
            assert_eq!(told, self.told, "in parts, after {changes:#?}");
        }
        self.twin.reduce(events.to_vec(), numbered, now_ms);
    }

    /// Begins at the newest Mark of another replica, if it has not come there and has no other branch of anything.
    pub(crate) fn begin_at_mark_of(&mut self, from: &Self, now_ms: u64) {
        let mark = from.reducer.mark();
        let is_other = |(feed, chain): (&FeedId, &Vec<_>)| {
            let theirs = from.chains.get(feed).map_or(&[][..], Vec::as_slice);
            common_prefix(theirs, chain) < theirs.len().min(chain.len())
        };
        if mark <= self.reducer.control_number() || self.chains.iter().any(is_other) {
            return;
        }
        let checkpoint = from.reducer.checkpoint().unwrap();
        let now = self.now(now_ms);
        let changes = self.reducer.begin_at(&checkpoint, now).unwrap();
        self.told = show(&self.reducer, &changes, &mut self.bag);
        let changes = self.in_parts.0.begin_at(&checkpoint, now).unwrap();
        show_and_compare(&mut self.in_parts, &changes, &self.bag);
        self.again = None;
        // The twin and the fold know no checkpoints.
        let known = self.records.len();
        let marked = from.records.get(..mark as usize).unwrap();
        self.records.extend(marked.iter().skip(known).cloned());
        let mut missing = Vec::new();
        for (feed, chain) in &from.chains {
            let own = self.chains.entry(*feed).or_default();
            let upto = from.mark_frontier().get(feed) as usize;
            let rest = chain.get(own.len()..upto).unwrap_or_default();
            missing.extend(rest.iter().cloned());
            own.extend(rest.iter().cloned());
        }
        let records = (1..).zip(self.records.iter().cloned());
        self.twin.reduce(missing, records, now);
    }

    /// The ends that stored records name, by which forks are decided.
    fn decided(&self) -> Vec<(FeedId, FeedEnd)> {
        let mut decided = Vec::new();
        for record in &self.records {
            match record {
                ControlRecord::Mark { ends, .. } => decided.extend(ends),
                ControlRecord::Close {
                    feed,
                    end: Some(end),
                    ..
                } => decided.push((*feed, *end)),
                _ => {}
            }
        }
        decided
    }

    /// Takes what the other has, `events_max` of each feed at most, whole transactions only.
    pub(crate) fn fetch(
        &mut self,
        other: &Self,
        events_max: usize,
        records_max: usize,
        now_ms: u64,
    ) {
        let known = self.records.len();
        let upto = other.records.len().min(known + records_max).max(known);
        let records = other.records.get(known..upto).unwrap_or_default().to_vec();
        self.receive(&[], &records, now_ms);
        let decided = self.decided();
        let mut events = Vec::new();
        for (feed, theirs) in &other.chains {
            let ours = self.chains.entry(*feed).or_default();
            let shared = common_prefix(ours, theirs);
            if shared < ours.len() {
                let is_theirs = decided.iter().any(|(decided, end)| {
                    let at = end.seq as usize - 1;
                    decided == feed
                        && theirs.get(at).is_some_and(|(_, id)| *id == end.id)
                        && ours.get(at).is_none_or(|(_, id)| *id != end.id)
                });
                if shared == theirs.len() || !is_theirs {
                    continue;
                }
                ours.truncate(shared);
                let now_ms = now_ms.saturating_add_signed(self.offset_ms);
                let changes = self.reducer.retract(feed, shared as u64, now_ms);
                self.told = show(&self.reducer, &changes, &mut self.bag);
                if let Some(again) = &mut self.again {
                    again.retract(feed, shared as u64, now_ms);
                }
                self.twin.retract(feed, shared as u64, now_ms);
                let changes = self.in_parts.0.retract(feed, shared as u64, now_ms);
                show_and_compare(&mut self.in_parts, &changes, &self.bag);
            }
            let mut upto = theirs.len().min(shared + events_max);
            while upto > shared && theirs[upto - 1].0.following > 0 {
                upto -= 1;
            }
            ours.extend_from_slice(&theirs[shared..upto]);
            events.extend_from_slice(&theirs[shared..upto]);
        }
        self.receive(&events, &[], now_ms);
    }
}

pub(crate) fn common_prefix(a: &[(Event, EventId)], b: &[(Event, EventId)]) -> usize {
    a.iter().zip(b).take_while(|(a, b)| a.1 == b.1).count()
}

/// Brings the bag up to date, and holds it against what the reducer shows.
pub(crate) fn show(reducer: &Reducer, changes: &ViewChanges, bag: &mut Bag) -> Vec<Change> {
    let before = bag.clone();
    let told = reducer.show(changes, bag, before.revision() + 1);
    let shows = naive::shown_by(reducer).as_held();
    let told_of = || -> Vec<String> {
        let told = told.iter();
        told.map(|change| format!("{} {}", change.kind, change.path))
            .collect()
    };
    assert_eq!(
        naive::held_by(bag),
        shows,
        "changes {changes:#?} of {:#?}, told {:#?}",
        naive::held_by(&before),
        told_of(),
    );
    assert!(
        !changes.is_empty() || told.is_empty(),
        "no change, but {:?}",
        told_of()
    );
    told
}

/// Brings the bag of a reducer up to date, and compares it with the expected bag.
fn show_and_compare(
    (reducer, bag): &mut (Reducer, Bag),
    changes: &ViewChanges,
    expected: &Bag,
) -> Vec<Change> {
    let told = reducer.show(changes, bag, bag.revision() + 1);
    let expected = naive::held_by(expected);
    assert_eq!(
        naive::held_by(bag),
        expected,
        "in parts, after {changes:#?}"
    );
    told
}
