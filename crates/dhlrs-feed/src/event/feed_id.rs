//! The id of a feed: its author, and the epoch that distinguishes the feeds of one author.

use core::fmt;

use dhlrs_clock::Stamp;
use dhlrs_identity::PublicKey;
use serde::{Deserialize, Deserializer, Serialize};

/// One chain of events of one author.
///
/// Ordered by author, then epoch, as the total order of events requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FeedId {
    /// The author.
    #[serde(deserialize_with = "author")]
    pub author: PublicKey,
    /// The epoch, which is different for each feed of the author.
    pub epoch: Epoch,
}

impl FeedId {
    /// Creates the feed id for an author and an epoch.
    #[must_use]
    pub const fn new(author: PublicKey, epoch: Epoch) -> Self {
        Self { author, epoch }
    }
}

fn author<'de, D: Deserializer<'de>>(deserializer: D) -> Result<PublicKey, D::Error> {
    dhlrs_codec::array(deserializer).map(PublicKey::from_bytes)
}

impl fmt::Display for FeedId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let &[a, b, c, d, ..] = self.author.as_bytes();
        write!(f, "{a:02x}{b:02x}{c:02x}{d:02x}@{}", self.epoch)
    }
}

/// Distinguishes the feeds of one author. An author has at most one open feed at a time.
///
/// In a store with a root key, the epoch is the sequence number of the control record that opened the feed. Otherwise
/// it consists of the feed's start timestamp and random bits. The random bits distinguish two instances of an author
/// that were restored from a backup.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Epoch {
    number: u64,
    random: u64,
}

impl Epoch {
    /// Creates the epoch of the feed opened by control record `number`.
    #[must_use]
    pub const fn numbered(number: u64) -> Self {
        Self { number, random: 0 }
    }

    /// Creates an epoch for a store without a root key.
    #[must_use]
    pub const fn stamped(opening: Stamp, random: u64) -> Self {
        let number = opening.wall_ms() << 16 | opening.counter() as u64;
        Self { number, random }
    }

    /// Creates an epoch from its number and random bits.
    #[must_use]
    pub const fn from_parts(number: u64, random: u64) -> Self {
        Self { number, random }
    }

    /// The random bits; 0 in a store with a root key.
    #[must_use]
    pub const fn random(self) -> u64 {
        self.random
    }

    /// Returns the number of the control record that opened the feed. In a store without a root key, returns the feed's
    /// packed start timestamp.
    #[must_use]
    pub const fn number(self) -> u64 {
        self.number
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.random {
            0 => write!(f, "{}", self.number),
            random => write!(f, "{}-{random:016x}", self.number),
        }
    }
}
