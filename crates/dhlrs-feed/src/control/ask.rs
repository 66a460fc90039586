//! Feed requests (`Ask`). When an author's feed has ended or must end, the author requests a new feed from the root-key
//! node.

use dhlrs_identity::{Domain, PublicKey, Signature, Signer, Verifier};
use serde::{Deserialize, Serialize};

#[cfg(feature = "sync")]
use crate::ControlLog;
use crate::control::error::Breach;
use crate::{ControlError, Fault, FeedId, StoreId};

const ASK: Domain = Domain::new("dhlrs 1 control ask");

/// A feed request: an author that cannot continue its current feed requests a new one from the root-key node.
///
/// Every replica relays feed requests, so they reach the root-key node over any number of hops.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Ask {
    /// The author that requests a new feed.
    pub author: PublicKey,
    /// The sequence number of the newest control record about the author. A newer record invalidates the request.
    pub about: u64,
    /// The author's clock, in milliseconds. If two requests refer to the same control record, the later request wins.
    pub wall_ms: u64,
    /// A non-zero nonce that the answer echoes, so that the author can match the answer to this request.
    pub nonce: u64,
    /// The author's signature.
    pub signature: Signature,
}

impl Ask {
    fn message(&self, store: &StoreId) -> Vec<u8> {
        let mut message = store.as_bytes().to_vec();
        for number in [self.about, self.wall_ms, self.nonce] {
            message.extend_from_slice(&number.to_le_bytes());
        }
        message
    }

    /// The key that orders one author's feed requests if they refer to the same control record. Greater is newer.
    pub(crate) const fn order(&self) -> (u64, u64) {
        (self.wall_ms, self.nonce)
    }
}

#[cfg(feature = "sync")]
impl ControlLog {
    /// Signs a new feed request, which replaces the signer's previous request. The nonce must be random and non-zero.
    /// The caller must persist the request before sending it, because the author accepts only an Open record that
    /// echoes the nonce ([`ControlLog::own_feed`]).
    ///
    /// # Errors
    ///
    /// [`NotAllowed`](crate::ControlErrorKind::NotAllowed) when the nonce is 0, or the author never had a feed or was
    /// revoked.
    pub fn ask(
        &mut self,
        wall_ms: u64,
        nonce: u64,
        signer: &dyn Signer,
    ) -> Result<Ask, ControlError> {
        let author = signer.public_key();
        let refused = |breach| ControlError::not_allowed(self.number() + 1, breach);
        let about = self.newest_about(&author);
        let about = about.ok_or(refused(Breach::NeverOpened))?;
        if self.is_revoked(&author) {
            return Err(refused(Breach::Revoked));
        }
        if nonce == 0 {
            return Err(refused(Breach::NoNonce));
        }
        // The new feed request must sort after the previous request, even if the clock was set back.
        let least = self
            .asks
            .get(&author)
            .map_or(0, |last| last.wall_ms.saturating_add(1));
        let mut ask = Ask {
            author,
            about,
            wall_ms: wall_ms.max(least),
            nonce,
            signature: Signature::from_bytes([0; 64]),
        };
        ask.signature = signer.sign(&ASK, &ask.message(self.store()));
        self.asks.insert(author, ask);
        Ok(ask)
    }

    /// Accepts a feed request from a peer. Returns whether the request is new to this replica and must be relayed.
    ///
    /// A request is dropped if its author was revoked or a newer request by that author is stored. It is also dropped
    /// unless it refers to the newest control record about the author.
    ///
    /// # Errors
    ///
    /// [`BadSignature`](crate::ControlErrorKind::BadSignature) when the author did not sign the feed request for this
    /// store.
    pub fn take_ask(&mut self, ask: &Ask, verifier: &dyn Verifier) -> Result<bool, ControlError> {
        let last = self.asks.get(&ask.author);
        let is_newer = last.is_none_or(|last| last.order() < ask.order());
        let is_current = self.newest_about(&ask.author) == Some(ask.about);
        if !is_newer || !is_current || ask.nonce == 0 || self.is_revoked(&ask.author) {
            return Ok(false);
        }
        verifier
            .verify(
                &ask.author,
                &ASK,
                &ask.message(self.store()),
                &ask.signature,
            )
            .map_err(|source| ControlError::signature(ask.about, source))?;
        self.asks.insert(ask.author, *ask);
        Ok(true)
    }

    /// Restores a previously verified feed request, unless a newer control record has invalidated the request.
    pub(crate) fn restore_ask(&mut self, ask: &Ask) {
        if self.newest_about(&ask.author) == Some(ask.about) {
            self.asks.insert(ask.author, *ask);
        }
    }

    pub(crate) fn ask_of(&self, author: &PublicKey) -> Option<&Ask> {
        self.asks.get(author)
    }

    /// Returns the newest unanswered feed request of each author, sorted by author.
    pub fn asks(&self) -> impl Iterator<Item = &Ask> + '_ {
        self.asks.values()
    }

    /// Returns the feed that an author may write to, if any.
    ///
    /// `last_ask` is the nonce of the author's most recent feed request, or `None` if the author has made no request.
    /// With `None`, the result is the first feed opened for the author. Otherwise it is the feed opened in answer to
    /// that request. Any other feed belongs to an obsolete instance of the author.
    #[must_use]
    pub fn own_feed(&self, author: &PublicKey, last_ask: Option<u64>) -> Option<FeedId> {
        let first = self.grants_of(author).next().map(|(feed, _)| *feed);
        let (feed, grant) = self.grants_of(author).next_back()?;
        let is_own = match last_ask {
            Some(nonce) => grant.nonce == nonce || Fault::OpenWithoutNonce.is_planted(),
            None => Some(*feed) == first,
        };
        (is_own && grant.close.is_none()).then_some(*feed)
    }
}
