//! The nodes of the mesh that were heard, and the choice of the next node to dial. This module does no IO.
//!
//! A node is dialled only while no route reaches it. So nodes in range always end up connected, with hardly more links than a
//! tree has. A fixed number of links would allow islands, and would send each change around every cycle.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use dhlrs_transport::TransportUrl;
use tokio::time::Instant;

use crate::error::NodeErrorKind;
use crate::net::mesh::card::{Card, Tag, tag};
use crate::net::pauses::Pauses;

/// Maximum number of remembered nodes. The least recently heard node is forgotten first.
const CANDIDATES_MAX: usize = 256;
/// Maximum number of links that one node opens.
const DIALLED_MAX: usize = 4;
/// The number of extra attempts for a restarted neighbour. Its stale route would otherwise delay
/// them for minutes.
const RESTART_RETRIES: u8 = 2;
/// The time that one node gets to open a link and exchange routes, before the next node tries.
const TURN: Duration = Duration::from_secs(45);
/// Maximum number of other nodes whose turns a node waits for. They may all be out of range.
const TURNS_MAX: usize = 4;
/// The time after which an attempt no longer blocks the next attempt. The attempt may have reached a node with a
/// different name.
const ATTEMPT_MAX: Duration = Duration::from_secs(2 * 3_600);

#[derive(Debug)]
pub(super) struct Candidates {
    this_node: Tag,
    seed: u64,
    by_url: BTreeMap<TransportUrl, Candidate>,
    /// The time before which no node is dialled, because the newest link may still bring routes.
    settled: Instant,
    /// The time of the last attempt.
    dialled: Instant,
    /// Counts the announces and the route checks.
    contacts: u64,
}

#[derive(Debug)]
struct Candidate {
    card: Card,
    /// The value of [`Candidates::contacts`] when the node was last heard or reached.
    heard: u64,
    phase: Phase,
    pauses: Pauses,
    restart_retries: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The node is reachable, or was just heard.
    Idle,
    /// The node will be dialled at this time, unless it is reachable by then.
    Due(Instant),
    /// The node is a neighbour that has restarted, so the route to it is dead.
    Restarted,
    Dialling,
    Linked,
}

impl Candidates {
    pub(super) const fn new(now: Instant, this_node: Tag, seed: u64) -> Self {
        Self {
            this_node,
            seed,
            by_url: BTreeMap::new(),
            settled: now,
            dialled: now,
            contacts: 0,
        }
    }

    /// Handles an announce.
    pub(super) fn heard(&mut self, url: TransportUrl, card: Card, has_lost_link: bool) {
        self.seed = self.seed.wrapping_add(1);
        self.contacts += 1;
        let pauses = Pauses::new(true, self.seed);
        let candidate = self.by_url.entry(url).or_insert(Candidate {
            card,
            heard: 0,
            phase: Phase::Idle,
            pauses,
            restart_retries: 0,
        });
        candidate.card = card;
        candidate.heard = self.contacts;
        candidate.pauses.reset();
        // The transport ends a dialled link whose peer has restarted.
        if !candidate.is_dialled() {
            (candidate.phase, candidate.restart_retries) = match has_lost_link {
                true => (Phase::Restarted, RESTART_RETRIES),
                false => (Phase::Idle, 0),
            };
        }
        let undialled = self
            .by_url
            .iter()
            .filter(|(_, candidate)| !candidate.is_dialled());
        if self.by_url.len() > CANDIDATES_MAX
            && let Some((oldest, _)) = undialled.min_by_key(|(_, candidate)| candidate.heard)
        {
            self.by_url.remove(&oldest.clone());
        }
    }

    /// Forgets a node that has moved to another mesh.
    pub(super) fn forget(&mut self, url: &TransportUrl) {
        self.by_url.remove(url);
    }

    pub(super) fn trust_route(&mut self, url: &TransportUrl) {
        if let Some(candidate) = self.by_url.get_mut(url) {
            candidate.restart_retries = 0;
        }
    }

    /// Handles the end of an attempt or of its link.
    pub(super) fn ended(&mut self, now: Instant, url: &TransportUrl, failure: NodeErrorKind) {
        let factor = self.pause_factor(url);
        let Some(candidate) = self.by_url.get_mut(url) else {
            return;
        };
        candidate.phase = if candidate.restart_retries > 0 && failure.is_transient() {
            candidate.restart_retries -= 1;
            Phase::Restarted
        } else {
            Phase::Due(now + candidate.pauses.after(failure) * factor)
        };
    }

    /// All absent nodes share one node's airtime budget, so the cost of searching does not grow with their number. The
    /// most recent node always gets half of the budget.
    fn pause_factor(&self, url: &TransportUrl) -> u32 {
        let heard = self.by_url.get(url).map_or(0, |candidate| candidate.heard);
        let is_absent = |other: &&Candidate| matches!(other.phase, Phase::Due(_));
        let others = || self.by_url.values().filter(is_absent);
        let as_recent = others().filter(|other| other.heard >= heard).count() as u32;
        match others().count() as u32 {
            count if others().any(|other| other.heard > heard) => 2 * count,
            count if count == as_recent => count + 1,
            _ => 2 * (as_recent + 1),
        }
    }

