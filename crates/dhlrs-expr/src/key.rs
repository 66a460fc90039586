//! The key that identifies a reaction: 16 bytes, printed as 32 hex digits.

use std::{fmt, str::FromStr};

/// The key of a reaction record: a hash over the store, the rule, and the match.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Key([u8; 16]);

/// The string is not a valid key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a key must be 32 lowercase hex digits")]
pub struct ParseKeyError;

impl Key {
    /// Creates a key from its raw bytes.
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    /// Hashes bytes to a key.
    #[doc(hidden)]
    pub fn of(bytes: &[u8]) -> Self {
        let hash = blake3::hash(bytes);
        Self(hash.as_bytes().first_chunk().copied().unwrap_or_default())
    }

    /// Returns the raw bytes of the key.
    pub const fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({self})")
    }
}

impl FromStr for Key {
    type Err = ParseKeyError;

    fn from_str(text: &str) -> Result<Self, ParseKeyError> {
        let is_hex = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        if text.len() != 32 || !text.bytes().all(is_hex) {
            return Err(ParseKeyError);
        }
        let number = u128::from_str_radix(text, 16).map_err(|_| ParseKeyError)?;
        Ok(Self(number.to_be_bytes()))
    }
}
