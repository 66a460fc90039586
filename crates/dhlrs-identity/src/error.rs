//! Errors for invalid signatures and keys.

use core::fmt;

use crate::PublicKey;

/// The reason why a signature is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum VerifyErrorKind {
    /// The public key is invalid or weak.
    BadKey,
    /// The signature was not made with this key, or not for this message and purpose.
    BadSignature,
}

/// The error for a signature that fails verification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub struct VerifyError {
    kind: VerifyErrorKind,
    key: PublicKey,
}

impl VerifyError {
    pub(crate) const fn new(kind: VerifyErrorKind, key: PublicKey) -> Self {
        Self { kind, key }
    }

    /// Returns the kind of the error.
    #[must_use]
    pub const fn kind(&self) -> VerifyErrorKind {
        self.kind
    }
}

impl fmt::Display for VerifyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            VerifyErrorKind::BadKey => write!(f, "not a usable key: {}", self.key),
            VerifyErrorKind::BadSignature => {
                write!(f, "signature does not verify under key {}", self.key)
            }
        }
    }
}

/// The string is not a valid key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub struct ParseKeyError {
    at: Option<usize>,
    length: usize,
}

impl ParseKeyError {
    pub(crate) const fn length(length: usize) -> Self {
        Self { at: None, length }
    }

    pub(crate) const fn digit(at: usize) -> Self {
        Self {
            at: Some(at),
            length: 64,
        }
    }

    /// Returns the offset of the first byte that is not a lowercase hex digit; `None` if the length is wrong.
    #[must_use]
    pub const fn at(&self) -> Option<usize> {
        self.at
    }
}

impl fmt::Display for ParseKeyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.at {
            None => write!(
                f,
                "invalid key: expected 64 lowercase hex digits, got {} bytes",
                self.length
            ),
            Some(at) => write!(f, "invalid key: byte {at} is not a lowercase hex digit"),
        }
    }
}
