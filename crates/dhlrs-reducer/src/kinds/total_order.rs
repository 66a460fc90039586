//! Applies events of custom kinds sequentially, in total order.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::{Bag, Label, Snapshot, Text};
use dhlrs_feed::{EventId, FeedId, HomePath, Payload};

use crate::log::block::StoredEvent;
use crate::log::branch_filter::BranchFilter;
use crate::{Logged, Reducer};

/// The minimum number of events between two saved states.
const CHECKPOINT_EVENTS: usize = 256;
/// Two saved states are at least `event count / CHECKPOINT_SHARE` events apart. This keeps the total cost of copying
/// states linear in the number of events, rather than quadratic.
const CHECKPOINT_SHARE: usize = 8;
/// The maximum number of saved states. When the limit is exceeded, every second state is dropped.
const CHECKPOINTS_MAX: usize = 32;

/// Computes an application-defined state from events of selected kinds.
///
/// `apply` is called once per event, in total order, and cannot fail. It must ignore an event that it cannot parse. It
/// must depend only on its arguments, so that all replicas agree.
pub trait KindReducer {
    /// The result of the events so far.
    type State: Clone;

    /// Whether this reducer handles events of this kind.
    fn takes(&self, kind: &str) -> bool;

    /// The state before the first event.
    fn initial(&self) -> Self::State;

    /// Adds one event to a state.
    fn apply(&self, state: &mut Self::State, at: &Logged, kind: &str, payload: &[u8]);

    /// Converts a state into the tree that readers see. If a reader needs only one child of the root, `only` is the
    /// label of that child, and the rest of the tree may be left out.
    fn view(&self, state: &Self::State, only: Option<&Label>) -> Bag;
}

/// Keeps the state of a [`KindReducer`] up to date with a [`Reducer`].
///
/// When an event arrives out of order, rolls back to a saved state that precedes the event. Keeps all events and at
/// most 33 states in memory.
#[derive(Clone, Debug)]
pub struct TotalOrder<R: KindReducer> {
    reducer: R,
    events: BTreeMap<Logged, Other>,
    /// The read position in each feed. The tuple contains the sequence number and id of the last event read, and
    /// whether the feed was open at that time.
    read: BTreeMap<FeedId, (u64, EventId, bool)>,
    /// Saved states, keyed by the last event applied to each.
    checkpoints: BTreeMap<Logged, R::State>,
    state: R::State,
    /// The last event applied to the state. `None`: no event has been applied.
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

    /// Adds the events that `reducer` has applied since the last call, and returns the state. Each call must pass the
    /// same reducer, or a clone of it that has applied more events.
    ///
    /// Costs O(feeds), plus the events since the last call. After a feed was closed or withdrawn, all events are
    /// processed again. Call this before each compaction, because compacted events can no longer be read.
    pub fn state(&mut self, reducer: &Reducer) -> &R::State {
        if self.is_taken_back(reducer) {
            // The reducer drops compacted events, so this struct keeps its own copies.
            let is_settled = |at: &Logged| at.dot.seq <= reducer.compactor.base.seq(&at.dot.feed);
            self.events.retain(|at, _| is_settled(at));
            self.read.clear();
            self.begin_at(None);
        }
        let mut earliest: Option<Logged> = None;
        let all = BranchFilter::of(&HomePath::root());
        for (feed, end) in reducer.frontier() {
            let read = self.read.get(&feed).map_or(0, |(seq, ..)| *seq);
            // Reading copies of the events unpacks only one block at a time. Unpacking all blocks would use as much
            // memory as the tree.
            let branch = reducer.log.tail.get(&feed).filter(|_| read < end.seq);
            let events = branch.into_iter().flat_map(|branch| {
                branch.copies_backwards(None::<fn(&[StoredEvent]) -> bool>, &all)
            });
            for (event, _) in events.take_while(|(event, _)| event.dot.seq > read) {
                if let Payload::Other { kind, bytes } = &event.payload
                    && reducer.is_void(&event.dot) == Some(false)
                    && self.reducer.takes(kind)
                {
                    let at = Logged::of(&event);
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
            let is_settled = *seq <= reducer.compactor.base.seq(feed);
            reducer.is_open(feed) != *was_open || !is_settled && !is_there()
        })
    }

    /// Rolls back to the last state saved before `event`, or to the initial state if `event` is `None`.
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
