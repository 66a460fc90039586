//! Tells neighbours which node names this process can reach.
//!
//! An announcement contains all routes, so one round costs `O(neighbours * routes)`. A hub therefore pauses between
//! rounds.

use dhlrs_clock::Time;
use dhlrs_path::NodeName;
use dhlrs_wire::{Message, ROUTES_MAX, Route};

use crate::peers::Peers;
use crate::port::Output;

/// A round with at most this many routes in total needs no pause.
const ROUND_ROUTES_FREE: usize = 1_024;
/// The pause between announcement rounds grows by 1 ms for every this many additional routes.
const ROUTES_PER_PAUSE_MS: usize = 100;

#[derive(Debug, Default)]
pub(super) struct Rounds {
    /// Monotonic time in ms at which the pause ends.
    next_ms: u64,
    is_wanted: bool,
}

impl Peers {
    /// Announces an additional name of this process, or withdraws it.
    pub(crate) fn set_alias(&mut self, now: Time, alias: Option<NodeName>, out: &mut Vec<Output>) {
        self.alias = alias;
        self.rounds.next_ms = 0;
        self.announce(now, out);
    }

    /// Sends the changed routes to all neighbours, now or after the pause.
    pub(crate) fn announce(&mut self, now: Time, out: &mut Vec<Output>) {
        self.rounds.is_wanted = true;
        self.announce_if_due(now, out);
    }

    pub(crate) fn next_round_ms(&self) -> Option<u64> {
        self.rounds.is_wanted.then_some(self.rounds.next_ms)
    }

    pub(crate) fn announce_if_due(&mut self, now: Time, out: &mut Vec<Output>) {
        if self.next_round_ms().is_none_or(|at| at > now.monotonic_ms) {
            return;
        }
        let names = Vec::from_iter(self.connected.keys().cloned());
        let routes: usize = names
            .iter()
            .map(|name| self.announce_to(now, name, out))
            .sum();
        let pause_ms = routes.saturating_sub(ROUND_ROUTES_FREE) / ROUTES_PER_PAUSE_MS;
        self.rounds = Rounds {
            next_ms: now.monotonic_ms + pause_ms as u64,
            is_wanted: false,
        };
    }

    /// Announces our routes to a neighbour, unless they are unchanged. Returns the number of routes.
    pub(crate) fn announce_to(
        &mut self,
        now: Time,
        name: &NodeName,
        out: &mut Vec<Output>,
    ) -> usize {
        let Some(neighbour) = self.connected.get(name) else {
            return 0;
        };
        let reaches_nodes = neighbour.trust.principal.reaches_nodes();
        let this_node = self.is_announced.then_some(&self.node);
        let is_relayed = |via: &NodeName| self.relays_between(name, via);
        let mut routes = if reaches_nodes {
            self.routes.announcement(this_node, name, is_relayed)
        } else {
            Vec::from_iter(this_node.cloned().map(|node| Route { node, hops: 0 }))
        };
        routes.truncate(ROUTES_MAX - usize::from(self.alias.is_some()));
        // Without the cluster's name, a client that may only read the status waits, or uses another member.
        let alias = self
            .alias
            .clone()
            .filter(|_| !neighbour.trust.only_reads_status);
        routes.extend(alias.map(|node| Route { node, hops: 1 }));
        let count = routes.len();
        if let Some(neighbour) = self.connected.get_mut(name)
            && neighbour.announced.as_ref() != Some(&routes)
        {
            neighbour.announced = Some(routes.clone());
            let peer = neighbour.peer.clone();
            // If the queue is full, `flush` resends the announcement.
            let _ = self.send(now, &peer, Message::Announce(routes), out);
        }
        count
    }
}
