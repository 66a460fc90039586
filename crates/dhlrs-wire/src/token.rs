//! Consistency tokens, which give monotonic reads to a client that moves between replicas.

use core::fmt;
use core::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use dhlrs_bag::VALUE_BYTES_MAX;
use dhlrs_feed::{FeedEnd, FeedId, StoreId};

/// The first byte of a token. This value ensures that the printed token never begins with `-`.
const FORMAT: u8 = 1;

/// A consistency token: identifies the events that a replica had applied at one moment. The token prints as URL-safe
/// base64, about 110 characters per feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    // Invariant: the encoding of `FORMAT` and the other fields, at most `VALUE_BYTES_MAX` long.
    bytes: Vec<u8>,
    store: StoreId,
    ends: Vec<(FeedId, FeedEnd)>,
}

/// The string is not a valid [`Token`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid or incomplete token of a replicated store")]
pub struct ParseTokenError;

impl Token {
    /// Creates a token from feed positions. Returns `None` if the token would exceed the size limit of a value, which
    /// happens at about 3,000 feeds.
    #[doc(hidden)]
    #[must_use]
    pub fn new(store: StoreId, ends: Vec<(FeedId, FeedEnd)>) -> Option<Self> {
        let bytes = dhlrs_codec::encode(&(FORMAT, &store, &ends), VALUE_BYTES_MAX).ok()?;
        Some(Self { bytes, store, ends })
    }

    /// Reads the result of [`as_bytes`](Self::as_bytes).
    ///
    /// # Errors
    ///
    /// The bytes are not a valid token.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, ParseTokenError> {
        match dhlrs_codec::decode(bytes, VALUE_BYTES_MAX) {
            Ok((FORMAT, store, ends)) => Self::new(store, ends).ok_or(ParseTokenError),
            _ => Err(ParseTokenError),
        }
    }

    /// The token as bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The id that the replicas of the store share.
    #[must_use]
    pub const fn store(&self) -> StoreId {
        self.store
    }

    /// Returns the token's position in each feed. A replica has reached the token once it has applied the events at
    /// these positions.
    #[must_use]
    pub fn ends(&self) -> &[(FeedId, FeedEnd)] {
        &self.ends
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&URL_SAFE_NO_PAD.encode(&self.bytes))
    }
}

impl FromStr for Token {
    type Err = ParseTokenError;

    fn from_str(text: &str) -> Result<Self, ParseTokenError> {
        let bytes = URL_SAFE_NO_PAD.decode(text.trim());
        Self::from_bytes(&bytes.map_err(|_| ParseTokenError)?)
    }
}
