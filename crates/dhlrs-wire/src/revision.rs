//! Revisions. A revision counts a store's changes within one continuous history (incarnation) of the store's log.

use std::error::Error;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// One continuous history of a store's log. An in-memory store begins a new incarnation at each start, as does a store
/// whose history cannot be replayed. Revisions of different incarnations are not comparable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Incarnation(pub u64);

impl Incarnation {
    /// Whether this incarnation contains everything that `earlier` had synced to disk. This is true if the incarnations
    /// are equal, or are separated only by power cuts.
    #[doc(hidden)]
    #[must_use]
    pub const fn continues(self, earlier: Self) -> bool {
        self.0 >> u32::BITS == earlier.0 >> u32::BITS
    }

    /// Returns a new incarnation that [`continues`](Self::continues) this one.
    #[doc(hidden)]
    #[must_use]
    pub fn successor(self, random: u64) -> Self {
        Self(self.0 ^ (random >> u32::BITS).max(1))
    }
}

impl fmt::Display for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The n-th batch of changes of one incarnation; 0 is the empty store. Prints `INCARNATION/n`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Revision {
    /// The incarnation that the revision belongs to.
    pub incarnation: Incarnation,
    /// The number of batches of changes in that incarnation.
    pub number: u64,
}

impl fmt::Display for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.incarnation, self.number)
    }
}

/// A revision as a caller specifies it: either `INCARNATION/n`, or just `n` for the current incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RevisionFrom {
    /// The incarnation. `None` means the store's current incarnation.
    pub incarnation: Option<Incarnation>,
    /// The revision's number.
    pub number: u64,
}

impl From<Revision> for RevisionFrom {
    fn from(revision: Revision) -> Self {
        Self {
            incarnation: Some(revision.incarnation),
            number: revision.number,
        }
    }
}

impl From<u64> for RevisionFrom {
    fn from(number: u64) -> Self {
        Self {
            incarnation: None,
            number,
        }
    }
}

impl FromStr for RevisionFrom {
    type Err = ParseRevisionError;

    fn from_str(text: &str) -> Result<Self, ParseRevisionError> {
        let (incarnation, number) = match text.split_once('/') {
            Some((incarnation, number)) => (Some(parse_incarnation(incarnation)?), number),
            None => (None, text),
        };
        // `u64::from_str` accepts "+3", but a revision must have only one spelling.
        if number.is_empty() || !number.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(ParseRevisionError);
        }
        let number = number.parse().map_err(|_| ParseRevisionError)?;
        Ok(Self {
            incarnation,
            number,
        })
    }
}

fn parse_incarnation(text: &str) -> Result<Incarnation, ParseRevisionError> {
    let lower_hex = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
    if text.len() != 16 || !text.bytes().all(lower_hex) {
        return Err(ParseRevisionError);
    }
    u64::from_str_radix(text, 16)
        .map(Incarnation)
        .map_err(|_| ParseRevisionError)
}

/// The string is not a valid revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParseRevisionError;

impl fmt::Display for ParseRevisionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("invalid revision: expected a number, or 16 hex digits, a slash and a number")
    }
}

impl Error for ParseRevisionError {}
