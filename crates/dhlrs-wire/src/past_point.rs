//! A point in the history of a store.

use dhlrs_clock::Stamp;
use serde::{Deserialize, Serialize};

use crate::read::ReadTree;
use crate::revision::{Revision, RevisionFrom};

/// A point in the history of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum PastPoint {
    /// A time in ms since 1970, by the clock of the node that has written the log.
    Time(u64),
    /// A revision of the node that wrote the log.
    Revision(RevisionFrom),
    /// The timestamp of an event. Only a read of a replica tells the events of one millisecond apart.
    Stamp(Stamp),
}

impl PastPoint {
    /// Returns the time in ms since 1970. `None`: the point is a revision.
    #[must_use]
    pub const fn wall_ms(self) -> Option<u64> {
        match self {
            Self::Time(wall_ms) => Some(wall_ms),
            Self::Stamp(stamp) => Some(stamp.wall_ms()),
            Self::Revision(_) => None,
        }
    }
}

impl From<Stamp> for PastPoint {
    fn from(stamp: Stamp) -> Self {
        Self::Stamp(stamp)
    }
}

impl From<Revision> for PastPoint {
    fn from(revision: Revision) -> Self {
        Self::Revision(revision.into())
    }
}

impl From<RevisionFrom> for PastPoint {
    fn from(revision: RevisionFrom) -> Self {
        Self::Revision(revision)
    }
}

impl From<PastPoint> for ReadTree {
    fn from(point: PastPoint) -> Self {
        match point {
            PastPoint::Time(wall_ms) => {
                Self::Past(Stamp::new(wall_ms, u16::MAX).unwrap_or(Stamp::from_bits(u64::MAX)))
            }
            PastPoint::Revision(revision) => Self::Revision(revision),
            PastPoint::Stamp(stamp) => Self::Past(stamp),
        }
    }
}
