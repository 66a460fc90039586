//! A replica's standing with its peers: whether they are in sync, and which local changes none of them has.

use std::collections::BTreeMap;

use dhlrs_feed::{Event, FeedId, FeedLinkId, Payload};
use dhlrs_path::NodeName;
use dhlrs_reducer::Verdict;
use dhlrs_wire::ContactState;

use crate::membership::Standing;
use crate::parts::feeds::Feeds;
use crate::replicated::Replicated;
use crate::view::ReplicaView;

/// The reason why the writes of a replica reach no peer until the replica receives a new invitation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CutOff {
    /// All neighbours that have answered are on another branch of the control log.
    Forked,
    Revoked,
}

impl CutOff {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Forked => "forked",
            Self::Revoked => "revoked",
        }
    }
}

/// The progress of the comparison with old replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RejoinProgress {
    /// No old replicas have been passed in since the replica last read its log.
    NotBegun,
    Waiting,
    /// The results are on disk, so the driver may note that the old replicas need no further comparison.
    Done,
}

impl<'a> ReplicaView<'a> {
    /// Returns the number of events by which this replica and the neighbour on `link` differ. `None`: the neighbour has
    /// not reported its state, or the store is not replicated. `O(feeds in which they differ)`.
    #[must_use]
    pub fn events_apart(self, link: FeedLinkId) -> Option<u64> {
        let replica = self.replica()?;
        let Feeds::Gossiping(anti_entropy) = &replica.feeds else {
            return None;
        };
        let lag = anti_entropy.lag_of(link).filter(|lag| lag.is_known)?;
        // Local events that are not signed yet are in no feed.
        let unsigned = replica.own.current.as_ref().map_or(0, |own| {
            let signed = replica.feeds.set().head(own.writer.feed());
            own.writer.head().seq.saturating_sub(signed.seq)
        });
        Some(lag.ahead + lag.behind + unsigned)
    }

    /// Returns why the replica is cut off. `None`: the replica is not cut off, or no connected neighbour has revealed a
    /// fork.
    #[must_use]
    pub fn cut_off(self) -> Option<CutOff> {
        if self.replica()?.membership().standing()? == Standing::Revoked {
            return Some(CutOff::Revoked);
        }
        let has = |state| {
            self.neighbours
                .keys()
                .any(|link| self.contact_state(*link) == state)
        };
        let is_alone = has(ContactState::CutOff)
            && !has(ContactState::InSync)
            && !has(ContactState::NotInSync);
        (is_alone && !self.has_root_key()).then_some(CutOff::Forked)
    }

    /// Whether the replica at the other end of a link has another branch of the control log.
    #[must_use]
    pub fn is_on_other_branch(self, link: FeedLinkId) -> bool {
        let feeds = self.replica().map(|own| &own.feeds);
        matches!(feeds, Some(Feeds::Gossiping(anti_entropy)) if anti_entropy.is_on_other_branch(link))
    }

    /// Compares this replica with the replica at the other end of a link. `O(feeds in which they differ)`.
    #[must_use]
    pub fn contact_state(self, link: FeedLinkId) -> ContactState {
        let Some(Feeds::Gossiping(anti_entropy)) = self.replica().map(|own| &own.feeds) else {
            return ContactState::Unknown;
        };
        match self.events_apart(link) {
            _ if anti_entropy.is_on_other_branch(link) => ContactState::CutOff,
            None => ContactState::Unknown,
            Some(0) if !anti_entropy.expects_feeds(link) => ContactState::InSync,
            Some(_) => ContactState::NotInSync,
        }
    }

