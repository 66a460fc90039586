//! The first catch-up of a replica after its start. Until the catch-up ends, the replica may lack much data that its
//! mirrors have seen.

use dhlrs_clock::Time;
use dhlrs_expr::CATCH_UP_MS_MAX;
use dhlrs_store_core::port::provenance::Currency;
use dhlrs_store_core::state::State;

use crate::replicated::{ReplicaContext, Replicated};

/// How long a non-empty replica waits for a peer after start-up, in ms. The wait is limited because there may be no
/// other replica.
const PEER_MS_MAX: u64 = 30_000;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Filling {
    /// No peer has delivered history.
    NotBegun,
    /// A part of the history has arrived. The replica has reached this revision at this monotonic time in ms.
    Begun { revision: u64, at_ms: u64 },
    /// The replica had all history of a peer at this revision.
    Done(u64),
}

impl Replicated {
    /// Notes the start of the replica, once the time is known. A store in memory opens before its first input.
    pub(crate) fn note_start(&mut self, state: &State, now: Time) {
        if self.new_since_ms.is_some() || now.wall_ms == 0 {
            return;
        }
        let replica = &self.replica;
        let feeds = replica.reducer.frontier();
        let is_new = state.begins.is_some()
            || replica.facts.has_caught_up == Some(false)
            || feeds.keys().all(|feed| feed.author == replica.key());
        self.new_since_ms = Some(if is_new { now.wall_ms } else { 0 });
    }

    /// Returns the wall-clock time in ms before which an event is old history, whose short matches trigger no call. Only
    /// the first catch-up of a new replica has old history, so the result is 0 afterwards.
    pub(crate) fn history_until_ms(&self) -> u64 {
        let is_filled = matches!(self.filling, Filling::Done(_))
            && self.replica.facts.has_caught_up != Some(false);
        self.new_since_ms.filter(|_| !is_filled).unwrap_or(0)
    }

    /// Updates the catch-up state. Call it after each input to the feed exchange.
    pub(crate) fn note_filling(&mut self, cx: &ReplicaContext<'_>, now: Time) {
        if matches!(self.filling, Filling::Done(_)) {
            return;
        }
        let revision = cx.state.head.revision;
        if self.replica.is_catching_up() || self.joining.is_some() {
            if !matches!(self.filling, Filling::Begun { revision: known, .. } if known == revision)
            {
                self.filling = Filling::Begun {
                    revision,
                    at_ms: now.monotonic_ms,
                };
            }
        // Syncing two empty replicas does not show that either has caught up.
        } else if revision > 0
            && let Some(machine) = self.replica.machine_mut()
            && cx
                .neighbours
                .keys()
                .any(|link| machine.has_caught_up_with(*link))
        {
            self.filling = Filling::Done(revision);
        }
    }

    pub fn currency(&self, state: &State, now: Time) -> Currency {
        let since = |at_ms| now.monotonic_ms.saturating_sub(at_ms);
        // If the log is new or was restored from a backup, assume that history is still missing even after the peer has
        // disconnected.
        let expects_more =
            state.begins.is_some() || self.replica.is_catching_up() || self.joining.is_some();
        // On a new disk, a non-empty tree may still be incomplete: a local writer can add bag nodes before any peer
        // connects.
        let has_new_disk = state.begins.is_some() && state.config.logged && !state.config.restored;
        let may_be_whole = state.head.revision > 0 && !has_new_disk;
        match self.filling {
            Filling::Done(revision) => Currency::FilledAt(revision),
            Filling::Begun { at_ms, .. } if expects_more && since(at_ms) < CATCH_UP_MS_MAX => {
                Currency::Refilling
            }
            Filling::NotBegun if may_be_whole && since(self.listens_since_ms) >= PEER_MS_MAX => {
                Currency::Current
            }
            Filling::NotBegun | Filling::Begun { .. } => Currency::Unproven,
        }
    }
}
