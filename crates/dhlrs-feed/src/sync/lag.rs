//! The replication lag between a replica and its peers.

use crate::sync::peer::Difference;
use crate::{AntiEntropy, FeedId, FeedLinkId};

/// The difference between a peer and this replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerLag {
    /// Whether the peer has reported its state; until then, the other fields are 0.
    pub is_known: bool,
    /// The number of events that the peer has reported and this replica lacks.
    pub ahead: u64,
    /// The number of events that this replica holds and the peer has not acknowledged.
    pub behind: u64,
}

impl AntiEntropy {
    /// Returns the lag relative to the peer on `link`, or `None` if the link is not open. O(feeds in which the peer
    /// differs).
    #[must_use]
    pub fn lag_of(&self, link: FeedLinkId) -> Option<PeerLag> {
        let peer = self.peers.get(&link)?;
        let mut lag = PeerLag {
            is_known: peer.is_known,
            ..PeerLag::default()
        };
        if !peer.is_known {
            return Some(lag);
        }
        for (feed, differs) in &peer.differences {
            let held = self.set.head(feed).seq;
            let ahead = differs.ahead.unwrap_or(0).saturating_sub(held);
            lag.ahead = lag.ahead.saturating_add(ahead);
            lag.behind += held.saturating_sub(differs.acked);
        }
        // The peer has reached its feed limit, and does not accept these feeds.
        let refused = peer.refused.iter().map(|feed| self.set.head(feed).seq);
        lag.behind += refused.sum::<u64>();
        Some(lag)
    }

    /// Whether the peer has another branch of the control log, so that no events are exchanged with it.
    #[doc(hidden)]
    #[must_use]
    pub fn is_on_other_branch(&self, link: FeedLinkId) -> bool {
        self.peers
            .get(&link)
            .is_some_and(|peer| peer.control.is_apart)
    }

    /// Whether the peer has reported feeds of which this replica has nothing yet.
    #[doc(hidden)]
    #[must_use]
    pub fn expects_feeds(&self, link: FeedLinkId) -> bool {
        self.peers
            .get(&link)
            .is_some_and(|peer| !peer.expected.is_empty())
    }

    /// Whether a read-only peer has events that this replica lacks.
    #[doc(hidden)]
    #[must_use]
    pub fn has_dropped_events(&self, link: FeedLinkId) -> bool {
        self.peers.get(&link).is_some_and(|peer| {
            peer.only_reads && !(peer.expected.is_empty() && peer.backlog.is_empty())
        })
    }

    /// Whether the initial sync from some peer is under way. The sync starts with the peer's first delivered event, and
    /// ends once this replica has everything that the peer had at their first comparison. O(peers).
    #[must_use]
    pub fn is_catching_up(&self) -> bool {
        let peers = self.peers.values();
        let mut delivering = peers.filter(|peer| peer.has_delivered && !peer.control.is_apart);
        delivering.any(|peer| peer.history.as_ref().is_none_or(|ends| !ends.is_empty()))
    }

    /// Whether this replica has all events that a peer had at the first comparison over its link.
    #[doc(hidden)]
    #[must_use]
    pub fn has_caught_up_with(&self, link: FeedLinkId) -> bool {
        let history = self.peers.get(&link).and_then(|peer| peer.history.as_ref());
        history.is_some_and(|ends| ends.is_empty())
    }

    /// Whether more events are expected from a peer that has already sent events. More are expected if the peer was
    /// ahead at the last comparison, or if a comparison is in progress. O(peers).
    #[doc(hidden)]
    #[must_use]
    pub fn awaits_events(&self) -> bool {
        let mut delivering = self.peers.values().filter(|peer| peer.has_delivered);
        delivering.any(|peer| !peer.is_known || !peer.backlog.is_empty())
    }

    /// Whether this replica has caught up with the reported state of at least one peer. O(feeds in which the peers
    /// differ).
    #[must_use]
    pub fn has_all_of_a_peer(&self) -> bool {
        let mut known = self.peers.values().filter(|peer| peer.is_known);
        known.any(|peer| {
            let is_ahead = |(feed, differs): (&FeedId, &Difference)| {
                differs
                    .ahead
                    .is_some_and(|ahead| ahead > self.set.head(feed).seq)
            };
            peer.expected.is_empty() && !peer.differences.iter().any(is_ahead)
        })
    }

    /// Returns the highest sequence number of the feed that any peer has acknowledged, or 0. O(links · log feeds).
    #[must_use]
    pub fn acknowledged_upto(&self, feed: &FeedId) -> u64 {
        let held = self.set.head(feed).seq;
        let peers = self.peers.values();
        let peers = peers.filter(|peer| peer.is_known && !peer.refused.contains(feed));
        let acked = peers.map(|peer| match peer.differences.get(feed) {
            Some(differs) => differs.acked,
            None => held,
        });
        acked.max().unwrap_or(0)
    }

    /// Returns how many events of a feed this replica is behind the peer that is furthest ahead. O(links · log feeds).
    #[must_use]
    pub fn lag_behind_peers(&self, feed: &FeedId) -> u64 {
        let held = self.set.head(feed).seq;
        let peers = self.peers.values().filter(|peer| peer.is_known);
        let said = peers.filter_map(|peer| peer.differences.get(feed)?.ahead);
        said.max().unwrap_or(0).saturating_sub(held)
    }
}
