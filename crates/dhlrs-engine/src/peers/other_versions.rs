//! The peers that were recently refused because they have another protocol version.

use std::collections::VecDeque;

use dhlrs_clock::Time;
use dhlrs_link::{Ending, EndingKind};
use dhlrs_wire::{Problem, ProblemKind};

/// Time in ms for which a refusal is listed. A refused node dials again within this time.
const LISTED_MS: u64 = 120_000;
/// The maximum number of refusals that are remembered. A further one replaces the oldest.
const REFUSALS_MAX: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct OtherVersions {
    /// The oldest first, with one entry for each message.
    refusals: VecDeque<Refusal>,
}

#[derive(Debug)]
struct Refusal {
    /// Names both nodes and their versions.
    message: Box<str>,
    /// Monotonic time in ms.
    until_ms: u64,
}

impl OtherVersions {
    pub(crate) fn note_ending(&mut self, now: Time, ending: &Ending) {
        if ending.kind != EndingKind::Version {
            return;
        }
        self.refusals
            .retain(|refusal| refusal.message != ending.message);
        if self.refusals.len() == REFUSALS_MAX {
            self.refusals.pop_front();
        }
        self.refusals.push_back(Refusal {
            message: ending.message.clone(),
            until_ms: now.monotonic_ms + LISTED_MS,
        });
    }

    pub(crate) fn problems(&self, now: Time) -> impl Iterator<Item = Problem> {
        self.refusals
            .iter()
            .filter(move |refusal| refusal.until_ms > now.monotonic_ms)
            .map(|refusal| Problem::new(ProblemKind::OtherVersion, &*refusal.message))
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_link::Party;

    use super::*;

    const fn at(monotonic_ms: u64) -> Time {
        Time {
            wall_ms: 0,
            monotonic_ms,
        }
    }

    fn ending(kind: EndingKind, message: &str) -> Ending {
        Ending {
            by: Party::Us,
            kind,
            message: message.into(),
        }
    }

    fn listed(versions: &OtherVersions, now_ms: u64) -> Vec<String> {
        let problems = versions.problems(at(now_ms));
        problems.map(|problem| problem.message).collect()
    }

    #[test]
    fn a_peer_is_listed_once_until_two_minutes_after_its_last_refusal() {
        let mut versions = OtherVersions::default();
        versions.note_ending(at(0), &ending(EndingKind::Version, "a"));
        versions.note_ending(at(0), &ending(EndingKind::Version, "b"));
        versions.note_ending(at(0), &ending(EndingKind::Lost, "c"));
        versions.note_ending(at(60_000), &ending(EndingKind::Version, "a"));
        assert_eq!(listed(&versions, 119_999), ["b", "a"]);
        assert_eq!(listed(&versions, 120_000), ["a"]);
        assert_eq!(listed(&versions, 180_000), [""; 0]);
    }

    #[test]
    fn a_flood_of_peers_replaces_the_oldest() {
        let mut versions = OtherVersions::default();
        for peer in 0..1_000 {
            versions.note_ending(at(0), &ending(EndingKind::Version, &peer.to_string()));
        }
        let newest = Vec::from_iter((744..1_000).map(|peer| peer.to_string()));
        assert_eq!(listed(&versions, 0), newest);
    }
}