    /// Returns each node with the tag of its name, ordered from least to most recently heard or reached.
    pub(super) fn by_recency(&self) -> Vec<(&TransportUrl, Tag)> {
        let mut nodes = Vec::from_iter(&self.by_url);
        nodes.sort_by_key(|(_, candidate)| candidate.heard);
        nodes
            .into_iter()
            .map(|(url, candidate)| (url, candidate.card.node))
            .collect()
    }

    /// Whether only the link limit has kept a node from being dialled.
    pub(super) fn is_left_out(&self, now: Instant, url: &TransportUrl) -> bool {
        let phase = self.by_url.get(url).map(|candidate| candidate.phase);
        self.is_full() && matches!(phase, Some(Phase::Due(at)) if at <= now)
    }

    fn is_full(&self) -> bool {
        self.by_url
            .values()
            .filter(|candidate| candidate.is_dialled())
            .count()
            >= DIALLED_MAX
    }

    /// Returns the node to dial now. `reached` lists the nodes that need no additional link.
    pub(super) fn next(&mut self, now: Instant, reached: &BTreeSet<Tag>) -> Option<TransportUrl> {
        self.contacts += 1;
        for candidate in self.by_url.values_mut() {
            let is_reached = reached.contains(&candidate.card.node);
            candidate.phase = match (candidate.phase, is_reached) {
                (Phase::Idle, false) => {
                    Phase::Due(now + delay(self.this_node, candidate.card.node, reached))
                }
                (Phase::Due(_), true) => Phase::Idle,
                (Phase::Dialling, true) => {
                    self.settled = now + TURN;
                    Phase::Linked
                }
                (phase, _) => phase,
            };
            if is_reached {
                candidate.heard = self.contacts;
                candidate.pauses.reset();
            }
        }
        let is_dialling = self
            .by_url
            .values()
            .any(|candidate| candidate.phase == Phase::Dialling);
        if is_dialling && now < self.dialled + ATTEMPT_MAX || self.is_full() {
            return None;
        }
        let due = self
            .by_url
            .iter_mut()
            .filter(|(_, candidate)| match candidate.phase {
                Phase::Due(at) => at.max(self.settled) <= now,
                phase => phase == Phase::Restarted,
            });
        // The node that was heard last is the most likely to be in range.
        let (url, candidate) = due.max_by_key(|(_, candidate)| candidate.heard)?;
        (candidate.phase, self.dialled) = (Phase::Dialling, now);
        Some(url.clone())
    }

    pub(super) fn is_reached(&self, url: &TransportUrl, reached: &BTreeSet<Tag>) -> bool {
        self.by_url
            .get(url)
            .is_some_and(|candidate| reached.contains(&candidate.card.node))
    }
}

impl Candidate {
    const fn is_dialled(&self) -> bool {
        matches!(self.phase, Phase::Dialling | Phase::Linked)
    }
}

/// Returns how long to wait before dialling. Connected nodes all hear the same announce, but one link is enough. So
/// they take turns, in an order that each node can compute. If two nodes hear each other, the node with the greater tag
/// dials first.
fn delay(this_node: Tag, target: Tag, reached: &BTreeSet<Tag>) -> Duration {
    let rank = |node: Tag| (node < target, tag(&[node, target].concat()));
    let (is_lesser, hash) = rank(this_node);
    let before = reached
        .iter()
        .filter(|other| rank(**other) < (is_lesser, hash))
        .take(TURNS_MAX)
        .count();
    TURN * (before as u32 + u32::from(is_lesser))
}

#[cfg(test)]
mod tests {
    use dhlrs_identity::PublicKey;

    use super::*;

    fn node(number: u8) -> (TransportUrl, Card) {
        let name = format!("n{number}/main").parse().unwrap();
        (
            format!("rns://radio/{number}").parse().unwrap(),
            Card::new("valley", &name, PublicKey::from_bytes([number; 32])),
        )
    }

    #[test]
    fn a_restarted_neighbour_is_tried_three_times_despite_its_old_route() {
        let (now, (url, card)) = (Instant::now(), node(1));
        let mut candidates = Candidates::new(now, node(0).1.node, 0);
        candidates.heard(url.clone(), card, true);
        let mut attempts = 0;
        while candidates.next(now, &[card.node].into()).is_some() {
            attempts += 1;
            candidates.ended(now, &url, NodeErrorKind::Unreachable);
        }
        assert_eq!(attempts, 3);
    }

    #[test]
    fn the_fifth_node_that_needs_a_link_is_left_out() {
        let (mut now, mut reached) = (Instant::now(), BTreeSet::new());
        let mut candidates = Candidates::new(now, node(0).1.node, 0);
        for number in 1..=5 {
            let (url, card) = node(number);
            candidates.heard(url.clone(), card, false);
            for _ in 0..2 {
                now += 10 * TURN;
                candidates.next(now, &reached);
            }
            assert_eq!(candidates.is_left_out(now, &url), number == 5);
            reached.insert(card.node);
        }
    }
}
