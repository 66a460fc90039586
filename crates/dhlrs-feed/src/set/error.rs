//! Why a replica refuses a run or a proof.

use core::fmt;

use crate::{FeedId, RunError};

/// Why a replica refuses a run or a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FeedErrorKind {
    /// The run or proof is invalid; the peer that sent it is at fault.
    Refused,
    /// The run cannot be checked: the id of the event before it is not known here and was not sent.
    Unconnected,
    /// The feed is new, and the replica has as many feeds as it can.
    Full,
    /// The run names a control record in a store without a root, or one from before its feed was opened.
    NoControl,
    /// The run names a control record that is not here yet.
    ControlUnknown,
    /// The root has not opened the feed.
    NotAdmitted,
    /// The run would exceed the feed's grant, or names an older control record than the run before it.
    NotGranted,
    /// The run does not follow the runs of the feed that the replica holds.
    OutOfPlace,
}

/// A replica has refused a run or a proof.
#[derive(Clone, Debug, PartialEq, Eq)]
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

    /// The feed of the run or proof.
    #[must_use]
    pub const fn feed(&self) -> &FeedId {
        &self.feed
    }
}

impl fmt::Display for FeedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.kind {
            FeedErrorKind::Refused => "refused",
            FeedErrorKind::Unconnected => "not checked: the event before it is unknown",
            FeedErrorKind::Full => {
                "not taken: the replica has reached authors_max, its limit of feeds"
            }
            FeedErrorKind::NoControl => {
                "refused: its control record is from before the feed was opened, or the store has \
                 no root key"
            }
            FeedErrorKind::ControlUnknown => "not checked: it names a later control record",
            FeedErrorKind::NotAdmitted => "refused: the root key has not opened the feed",
            FeedErrorKind::NotGranted => {
                "refused: it exceeds the feed's grant, or names an older control record than \
                 the run before it"
            }
            FeedErrorKind::OutOfPlace => "not taken: it does not continue the feed",
        };
        write!(f, "run of {} {what}", self.feed)
    }
}

impl core::error::Error for FeedError {
    fn source(&self) -> Option<&(dyn core::error::Error + 'static)> {
        self.source
            .as_ref()
            .map(|source| source as &(dyn core::error::Error + 'static))
    }
}
