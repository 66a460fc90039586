//! Asks: requests of authors to the root for a new feed, because theirs has ended or must end.

use dhlrs_identity::{Domain, PublicKey, Signature, Signer, Verifier};
use serde::{Deserialize, Serialize};

use crate::control::error::Breach;
use crate::{ControlError, ControlLog, Fault, FeedId, StoreId};

const ASK: Domain = Domain::new("dhlrs 1 control ask");

/// An author's request to the root for a new feed, because it cannot continue the one that it has.
///
/// Every replica relays it, so that it reaches the root over any number of replicas.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Ask {
    /// The author that asks.
    pub author: PublicKey,
    /// The number of the newest control record about the author. A newer one makes the ask void.
    pub about: u64,
    /// The author's clock, in milliseconds. Of two asks about one record, the later counts.
    pub wall_ms: u64,
    /// The number that the answer repeats, so that an older answer is not taken for it. Above 0.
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

    /// Of two asks of one author about one record, the greater one is the newer.
    pub(crate) const fn order(&self) -> (u64, u64) {
        (self.wall_ms, self.nonce)
    }
}

impl ControlLog {
    /// Signs the next ask of the signer, and keeps it as the newest. The nonce comes from a random source and is above 0.
    /// The caller makes it durable before the ask is sent, because the author accepts only the Open that repeats it
    /// ([`ControlLog::own_feed`]).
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
        // The new ask must be the newer one, even if the clock was set back.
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

    /// Takes an ask from a peer. Returns whether it is new here and must be relayed.
    ///
    /// An ask is dropped if its author was revoked, if it names another record than the newest about its author, or if it is
    /// older than the one that is kept.
    ///
    /// # Errors
    ///
    /// [`BadSignature`](crate::ControlErrorKind::BadSignature) when the author did not sign the ask for this store.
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

    /// Restores an ask that was checked before, unless a newer record has made it void.
    pub(crate) fn restore_ask(&mut self, ask: &Ask) {
        if self.newest_about(&ask.author) == Some(ask.about) {
            self.asks.insert(ask.author, *ask);
        }
    }

    pub(crate) fn ask_of(&self, author: &PublicKey) -> Option<&Ask> {
        self.asks.get(author)
    }

    /// The asks that wait for the root: the last of each author, in the order of authors.
    pub fn asks(&self) -> impl Iterator<Item = &Ask> + '_ {
        self.asks.values()
    }

    /// The feed that an author may write; `None` if it has none.
    ///
    /// `last_ask` is the nonce of the last ask that the author has ever made; `None` if it has made none. Without an ask,
    /// the author's feed is the first one that was opened for it; otherwise, the one that answers that ask. Any other feed
    /// belongs to a copy of the author that is no longer in use.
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
