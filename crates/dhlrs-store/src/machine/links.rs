//! The inputs about links to other replicas.

use dhlrs_clock::Time;
use dhlrs_feed::FeedLinkId;
use dhlrs_path::NodeName;
use dhlrs_wire::{Problem, ProblemKind};

use crate::config::Authority;
use crate::kinds::replicated::neighbours::{Met, note_neighbour};
use crate::kinds::{Kind, KindName};
use crate::machine::Store;
use crate::port::{Gossip, Output, Outputs};

impl Store {
    /// Sets the number of URLs and topics through which the process looks for other replicas. Call it before the first
    /// input.
    pub fn expect_peers(&mut self, count: usize) {
        self.state.dialled.expected = count;
        // A store without a log is open already.
        if let Kind::Replicated(replicated) = &mut self.kind {
            replicated.note_empty_start(&mut self.state);
        }
    }

    /// Notes the neighbour that has answered at one of the [expected](Self::expect_peers) places.
    pub fn note_dialled(&mut self, place: &str, node: &NodeName) {
        self.state
            .dialled
            .answered
            .insert(place.to_owned(), node.clone());
    }

    /// Whether a neighbour has answered with the state of its replica, or that it has none. Always true for a store that
    /// is not replicated.
    #[must_use]
    pub fn has_heard_from(&self, node: &NodeName) -> bool {
        let mut links = self
            .neighbours
            .iter()
            .filter(|(_, met)| met.neighbour.node == *node);
        self.kind.replica().is_none()
            || links.any(|(link, met)| met.lacks_store || self.events_apart(*link).is_some())
    }

    pub(super) fn gossip(&mut self, now: Time, gossip: Gossip, out: &mut Outputs) {
        let config = &self.state.config;
        let is_replica = self.kind.name() == KindName::Replicated
            || config.authority == Some(Authority::Replicated);
        note_neighbour(&mut self.neighbours, config, &gossip, is_replica, out);
        if let Gossip::Opened { neighbour, .. } = &gossip {
            self.serving.forwards.note_neighbour(&neighbour.node);
        }
        let sender = match gossip {
            Gossip::Received { link, .. } => Some(link),
            _ => None,
        };
        // A grant can change while its link is open.
        if let (Some(link), Kind::Replicated(replicated)) = (sender, &mut self.kind)
            && let Some(met) = self.neighbours.get(&link)
        {
            replicated.limit_link(link, met);
        }
        self.with_kind(|kind, cx| kind.message(cx, now, gossip, out));
        if let (Some(link), Kind::Replicated(replicated)) = (sender, &mut self.kind)
            && replicated.has_dropped_events(link)
            && let Some(met) = self.neighbours.get_mut(&link)
            && !std::mem::replace(&mut met.is_reported, true)
        {
            out.push(Output::Warning(met.dropped_events()));
        }
    }

    pub(super) fn change_link(
        &mut self,
        now: Time,
        link: FeedLinkId,
        change: impl FnOnce(&mut Met),
    ) {
        let Some(met) = self.neighbours.get_mut(&link) else {
            return;
        };
        change(met);
        if let Kind::Replicated(replicated) = &mut self.kind {
            replicated.note_link(now, link, met);
        }
    }

    pub(super) fn link_problems(&mut self) -> Vec<Problem> {
        let Kind::Replicated(replicated) = &mut self.kind else {
            return Vec::new();
        };
        let readers = self
            .neighbours
            .iter()
            .filter(|(link, _)| replicated.has_dropped_events(**link));
        readers
            .map(|(_, met)| Problem::new(ProblemKind::EventsRefused, met.dropped_events()))
            .collect()
    }
}
