//! The parts that serve the tree to readers: reads, watches, resolvers, derived values and forwards.

use dhlrs_clock::Time;
use dhlrs_path::Path;
use dhlrs_resolver::Resolvers;
use dhlrs_store_core::durable::commit_group::Batch;
use dhlrs_store_core::kinds::neighbours::Neighbours;
use dhlrs_store_core::port::Outputs;
use dhlrs_store_core::request::RequestId;
use dhlrs_store_core::serving::derivations::Derivations;
use dhlrs_store_core::serving::derived_values::Deriving;
use dhlrs_store_core::serving::locks::LockWaiters;
use dhlrs_store_core::serving::questions::Questions;
use dhlrs_store_core::serving::readers::Readers;
use dhlrs_store_core::serving::reads::Reads;
use dhlrs_store_core::serving::replays::Replays;
use dhlrs_store_core::serving::resolve::{Resolving, Waiting};
use dhlrs_store_core::serving::watches::Watches;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::head::Head;
use dhlrs_store_core::write::commit::Committer;
use dhlrs_store_outlets::{Duty, Forwarding, Forwards, Omissions};
use dhlrs_store_search::Searches;
use dhlrs_trigger::Triggers;

/// The readers and subscribers of a store. None of this state is logged.
#[derive(Debug)]
pub(crate) struct Serving {
    pub(crate) reads: Reads,
    pub(crate) watches: Watches,
    pub(crate) triggers: Triggers,
    pub(crate) resolvers: Resolvers,
    pub(crate) waiting: Waiting,
    pub(crate) forwards: Forwards,
    pub(crate) derivations: Derivations,
    pub(crate) readers: Readers,
    pub(crate) questions: Questions,
    pub(crate) searches: Searches,
    pub(crate) locks: LockWaiters,
    pub(crate) replays: Replays,
    pub(crate) omissions: Omissions,
    pub(crate) neighbours: Neighbours,
}

impl Serving {
    pub(crate) fn new(state: &State, resolvers: Resolvers, derivations: Derivations) -> Self {
        let (config, space) = (&state.config, state.names.space());
        Self {
            reads: Reads::new(&config.limits),
            watches: Watches::new(&config.limits, space),
            triggers: Triggers::new(space),
            resolvers,
            waiting: Waiting::default(),
            forwards: Forwards::new(config, config.node.clone(), Duty::Alone),
            derivations,
            readers: Readers::default(),
            questions: Questions::default(),
            searches: Searches::default(),
            locks: LockWaiters::default(),
            replays: Replays::default(),
            omissions: Omissions::default(),
            neighbours: Neighbours::new(),
        }
    }

    pub(crate) fn resolving<'a>(&'a mut self, state: &'a mut State) -> Resolving<'a> {
        Resolving {
            state,
            resolvers: &mut self.resolvers,
            waiting: &mut self.waiting,
            reads: &mut self.reads,
            derivations: &mut self.derivations,
            triggers: &self.triggers,
        }
    }

    pub(crate) fn forwarding<'a>(&'a mut self, state: &'a mut State) -> Forwarding<'a> {
        Forwarding {
            state,
            forwards: &mut self.forwards,
        }
    }

    pub(crate) fn deriving<'a>(&'a mut self, state: &'a mut State) -> Deriving<'a> {
        Deriving {
            state,
            derivations: &mut self.derivations,
            triggers: &self.triggers,
        }
    }

    pub(crate) fn committer(&mut self) -> Committer<'_> {
        Committer {
            wants_trees: self.wants_trees(),
            derivations: Some(&mut self.derivations),
            triggers: &self.triggers,
        }
    }

    /// Warns if an outlet, or the mirror of this path, leaves out a derived value.
    pub(crate) fn warn_of_derived(&mut self, mirrored: Option<&Path<'_>>, out: &mut Outputs) {
        self.omissions
            .warn_of_derived(&self.forwards, &self.derivations, mirrored, out);
    }

    /// Whether a forward, or the rules of another store, need the trees before and after each revision.
    pub(crate) fn wants_trees(&self) -> bool {
        self.readers.may_be_read || !self.forwards.is_empty()
    }

    /// Handles a revision that was published before this process started. The revision is added to the replay window
    /// and the backlogs, and no subscriber is notified.
    pub(crate) fn refill(&mut self, head: &Head, batch: Batch) {
        self.forwards
            .refill(head, &batch.changes, batch.trees.as_ref());
        self.readers.keep(&batch);
        let Batch {
            changes,
            inside,
            lost,
            ..
        } = batch;
        let before = self.reads.replaced;
        self.reads
            .replaced
            .note(&changes, lost.bytes, head.bag.len());
        let replaced = (before, self.reads.replaced);
        self.watches
            .refill(changes, lost.departed, inside, replaced);
    }

    /// Cancels a watch, a waiting read or a waiting poll.
    pub(crate) fn cancel(
        &mut self,
        state: &mut State,
        now: Time,
        id: RequestId,
        out: &mut Outputs,
    ) {
        self.watches.end(id);
        self.searches.cancel(id);
        self.locks.cancel(id);
        self.replays.cancel(id);
        self.questions.waiting.remove(&id);
        self.resolving(state).stop_waiting(now, id, out);
    }

    pub(crate) fn tick(&mut self, state: &mut State, now: Time, out: &mut Outputs) {
        self.reads.expire(now);
        self.searches.live.tick(now.monotonic_ms, out);
        self.resolving(state).resolver_tick(now, out);
        self.resolving(state).waiting_tick(now, out);
    }

    /// Returns the monotonic time in ms at which [`tick`](Self::tick) or a forward has something to do. `None`: there
    /// is nothing to wait for.
    pub(crate) fn next_wake_ms(&self, state: &State) -> Option<u64> {
        [
            self.resolvers.next_wake(),
            self.waiting.next_deadline_ms(),
            self.reads.next_deadline_ms(),
            self.questions.next_deadline_ms(),
            self.locks
                .next_wake_ms()
                .filter(|_| state.is_open() && !state.commit_groups.is_full()),
            self.searches.live.next_wake_ms(),
            // While the log is read again, no cursor can be logged, even if it is due.
            self.forwards.next_wake_ms().filter(|_| state.is_open()),
        ]
        .into_iter()
        .flatten()
        .min()
    }
}
