//! Proofs of forks: an author's key has signed two different event batches for one position in a feed.

use dhlrs_identity::Verifier;
use serde::{Deserialize, Serialize};

use crate::{EventId, FeedId, RunClaim, RunError, StoreId};

/// Two contradictory claims signed by the author of a feed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ForkProof {
    feed: FeedId,
    // Invariant: the claims contradict each other, and are sorted by their first sequence number.
    claims: [RunClaim; 2],
}

impl ForkProof {
    /// Builds a proof from two claims; `None` if they do not contradict each other.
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

    /// Returns the two claims, sorted by their first sequence number.
    #[must_use]
    pub const fn claims(&self) -> &[RunClaim; 2] {
        &self.claims
    }

    /// Returns the last sequence number before both claims. In a store without a root key, the feed ends at this event.
    #[must_use]
    pub fn close_at(&self) -> u64 {
        let [low, _] = &self.claims;
        low.header.first.saturating_sub(1)
    }

    /// Checks both signatures.
    ///
    /// # Errors
    ///
    /// [`BadSignature`](crate::RunErrorKind::BadSignature) when the author did not sign both claims.
    pub fn verify(&self, store: &StoreId, verifier: &dyn Verifier) -> Result<(), RunError> {
        (self.claims.iter())
            .try_for_each(|claim| claim.verify(store, &self.feed, &EventId::NONE, verifier))
    }
}
