//! Why a replica refuses an event batch or a proof.

use core::fmt;

use crate::{FeedId, RunError};

/// Why a replica refuses an event batch or a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FeedErrorKind {
    /// The event batch or proof is invalid; the peer that sent it is at fault.
    Refused,
    /// The batch cannot be verified, because this replica does not know the previous event's id and the peer did not
    /// send it.
    Unconnected,
    /// The feed is new, and the replica has reached its feed limit.
    Full,
    /// The event batch refers to a control record although the store has no root key, or to a record that predates the
    /// batch's feed.
    NoControl,
    /// The event batch refers to a control record that has not arrived yet.
    ControlUnknown,
    /// The root-key node has not opened the feed.
    NotAdmitted,
    /// The event batch would exceed the feed's grant, or refers to an older control record than the previous batch
    /// does.
    NotGranted,
    /// The event batch does not continue the replica's stored batches of the feed.
    OutOfPlace,
}

/// A replica has refused an event batch or a proof.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct FeedError {
    kind: FeedErrorKind,
    feed: FeedId,
    source: Option<RunError>,
}

impl FeedError {
    pub(crate) const fn new(kind: FeedErrorKind, feed: &FeedId) -> Self {
        Self {
            kind,
            feed: *feed,
            source: None,
        }
    }

    pub(crate) const fn refused(feed: &FeedId, source: RunError) -> Self {
        Self {
            kind: FeedErrorKind::Refused,
            feed: *feed,
            source: Some(source),
        }
    }

    /// The kind of the error.
    #[must_use]
    pub const fn kind(&self) -> FeedErrorKind {
        self.kind
    }

    /// The feed of the event batch or proof.
    #[must_use]
    pub const fn feed(&self) -> &FeedId {
        &self.feed
    }
}

impl fmt::Display for FeedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.kind {
            FeedErrorKind::Refused => "refused",
            FeedErrorKind::Unconnected => "cannot be verified: the event before it is unknown",
            FeedErrorKind::Full => {
                "not accepted: the replica has reached authors_max, its limit of feeds"
            }
            FeedErrorKind::NoControl => {
                "refused: it refers to a control record that predates the feed, or the store has \
                 no root key"
            }
            FeedErrorKind::ControlUnknown => {
                "cannot be verified: it refers to a control record that has not arrived yet"
            }
            FeedErrorKind::NotAdmitted => "refused: the root key has not opened the feed",
            FeedErrorKind::NotGranted => {
                "refused: it exceeds the feed's grant, or refers to an older control record than the previous batch"
            }
            FeedErrorKind::OutOfPlace => {
                "not accepted: it does not follow the last stored batch of the feed"
            }
        };
        write!(f, "event batch of {} {what}", self.feed)
    }
}
