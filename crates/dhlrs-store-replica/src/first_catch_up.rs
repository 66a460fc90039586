//! The first catch-up of a replica after its start. Until the catch-up ends, the replica may lack much data that its
//! mirrors have seen. A replica that has never caught up with a peer cannot tell whether a bag node is missing.

use dhlrs_clock::Time;
use dhlrs_expr::CATCH_UP_MS_MAX;
use dhlrs_path::NodeName;
use dhlrs_store_core::durable::replica::LocalFact;
use dhlrs_store_core::kinds::neighbours::Neighbours;
use dhlrs_store_core::port::provenance::Currency;
use dhlrs_store_core::state::State;

use crate::parts::feeds::Feeds;
use crate::parts::local_facts::LocalFacts;
use crate::replica::Replica;

/// How long a non-empty replica waits for a peer after start-up, in ms. The wait is limited because there may be no
/// other replica.
const PEER_MS_MAX: u64 = 30_000;

#[derive(Debug, Default)]
pub(crate) struct FirstCatchUp {
    progress: Progress,
    /// Wall-clock time in ms at which a new or restored replica started, and 0 for any other replica. `None`: the replica
    /// has not started.
    new_since_ms: Option<u64>,
    /// Monotonic time in ms at which the store opened, and began to listen to its neighbours.
    pub(crate) listens_since_ms: u64,
}

#[derive(Clone, Copy, Debug, Default)]
enum Progress {
    /// No peer has delivered history.
    #[default]
    NotBegun,
    /// A part of the history has arrived. The replica has reached this revision at this monotonic time in ms.
    Begun { revision: u64, at_ms: u64 },
    /// The replica had all history of a peer at this revision.
    Done(u64),
}

impl FirstCatchUp {
    /// Notes the start of the replica, once the time is known. A store in memory opens before its first input.
    pub(crate) fn note_start(&mut self, replica: &Replica, state: &State, now: Time) {
        if self.new_since_ms.is_some() || now.wall_ms == 0 {
            return;
        }
        let feeds = replica.reducer.frontier();
        let is_new = state.begins.is_some()
            || replica.facts.has_caught_up == Some(false)
            || feeds.keys().all(|feed| feed.author == replica.key());
        self.new_since_ms = Some(if is_new { now.wall_ms } else { 0 });
    }

    /// Returns the wall-clock time in ms before which an event is old history, whose short matches trigger no call. Only
    /// the first catch-up of a new replica has old history, so the result is 0 afterwards.
    pub(crate) fn history_until_ms(&self, facts: &LocalFacts) -> u64 {
        let is_done =
            matches!(self.progress, Progress::Done(_)) && facts.has_caught_up != Some(false);
        self.new_since_ms.filter(|_| !is_done).unwrap_or(0)
    }

    /// Updates the catch-up state. Call it after each input to the feed exchange.
    pub(crate) fn note_progress(
        &mut self,
        replica: &Replica,
        state: &State,
        neighbours: &Neighbours,
        now: Time,
        is_joining: bool,
    ) {
        if matches!(self.progress, Progress::Done(_)) {
            return;
        }
        let (revision, mut links) = (state.head.revision, neighbours.keys());
        if replica.is_catching_up() || is_joining {
            if !matches!(self.progress, Progress::Begun { revision: known, .. } if known == revision)
            {
                let at_ms = now.monotonic_ms;
                self.progress = Progress::Begun { revision, at_ms };
            }
        // Syncing two empty replicas does not show that either has caught up.
        } else if revision > 0
            && let Feeds::Gossiping(anti_entropy) = &replica.feeds
            && links.any(|link| anti_entropy.has_caught_up_with(*link))
        {
            self.progress = Progress::Done(revision);
        }
    }

    pub(crate) fn currency(
        &self,
        replica: &Replica,
        state: &State,
        now: Time,
        is_joining: bool,
    ) -> Currency {
        let since = |at_ms| now.monotonic_ms.saturating_sub(at_ms);
        // If the log is new or was restored from a backup, assume that history is still missing even after the peer has
        // disconnected.
        let expects_more = state.begins.is_some() || replica.is_catching_up() || is_joining;
        // On a new disk, a non-empty tree may still be incomplete: a local writer can add bag nodes before any peer
        // connects.
        let has_new_disk = state.begins.is_some() && state.config.logged && !state.config.restored;
        let may_be_whole = state.head.revision > 0 && !has_new_disk;
        match self.progress {
            Progress::Done(revision) => Currency::FilledAt(revision),
            Progress::Begun { at_ms, .. } if expects_more && since(at_ms) < CATCH_UP_MS_MAX => {
                Currency::Refilling
            }
            Progress::NotBegun if may_be_whole && since(self.listens_since_ms) >= PEER_MS_MAX => {
                Currency::Current
            }
            Progress::NotBegun | Progress::Begun { .. } => Currency::Unproven,
        }
    }
}

/// Logs that the replica has caught up, once it has all events of a peer that it dials, or all those peers lack the store.
pub(crate) fn note_caught_up(
    replica: &mut Replica,
    state: &mut State,
    neighbours: &Neighbours,
    is_joining: bool,
) {
    let (Some(false), Feeds::Gossiping(anti_entropy)) =
        (replica.facts.has_caught_up, &replica.feeds)
    else {
        return;
    };
    let answered = &state.dialled.answered;
    // A replica that connects to this one may be as new as this one.
    let has_all = neighbours.iter().any(|(link, met)| {
        let is_dialled = answered.values().any(|node| *node == met.neighbour.node);
        anti_entropy.has_caught_up_with(*link) && is_dialled
    });
    let lacks_store = |node: &NodeName| {
        let mut peers = neighbours.values();
        peers.any(|met| met.lacks_store && met.neighbour.node == *node)
    };
    let is_alone = state.dialled.expected > 0 && answered.len() >= state.dialled.expected;
    if has_all && !is_joining || is_alone && answered.values().all(lacks_store) {
        replica.log_fact(state, LocalFact::CaughtUp(true));
    }
}
