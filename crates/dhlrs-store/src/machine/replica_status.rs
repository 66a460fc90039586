//! A replica's status with respect to its peers and the root key: whether the replica can sync, and whether it can
//! write.

use std::collections::BTreeSet;

use dhlrs_feed::FeedLinkId;
use dhlrs_identity::PublicKey;
use dhlrs_wire::ContactState;

use crate::kinds::replicated::control::membership::Standing;
use crate::kinds::replicated::replica::Feeds;
use crate::machine::Store;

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

impl Store {
    /// Lets a replica save writes as drafts while it waits for a feed. By default, it refuses such writes.
    pub fn save_drafts_without_feed(&mut self) {
        self.state.saves_drafts = true;
    }

    #[must_use]
    pub fn awaits_feed(&self) -> bool {
        self.kind
            .replica()
            .is_some_and(|own| own.awaits_feed().is_some())
    }

    #[must_use]
    pub fn has_root_key(&self) -> bool {
        self.kind
            .replica()
            .is_some_and(|own| own.replication.keeper.is_some())
    }

    /// Returns the other authors for which the root-key node's next compaction waits. `O(feeds)`.
    #[must_use]
    pub fn delaying_compaction(&self) -> Vec<PublicKey> {
        let Some(replica) = self.kind.replica().filter(|own| own.reducer.wants_mark()) else {
            return Vec::new();
        };
        let awaited = replica
            .governed()
            .map(|(_, log, _)| replica.awaited(&replica.mark_ends(log)));
        let authors = BTreeSet::from_iter(awaited.iter().flatten().map(|feed| feed.author));
        Vec::from_iter(
            authors
                .into_iter()
                .filter(|author| *author != replica.key()),
        )
    }

    /// Whether a replica accepts writes now, at least as drafts.
    #[must_use]
    pub fn accepts_writes(&self) -> bool {
        let state = &self.state;
        self.kind
            .replica()
            .filter(|_| state.is_open())
            .is_some_and(|replica| {
                state.saves_drafts && self.awaits_feed()
                    || replica
                        .may_write(&state.config.name, &state.head.bag, &[])
                        .is_ok()
            })
    }

    /// Returns why the replica is cut off. `None`: the replica is not cut off, or no connected neighbour has revealed a
    /// fork.
    #[must_use]
    pub fn cut_off(&self) -> Option<CutOff> {
        if self.kind.replica()?.standing()? == Standing::Revoked {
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
    pub fn is_on_other_branch(&self, link: FeedLinkId) -> bool {
        let feeds = self.kind.replica().map(|own| &own.feeds);
        matches!(feeds, Some(Feeds::Gossiping(machine)) if machine.is_on_other_branch(link))
    }

    /// Compares this replica with the replica at the other end of a link. `O(feeds in which they differ)`.
    #[must_use]
    pub fn contact_state(&self, link: FeedLinkId) -> ContactState {
        let Some(Feeds::Gossiping(machine)) = self.kind.replica().map(|own| &own.feeds) else {
            return ContactState::Unknown;
        };
        match self.events_apart(link) {
            _ if machine.is_on_other_branch(link) => ContactState::CutOff,
            None => ContactState::Unknown,
            Some(0) if !machine.expects_feeds(link) => ContactState::InSync,
            Some(_) => ContactState::NotInSync,
        }
    }
}
