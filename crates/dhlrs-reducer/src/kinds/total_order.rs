//! Reduces events of kinds that the tree does not know, one after the other in total order.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::{Bag, Label, Snapshot, Text};
use dhlrs_feed::{EventId, FeedId, Payload};

use crate::{Logged, Reducer, Verdict};

/// The least number of events between two saved states.
const CHECKPOINT_EVENTS: usize = 256;
/// The least distance between two saved states, as a divisor of the number of events so far: an eighth of them. So the cost
/// of copying states grows with the events, not with their square.
const CHECKPOINT_SHARE: usize = 8;
/// The most saved states. If there is one more, every second one is dropped.
const CHECKPOINTS_MAX: usize = 32;

/// Reduces events of some kinds to a state.
///
/// `apply` adds each event to a state once, in total order, and cannot fail: it ignores an event that it cannot read, as
/// every replica then does. It may use nothing but its arguments.
pub trait KindReducer {
    /// The result of the events so far.
    type State: Clone;

    /// Whether this reducer takes events of this kind.
    fn takes(&self, kind: &str) -> bool;

    /// The state before the first event.
    fn initial(&self) -> Self::State;

    /// Adds one event to a state.
    fn apply(&self, state: &mut Self::State, at: &Logged, kind: &str, payload: &[u8]);

    /// The tree that readers see of a state. If a reader needs only one child of the root, `only` is the label of that
    /// child, and the rest of the tree may be left out.
    fn view(&self, state: &Self::State, only: Option<&Label>) -> Bag;
}

/// Keeps the state of a [`KindReducer`] up to date with a [`Reducer`].
///
/// A late event takes the state back to one that was saved before it. Keeps all events and at most 33 states in memory.
#[derive(Clone, Debug)]
pub struct TotalOrder<R: KindReducer> {
    reducer: R,
    events: BTreeMap<Logged, Other>,
    /// For each feed, the number and the id of the last event that was read, and whether the feed was open then.
    read: BTreeMap<FeedId, (u64, EventId, bool)>,
    /// Saved states, each by the last event that it holds.
    checkpoints: BTreeMap<Logged, R::State>,
    state: R::State,
    /// The last event that the state holds; `None`: it holds none.
    applied: Option<Logged>,
    since_checkpoint: usize,
    /// Counts the changes of the state, to recognise a cached view that is outdated.
    steps: u64,
}

#[derive(Clone, Debug)]
struct Other {
    kind: Text,
    bytes: Arc<[u8]>,
}

impl<R: KindReducer> TotalOrder<R> {
    /// Starts without events.
    #[must_use]
    pub fn new(reducer: R) -> Self {
        let state = reducer.initial();
        Self {
            reducer,
            events: BTreeMap::new(),
            read: BTreeMap::new(),
            checkpoints: BTreeMap::new(),
            state,
            applied: None,
            since_checkpoint: 0,
            steps: 0,
        }
    }

    /// Adds the events that `reducer` has reduced since the last call, and returns the state. Each call takes the same
    /// reducer, or a clone of it that has reduced more.
    ///
    /// Costs O(feeds), plus the events since the last call; after a feed was closed or withdrawn, all events. Events that a
    /// Mark settles must be read before, because they are not stored any more afterwards.
    pub fn state(&mut self, reducer: &Reducer) -> &R::State {
        if self.is_taken_back(reducer) {
            // The reducer does not store events that a Mark has settled, so they are kept here.
            let is_settled = |at: &Logged| at.dot.seq <= reducer.base.seq(&at.dot.feed);
            self.events.retain(|at, _| is_settled(at));
            self.read.clear();
            self.begin_at(None);
        }
        let mut earliest: Option<Logged> = None;
        for (feed, end) in reducer.frontier() {
            let read = self.read.get(&feed).map_or(0, |(seq, ..)| *seq);
            for stored in reducer.events_of(&feed, read) {
                let event = stored.event;
                if event.dot.seq > end.seq {
                    break;
                }
                if let (Verdict::Counts, Payload::Other { kind, bytes }) =
                    (stored.verdict, &event.payload)
                    && self.reducer.takes(kind)
                {
                    let at = Logged::of(event);
                    let (kind, bytes) = (kind.clone(), Arc::from(bytes.as_slice()));
                    self.events.insert(at, Other { kind, bytes });
                    earliest = Some(earliest.map_or(at, |earliest| earliest.min(at)));
                }
            }
            let is_open = reducer.is_open(&feed);
            self.read.insert(feed, (end.seq, end.id, is_open));
        }
        if let Some(earliest) = earliest.filter(|at| Some(*at) < self.applied) {
            self.begin_at(Some(earliest));
        }
        self.apply_rest();
        &self.state
    }

    /// The tree that readers see now. `whole` caches the last complete tree, with the value of `steps` at that time.
    pub(crate) fn view(
        &mut self,
        reducer: &Reducer,
        only: Option<&Label>,
        whole: &mut Option<(u64, Snapshot)>,
    ) -> Snapshot {
        self.state(reducer);
        match whole {
            Some((step, tree)) if *step == self.steps => return tree.clone(),
            _ => *whole = None,
        }
        let tree = self.reducer.view(&self.state, only).snapshot();
        if only.is_none() {
            *whole = Some((self.steps, tree.clone()));
        }
        tree
    }

    /// Whether a feed was opened or closed since the last call, or no longer holds the last event that was read.
    fn is_taken_back(&self, reducer: &Reducer) -> bool {
        self.read.iter().any(|(feed, (seq, id, was_open))| {
            let is_there = || {
                let mut at = reducer.events_of(feed, seq.saturating_sub(1));
                at.next()
                    .is_some_and(|stored| stored.event.dot.seq == *seq && stored.id == *id)
            };
            let is_settled = *seq <= reducer.base.seq(feed);
            reducer.is_open(feed) != *was_open || !is_settled && !is_there()
        })
    }

    /// Takes the state back to the last one saved before this event; `None`: to the beginning.
    fn begin_at(&mut self, event: Option<Logged>) {
        match event {
            Some(event) => drop(self.checkpoints.split_off(&event)),
            None => self.checkpoints.clear(),
        }
        match self.checkpoints.last_key_value() {
            Some((at, state)) => {
                self.applied = Some(*at);
                self.state = state.clone();
            }
            None => {
                self.applied = None;
                self.state = self.reducer.initial();
            }
        }
        self.since_checkpoint = 0;
        self.steps += 1;
    }

    fn apply_rest(&mut self) {
        use std::ops::Bound::{Excluded, Unbounded};
        let begin = self.applied.map_or(Unbounded, Excluded);
        for (at, event) in self.events.range((begin, Unbounded)) {
            self.reducer
                .apply(&mut self.state, at, &event.kind, &event.bytes);
            self.applied = Some(*at);
            self.steps += 1;
            self.since_checkpoint += 1;
            let share = self.events.len() / CHECKPOINT_SHARE;
            if self.since_checkpoint >= share.max(CHECKPOINT_EVENTS) {
                self.since_checkpoint = 0;
                self.checkpoints.insert(*at, self.state.clone());
            }
            if self.checkpoints.len() > CHECKPOINTS_MAX {
                let mut keeps = false;
                self.checkpoints.retain(|_, _| {
                    keeps = !keeps;
                    keeps
                });
            }
        }
    }
}
