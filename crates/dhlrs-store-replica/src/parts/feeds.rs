//! The feeds and the control log that a replica knows.

use dhlrs_feed::{AntiEntropy, ControlLog, FeedId, FeedLimits, FeedSet, Grant, StoreId};
use dhlrs_identity::PublicKey;

/// The feeds: a plain set while the log is read, and an exchange with peers afterwards.
#[derive(Debug)]
pub(crate) enum Feeds {
    Reading(Box<FeedSet>),
    Gossiping(Box<AntiEntropy>),
}

pub(crate) fn empty_set(id: StoreId, root: Option<PublicKey>, limits: FeedLimits) -> FeedSet {
    match root {
        Some(root) => FeedSet::with_root(ControlLog::new(id, root), limits),
        None => FeedSet::new(id, limits),
    }
}

impl Feeds {
    pub(crate) fn set(&self) -> &FeedSet {
        match self {
            Self::Reading(set) => set,
            Self::Gossiping(anti_entropy) => anti_entropy.feeds(),
        }
    }

    /// Returns the control log. `None`: the store has no root key.
    pub(crate) fn control(&self) -> Option<&ControlLog> {
        self.set().control()
    }

    pub(crate) fn root(&self) -> Option<PublicKey> {
        self.control().map(|log| *log.root())
    }

    pub(crate) fn is_rooted(&self) -> bool {
        self.control().is_some()
    }

    /// Returns the exchange of feeds with peers. `None`: the log is still being read.
    pub(crate) fn anti_entropy_mut(&mut self) -> Option<&mut AntiEntropy> {
        match self {
            Self::Gossiping(anti_entropy) => Some(anti_entropy),
            Self::Reading(_) => None,
        }
    }

    /// Whether a peer may have more events to deliver, old or new.
    pub(crate) fn awaits_events(&self) -> bool {
        matches!(self, Self::Gossiping(anti_entropy) if anti_entropy.awaits_events())
    }

    /// Whether this process may write the next control record.
    pub(crate) fn keeps_control(&self) -> bool {
        self.control().is_some_and(|log| log.may_append())
    }

    /// Returns the newest feed that the root-key node has opened for an author.
    pub(crate) fn newest_grant(&self, author: &PublicKey) -> Option<(&FeedId, &Grant)> {
        self.control()?.grants_of(author).next_back()
    }

    pub(crate) fn is_revoked(&self, key: &PublicKey) -> bool {
        let close = self.newest_grant(key).and_then(|(_, grant)| grant.close);
        close.is_some_and(|close| close.why.is_final())
    }
}
