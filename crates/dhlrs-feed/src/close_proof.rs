//! Proofs that a feed has ended, which replicas exchange.

use dhlrs_identity::{Domain, Signature, Signer, Verifier};
use serde::{Deserialize, Serialize};

use crate::{EventError, EventId, FeedId, ForkProof, RunClaim, RunError, StoreId};

/// The maximum size in bytes of an encoded [`CloseProof`].
pub const CLOSE_PROOF_BYTES_MAX: usize = 512;

const CLOSE: Domain = Domain::new("dhlrs 1 feed close");

/// The proof that a feed has ended. If there are several proofs, the earliest end applies.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum CloseProof {
    /// The feed was forked.
    Fork(ForkProof),
    /// The author has ended the feed.
    Author(AuthorClose),
}

/// An author's signed statement that one of its feeds ends. The author continues in a new epoch, because its clock was
/// wrong.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AuthorClose {
    feed: FeedId,
    /// The last event batch that remains valid. `None`: all batches of the feed are invalid.
    last: Option<RunClaim>,
    signature: Signature,
}

impl AuthorClose {
    /// Signs a statement that ends a feed after the event batch `last`, or before its first batch if `last` is `None`.
    #[must_use]
    pub fn sign(
        store: &StoreId,
        feed: FeedId,
        last: Option<RunClaim>,
        signer: &dyn Signer,
    ) -> Self {
        Self {
            feed,
            last,
            signature: signer.sign(&CLOSE, &message(store, &feed, last.as_ref())),
        }
    }

    fn verify(&self, store: &StoreId, verifier: &dyn Verifier) -> Result<(), RunError> {
        let message = message(store, &self.feed, self.last.as_ref());
        verifier
            .verify(&self.feed.author, &CLOSE, &message, &self.signature)
            .map_err(RunError::signature)?;
        (self.last.iter())
            .try_for_each(|last| last.verify(store, &self.feed, &EventId::NONE, verifier))
    }
}

fn message(store: &StoreId, feed: &FeedId, last: Option<&RunClaim>) -> Vec<u8> {
    let (seq, id) = last.map_or((0, EventId::NONE), |last| (last.header.last(), last.last));
    let mut message = Vec::with_capacity(128);
    message.extend_from_slice(store.as_bytes());
    message.extend_from_slice(feed.author.as_bytes());
    message.extend_from_slice(&feed.epoch.number().to_le_bytes());
    message.extend_from_slice(&feed.epoch.random().to_le_bytes());
    message.extend_from_slice(&seq.to_le_bytes());
    message.extend_from_slice(id.as_bytes());
    message
}

impl CloseProof {
    /// The feed.
    #[must_use]
    pub const fn feed(&self) -> &FeedId {
        match self {
            Self::Fork(proof) => proof.feed(),
            Self::Author(close) => &close.feed,
        }
    }

    /// Returns the sequence number of the feed's last valid event, or 0 if all events are invalid.
    #[must_use]
    pub fn close_at(&self) -> u64 {
        match self {
            Self::Fork(proof) => proof.close_at(),
            Self::Author(close) => close.last.map_or(0, |last| last.header.last()),
        }
    }

    /// Whether the feed was forked.
    #[must_use]
    pub const fn is_fork(&self) -> bool {
        matches!(self, Self::Fork(_))
    }

    /// The signed claims in the proof. An event batch that contradicts one of them proves that the feed was forked.
    #[must_use]
    pub const fn claims(&self) -> &[RunClaim] {
        match self {
            Self::Fork(proof) => proof.claims(),
            Self::Author(close) => close.last.as_slice(),
        }
    }

    /// Checks all signatures.
    ///
    /// # Errors
    ///
    /// [`BadSignature`](crate::RunErrorKind::BadSignature) when any signature is not the author's.
    pub fn verify(&self, store: &StoreId, verifier: &dyn Verifier) -> Result<(), RunError> {
        match self {
            Self::Fork(proof) => proof.verify(store, verifier),
            Self::Author(close) => close.verify(store, verifier),
        }
    }

    /// Encodes the proof.
    ///
    /// # Errors
    ///
    /// Never fails, because a proof always fits within the size limit.
    pub fn encode(&self) -> Result<Vec<u8>, EventError> {
        dhlrs_codec::encode(self, CLOSE_PROOF_BYTES_MAX).map_err(EventError::encode)
    }

    /// Decodes a proof without verifying its signatures.
    ///
    /// # Errors
    ///
    /// When the bytes are not a valid proof, a claim has no events, or two claims do not contradict each other.
    pub fn decode(bytes: &[u8]) -> Result<Self, EventError> {
        let proof: Self =
            dhlrs_codec::decode(bytes, CLOSE_PROOF_BYTES_MAX).map_err(EventError::decode)?;
        let has_scopes = |claim: &RunClaim| {
            let (first, count) = (claim.header.first, claim.header.count);
            first > 0 && count > 0 && first.checked_add(u64::from(count)).is_some()
        };
        if !proof.claims().iter().all(has_scopes) {
            return Err(EventError::order());
        }
        match proof {
            Self::Fork(proof) => {
                let [one, other] = *proof.claims();
                let proof = ForkProof::new(*proof.feed(), one, other);
                proof.map(Self::Fork).ok_or(EventError::order())
            }
            Self::Author(_) => Ok(proof),
        }
    }
}
