//! The peers of a replica, indexed so that a message from one peer does not require a scan of all the others.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use dhlrs_clock::Time;

use crate::FeedLinkId;
use crate::sync::peer::Peer;

#[derive(Debug, Default)]
pub(crate) struct Peers {
    all: BTreeMap<FeedLinkId, Peer>,
    /// The peers that may have something to send. A peer is added whenever it is accessed mutably.
    active: BTreeSet<FeedLinkId>,
    /// The wake-up time of each peer when it last became idle, ordered by monotonic time.
    timers: BTreeMap<(u64, FeedLinkId), Time>,
}

impl Deref for Peers {
    type Target = BTreeMap<FeedLinkId, Peer>;

    fn deref(&self) -> &Self::Target {
        &self.all
    }
}

impl Peers {
    pub(crate) fn insert(&mut self, link: FeedLinkId, peer: Peer) {
        self.remove(&link);
        self.all.insert(link, peer);
        self.active.insert(link);
    }

    pub(crate) fn remove(&mut self, link: &FeedLinkId) -> Option<Peer> {
        self.get_mut(link);
        self.active.remove(link);
        self.all.remove(link)
    }

    pub(crate) fn get_mut(&mut self, link: &FeedLinkId) -> Option<&mut Peer> {
        let peer = self.all.get_mut(link)?;
        if self.active.insert(*link)
            && let Some(at) = peer.wake_at()
        {
            self.timers.remove(&(at.monotonic_ms, *link));
        }
        Some(peer)
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&FeedLinkId, &mut Peer)> {
        self.activate_all();
        self.all.iter_mut()
    }

    pub(crate) fn activate_all(&mut self) {
        self.timers.clear();
        self.active.extend(self.all.keys());
    }

    /// The active peers, and the peers whose timers have expired.
    pub(crate) fn due(&mut self, now: Time) -> Vec<FeedLinkId> {
        while let Some(first) = self
            .timers
            .first_entry()
            .filter(|first| now.has_reached(*first.get()))
        {
            self.active.insert(first.remove_entry().0.1);
        }
        self.active.iter().copied().collect()
    }

    /// Marks a peer as idle after serving it. A peer with a fragmented message in progress stays active, because any
    /// input may send the next part.
    pub(crate) fn rest(&mut self, link: FeedLinkId) {
        if let Some(peer) = self.all.get(&link).filter(|peer| peer.outgoing.is_idle()) {
            self.active.remove(&link);
            self.timers
                .extend(peer.wake_at().map(|at| ((at.monotonic_ms, link), at)));
        }
    }

    pub(crate) fn wake_at(&self) -> Option<Time> {
        let of_active = self
            .active
            .iter()
            .filter_map(|link| self.all.get(link)?.wake_at());
        of_active
            .chain(self.timers.values().next().copied())
            .min_by_key(|at| at.monotonic_ms)
    }
}