    /// Updates, for each of our feeds, the last event that the sole peer has. A position moves back if the peer has
    /// lost events. After a fork, no position is valid.
    pub fn update_confirmed(self, confirmed: &mut BTreeMap<FeedId, u64>) {
        let Some(replica) = self.replica() else {
            return;
        };
        if self.cut_off() == Some(CutOff::Forked) {
            return confirmed.clear();
        }
        let Feeds::Gossiping(anti_entropy) = &replica.feeds else {
            return;
        };
        if self
            .neighbours
            .keys()
            .all(|link| self.events_apart(*link).is_none())
        {
            return;
        }
        for feed in replica.own.written.keys() {
            let heard = anti_entropy.acknowledged_upto(feed);
            let end = confirmed.entry(*feed).or_default();
            // Our signed batches beyond the feed's head wait until the peer reports its position, so they have not been
            // compared yet.
            if heard > *end || heard < anti_entropy.feeds().head(feed).seq {
                *end = heard;
            }
        }
    }

    /// Returns the local events with content that come after the `confirmed` positions. Drafts are excluded.
    pub fn unsent_events(
        self,
        confirmed: &'a BTreeMap<FeedId, u64>,
    ) -> impl Iterator<Item = &'a Event> {
        let own = self.replica().into_iter().flat_map(move |replica| {
            replica.own.written.iter().flat_map(move |(feed, last)| {
                replica
                    .reducer
                    .events_of(feed, confirmed.get(feed).copied().unwrap_or(0))
                    .take_while(move |stored| stored.event.dot.seq <= *last)
            })
        });
        own.filter(|stored| {
            stored.verdict != Verdict::Void && stored.event.payload != Payload::Seen
        })
        .map(|stored| stored.event)
    }

    /// Whether this process has written events that no peer has confirmed.
    #[must_use]
    pub fn has_unconfirmed_writes(self) -> bool {
        matches!(self.own, Some(Replicated { replica, has_written: true, .. }) if replica.own.unconfirmed(&replica.feeds) > 0)
    }

    /// Whether a connected peer lacks events of this replica, or may lack them because it has not answered yet.
    #[must_use]
    pub fn owes_events(self) -> bool {
        let Some(Feeds::Gossiping(anti_entropy)) = self.replica().map(|own| &own.feeds) else {
            return false;
        };
        let peers = self.neighbours.iter();
        let mut peers = peers
            .filter(|(link, met)| !met.lacks_store && !anti_entropy.is_on_other_branch(**link));
        peers.any(|(link, _)| {
            anti_entropy.lag_of(*link).is_some_and(|lag| lag.behind > 0)
                || self.has_unconfirmed_writes()
        })
    }

    /// Whether the connected peers have the same events as this replica, all events are on disk, and no event is about
    /// to be reapplied.
    #[must_use]
    pub fn is_in_sync(self) -> bool {
        let Some(replicated) = self.own else {
            return false;
        };
        // `events_apart` does not count feeds of which this replica has no events yet.
        matches!(&replicated.replica.feeds, Feeds::Gossiping(anti_entropy) if anti_entropy.is_whole())
            && self.state.commit_groups.is_idle()
            && !replicated.merges.will_reapply(&replicated.replica)
            && !replicated.rejoin.is_pending()
            && self.cut_off() != Some(CutOff::Forked)
            && self
                .neighbours
                .keys()
                .any(|link| self.events_apart(*link) == Some(0))
    }

    /// Whether a neighbour has answered with the state of its replica, or that it has none. Always true for a store that
    /// is not replicated.
    #[must_use]
    pub fn has_heard_from(self, node: &NodeName) -> bool {
        let mut links = self
            .neighbours
            .iter()
            .filter(|(_, met)| met.neighbour.node == *node);
        self.replica().is_none()
            || links.any(|(link, met)| met.lacks_store || self.events_apart(*link).is_some())
    }

    /// Returns the comparison's progress, or `None` if the store is not an open replica.
    #[must_use]
    pub fn rejoin_progress(self) -> Option<RejoinProgress> {
        let (Some(replicated), true) = (self.own, self.state.is_open()) else {
            return None;
        };
        Some(match replicated.rejoin.old_replicas.as_deref() {
            None => RejoinProgress::NotBegun,
            Some([]) if !self.state.commit_groups.has_records() => RejoinProgress::Done,
            Some(_) => RejoinProgress::Waiting,
        })
    }
}
