//! Proofs of forks: an author's key has signed two different runs for one place in a feed.

use dhlrs_identity::Verifier;
use serde::{Deserialize, Serialize};

use crate::{EventId, FeedId, RunClaim, RunError, StoreId};

/// Two claims of one author that one feed cannot both have.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ForkProof {
    feed: FeedId,
    // Invariant: the claims contradict each other, and the one with the lower beginning is the first.
    claims: [RunClaim; 2],
}

impl ForkProof {
    /// The proof that two claims make; `None` if one feed can have both.
    #[must_use]
    pub fn new(feed: FeedId, one: RunClaim, other: RunClaim) -> Option<Self> {
        let order = |claim: &RunClaim| (claim.header, claim.prev, claim.last);
        let claims = match order(&one) <= order(&other) {
            true => [one, other],
            false => [other, one],
        };
        one.contradicts(&other).then_some(Self { feed, claims })
    }

    /// The feed that was forked.
    #[must_use]
    pub const fn feed(&self) -> &FeedId {
        &self.feed
    }

    /// The two claims, the one with the lower beginning first.
    #[must_use]
    pub const fn claims(&self) -> &[RunClaim; 2] {
        &self.claims
    }

    /// The number of the last event below both claims, where the feed ends in a store without a root.
    #[must_use]
    pub fn close_at(&self) -> u64 {
        let [low, _] = &self.claims;
        low.header.first.saturating_sub(1)
    }

    /// Checks both signatures.
    ///
    /// # Errors
    ///
    /// [`BadSignature`](crate::RunErrorKind::BadSignature) when the author did not sign both.
    pub fn verify(&self, store: &StoreId, verifier: &dyn Verifier) -> Result<(), RunError> {
        (self.claims.iter())
            .try_for_each(|claim| claim.verify(store, &self.feed, &EventId::NONE, verifier))
    }
}
