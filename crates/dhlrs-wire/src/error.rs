//! Errors in encoding and decoding messages.

use std::error::Error;
use std::fmt;

use dhlrs_codec::{DecodeError, EncodeError};

/// The kind of a [`WireError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WireErrorKind {
    /// The bytes are not a valid message of this version. Retrying cannot help.
    Malformed,
    /// The message is over [`MESSAGE_BYTES_MAX`](crate::MESSAGE_BYTES_MAX). Send less at once.
    TooLarge,
    /// A count inside the message is over its limit.
    OverLimit,
}

/// A message cannot be decoded or sent.
#[derive(Debug, thiserror::Error)]
pub struct WireError {
    kind: WireErrorKind,
    what: &'static str,
    found: usize,
    limit: usize,
    source: Option<Box<dyn Error + Send + Sync>>,
}

impl WireError {
    pub(crate) fn over(what: &'static str, found: usize, limit: usize) -> Self {
        Self {
            kind: WireErrorKind::OverLimit,
            what,
            found,
            limit,
            source: None,
        }
    }

    pub(crate) fn decode(error: DecodeError, found: usize, limit: usize) -> Self {
        let kind = if found > limit {
            WireErrorKind::TooLarge
        } else {
            WireErrorKind::Malformed
        };
        Self {
            kind,
            what: "message",
            found,
            limit,
            source: Some(Box::new(error)),
        }
    }

    pub(crate) fn encode(error: EncodeError, limit: usize) -> Self {
        Self {
            kind: WireErrorKind::TooLarge,
            what: "message",
            found: 0,
            limit,
            source: Some(Box::new(error)),
        }
    }

    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> WireErrorKind {
        self.kind
    }
}

impl fmt::Display for WireError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            what, found, limit, ..
        } = self;
        match self.kind {
            WireErrorKind::Malformed => write!(f, "invalid message: {found} bytes")?,
            // Omit the underlying error, which would only repeat the limit.
            WireErrorKind::TooLarge => return write!(f, "message too large: limit {limit} bytes"),
            WireErrorKind::OverLimit => write!(f, "too many {what}: {found}, limit {limit}")?,
        }
        match &self.source {
            Some(source) => write!(f, ": {source}"),
            None => Ok(()),
        }
    }
}
