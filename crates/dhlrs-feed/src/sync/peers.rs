//! The peers of a replica. A message of one peer does not cost a look at all others.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use dhlrs_clock::Time;

use crate::FeedLinkId;
use crate::sync::peer::Peer;

#[derive(Debug, Default)]
pub(crate) struct Peers {
    all: BTreeMap<FeedLinkId, Peer>,
    /// The peers that may have something to send. Each mutable access adds its peer.
    active: BTreeSet<FeedLinkId>,
    /// The wake-ups that peers had when they last came to rest, by monotonic time.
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

    /// The active peers, and those whose time has come.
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

    /// Notes that a peer has been served. One with a message in parts stays active, because any input sends the next part.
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
