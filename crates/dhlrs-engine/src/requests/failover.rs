//! Fails over the requests that are addressed to any member of a cluster, when the neighbour that serves them stops
//! responding.
//!
//! Liveness is checked with pings, because a request may legitimately wait for hours. The route switches only to a
//! neighbour that has answered in the meantime, so an outage of the local network causes no failover. Pending requests
//! fail as if the connection were lost, and their origins retry them. A write keeps its counter, and is applied once.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_link::Peer;
use dhlrs_path::NodeName;
use dhlrs_wire::{Refusal, RefusalKind};

use crate::peers::routes::NextHop;
use crate::requests::Router;
use crate::requests::pending::Binding;

/// The time in ms between two rounds of pings.
const PROBE_INTERVAL_MS: u64 = 500;
/// Number of unanswered pings after which a neighbour is considered unresponsive. Counting pings instead of time means
/// that a pause of this process is not blamed on a neighbour.
const UNANSWERED_PINGS_MAX: u32 = 3;
/// If a neighbour stops responding within this many ms of a failover, the ping limit doubles. The request itself may be
/// overloading each member or link, and would otherwise fail over for ever.
const REPEATED_SILENCE_MS_MAX: u64 = 2_000;

#[derive(Debug, Default)]
pub(crate) struct Probes {
    /// The probes, keyed by cluster name and by the neighbour that has received requests for that cluster.
    by_route: BTreeMap<(NodeName, Arc<Peer>), Probe>,
    /// Monotonic time in ms of the next round.
    next_round_ms: u64,
    /// Monotonic time in ms of the last failover from a silent neighbour, and the ping limit at that time. `None`:
    /// there was no failover.
    last_failover: Option<(u64, u32)>,
}

#[derive(Debug)]
struct Probe {
    /// Monotonic time in ms after which a response from the neighbour counts as a sign of life.
    since_ms: u64,
    unanswered_pings: u32,
}

impl Probes {
    /// Records that a request for a cluster goes to a neighbour.
    pub(super) fn begin(&mut self, now: Time, target: &NodeName, peer: &Arc<Peer>) {
        if self.by_route.is_empty() {
            self.next_round_ms = now.monotonic_ms + PROBE_INTERVAL_MS;
        }
        let route = (target.clone(), peer.clone());
        self.by_route.entry(route).or_insert(Probe::new(now));
    }

    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        (!self.by_route.is_empty()).then_some(self.next_round_ms)
    }

    fn pings_max(&self, probe: &Probe) -> u32 {
        self.last_failover
            .filter(|(at_ms, _)| {
                (*at_ms..=at_ms + REPEATED_SILENCE_MS_MAX).contains(&probe.since_ms)
            })
            .map_or(UNANSWERED_PINGS_MAX, |(_, pings)| pings.saturating_mul(2))
    }
}

impl Probe {
    const fn new(now: Time) -> Self {
        Self {
            since_ms: now.monotonic_ms,
            unanswered_pings: 0,
        }
    }
}

impl Router<'_> {
    /// Sends a round of pings if one is due. Returns whether a route has changed.
    pub(crate) fn probe_members(&mut self) -> bool {
        let probes = &mut self.requests.probes;
        if probes
            .next_wake_ms()
            .is_none_or(|at_ms| at_ms > self.now.monotonic_ms)
        {
            return false;
        }
        probes.next_round_ms = self.now.monotonic_ms + PROBE_INTERVAL_MS;
        let mut has_moved = false;
        for ((target, peer), mut probe) in std::mem::take(&mut probes.by_route) {
            if self.peers.links().link(&peer).is_none() {
                continue;
            }
            if let Some(route) = self.better_route(&target, &peer, &mut probe) {
                self.fail_over(&target, &peer, route);
                has_moved = true;
            } else if probe.unanswered_pings > 0 || !self.open_requests(&target, &peer).is_empty() {
                self.requests.probes.by_route.insert((target, peer), probe);
            }
        }
        has_moved
    }

    /// Sends the pings of one round. Returns the route that replaces `peer`, if `peer` is silent or no longer reaches
    /// `target`.
    fn better_route(
        &mut self,
        target: &NodeName,
        peer: &Peer,
        probe: &mut Probe,
    ) -> Option<NextHop> {
        let mut others = self.peers.routes().all_to(target);
        if others.iter().all(|route| route.via != peer.name) {
            *probe = Probe::new(self.now);
            return self.peers.routes().next_hop(target).cloned();
        }
        // A radio route is not pinged, so requests would never fail over from it again.
        others.retain(|route| {
            let other = self.peers.neighbour_for(&route.via, target);
            route.via != peer.name && other.is_some_and(|other| !self.peers.is_slow(&other.peer))
        });
        if others.is_empty() || self.was_heard(&peer.name, probe.since_ms) {
            *probe = Probe::new(self.now);
            return None;
        }
        let pings_max = self.requests.probes.pings_max(probe);
        if probe.unanswered_pings >= pings_max
            && let Some(route) = others
                .iter()
                .find(|route| self.was_heard(&route.via, probe.since_ms))
        {
            self.requests.probes.last_failover = Some((self.now.monotonic_ms, pings_max));
            return Some(route.clone());
        }
        self.ping(&peer.name);
        match probe.unanswered_pings {
            0 => probe.since_ms = self.now.monotonic_ms,
            _ => others.iter().for_each(|route| self.ping(&route.via)),
        }
        probe.unanswered_pings += 1;
        None
    }

    fn fail_over(&mut self, target: &NodeName, peer: &Arc<Peer>, route: NextHop) {
        let message = format!("{} does not answer for {target}", peer.name);
        if self.peers.next_hop(target) == Some(peer) {
            self.warn(format!(
                "{message}: requests are now routed through {}",
                route.via
            ));
            self.peers.routes_mut().switch(target, route);
        }
        for id in self.open_requests(target, peer) {
            self.abort(id, Refusal::new(RefusalKind::Unavailable, &message));
        }
    }

    fn open_requests(&self, target: &NodeName, peer: &Arc<Peer>) -> Vec<u64> {
        let table = &self.requests.pending;
        let binding = Binding::AnyMember(target.clone());
        let mut ids = table.sent_to(peer);
        ids.retain(|id| {
            table
                .get(*id)
                .is_some_and(|pending| pending.binding == binding)
        });
        ids
    }

    fn was_heard(&self, name: &NodeName, since_ms: u64) -> bool {
        let neighbour = self.peers.neighbour(name);
        neighbour.and_then(|neighbour| self.peers.links().heard_ms(&neighbour.peer))
            >= Some(since_ms)
    }

    fn ping(&mut self, name: &NodeName) {
        let peer = self
            .peers
            .neighbour(name)
            .map(|neighbour| neighbour.peer.clone());
        if let Some(peer) = peer.filter(|peer| !self.peers.is_slow(peer)) {
            self.peers.with_links(self.out, |links, outputs| {
                links.ping(self.now, &peer, outputs)
            });
        }
    }
}
