//! Revisions. A revision counts the changes of a store, and names the run (incarnation) that made the change.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The run of a store that made a revision. A store on disk begins a new incarnation with its first change after each
/// start, and keeps accepting the revisions of its earlier incarnations.
///
/// Use [`continues`](Self::continues), not `==`, to find out whether two revisions are of one store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Incarnation(pub u64);

impl Incarnation {
    /// Whether both incarnations are of one history, which only restarts have interrupted. They then share the first 8 of
    /// their 16 hex digits. A store in memory begins another history at each start, and so does a restored store.
    ///
    /// Only the store knows whether it still has a revision: its directory may have been replaced by an older copy.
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

/// The n-th batch of changes of a store; 0 is the empty store. Prints `INCARNATION/n`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Revision {
    /// The incarnation that made the revision.
    pub incarnation: Incarnation,
    /// The number of batches of changes. It keeps rising across restarts.
    pub number: u64,
}

impl Revision {
    /// The revision of a result that is not of one state of one store.
    #[doc(hidden)]
    pub const NONE: Self = Self {
        incarnation: Incarnation(0),
        number: 0,
    };
}

impl fmt::Display for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.incarnation, self.number)
    }
}

/// A revision as a caller specifies it: either `INCARNATION/n`, or just `n`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RevisionFrom {
    /// The incarnation. `None`: the store cannot check that the number is of its own history.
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid revision: expected a number, or 16 hex digits, a slash and a number")]
pub struct ParseRevisionError;
