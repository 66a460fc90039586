//! The nodes of the mesh that were heard, and the choice of the next one to dial. It does no IO.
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

/// Maximum number of remembered nodes. The one that was heard longest ago is forgotten first.
const CANDIDATES_MAX: usize = 256;
/// Maximum number of links that one node opens.
const DIALLED_MAX: usize = 4;
/// The further attempts for a neighbour that has restarted. Its dead route would hold them back for minutes.
const RESTART_RETRIES: u8 = 2;
/// The time that one node gets for a link and its routes, before the next one tries.
const TURN: Duration = Duration::from_secs(45);
/// Maximum number of other nodes whose turns a node waits for. They may all be out of range.
const TURNS_MAX: usize = 4;
/// The time after which an attempt no longer holds back the next one. It may have reached a node of another name.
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
}

#[derive(Debug)]
struct Candidate {
    card: Card,
    heard: Instant,
    phase: Phase,
    pauses: Pauses,
    restart_retries: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// It is reached, or was just heard.
    Idle,
    /// It is dialled at this time, unless it is reached by then.
    Due(Instant),
    /// It is a neighbour that has restarted, so the route to it is dead.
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
        }
    }

    /// Takes an announce.
    pub(super) fn heard(
        &mut self,
        now: Instant,
        url: TransportUrl,
        card: Card,
        has_lost_link: bool,
    ) {
        self.seed = self.seed.wrapping_add(1);
        let pauses = Pauses::new(true, self.seed);
        let candidate = self.by_url.entry(url).or_insert(Candidate {
            card,
            heard: now,
            phase: Phase::Idle,
            pauses,
            restart_retries: 0,
        });
        (candidate.card, candidate.heard) = (card, now);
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

    /// The node has moved to another mesh.
    pub(super) fn forget(&mut self, url: &TransportUrl) {
        self.by_url.remove(url);
    }

    pub(super) fn trust_route(&mut self, url: &TransportUrl) {
        if let Some(candidate) = self.by_url.get_mut(url) {
            candidate.restart_retries = 0;
        }
    }

    /// Takes the end of an attempt or of its link.
    pub(super) fn ended(&mut self, now: Instant, url: &TransportUrl, failure: NodeErrorKind) {
        // Absent nodes share the airtime of one, so that the cost of the search does not grow with their number.
        let absent = self
            .by_url
            .values()
            .filter(|other| matches!(other.phase, Phase::Due(_)))
            .count();
        let Some(candidate) = self.by_url.get_mut(url) else {
            return;
        };
        candidate.phase = if candidate.restart_retries > 0 && failure.is_transient() {
            candidate.restart_retries -= 1;
            Phase::Restarted
        } else {
            Phase::Due(now + candidate.pauses.after(failure) * (absent as u32 + 1))
        };
    }

    /// Whether a node would have been dialled by now, but for the limit of links.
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

    /// The node to dial now. `reached` has the nodes to which a further link would bring nothing.
    pub(super) fn next(&mut self, now: Instant, reached: &BTreeSet<Tag>) -> Option<TransportUrl> {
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

/// Connected nodes hear an announce together, and one link is enough. So they take turns, in an order that each can compute.
/// Of two nodes that hear each other, the one with the greater tag begins.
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
        candidates.heard(now, url.clone(), card, true);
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
            candidates.heard(now, url.clone(), card, false);
            for _ in 0..2 {
                now += 10 * TURN;
                candidates.next(now, &reached);
            }
            assert_eq!(candidates.is_left_out(now, &url), number == 5);
            reached.insert(card.node);
        }
    }
}
