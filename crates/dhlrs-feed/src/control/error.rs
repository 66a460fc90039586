//! Why a control record or a feed request was refused.

use core::fmt;

use dhlrs_identity::VerifyError;

use crate::{CONTROL_FEEDS_MAX, CONTROL_RECORDS_MAX, EventError};

/// Why a control record or a feed request was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ControlErrorKind {
    /// The bytes are not a valid control record or feed request, or they exceed a limit.
    Malformed,
    /// The signature is invalid, or is for another position or store. A control record must be signed with the root
    /// key, and a feed request by its author.
    BadSignature,
    /// This replica first needs the preceding control records, or the events that this record lists.
    Gap,
    /// The received record differs from the local record with the same sequence number, and the local record has been
    /// pruned.
    Pruned,
    /// The earlier records of the control log rule out this record or feed request.
    NotAllowed,
    /// The control log has reached its limit of records or feeds.
    Full,
    /// The signing key is not the root key, or the store has no root key.
    NotRoot,
    /// The newest record came from a peer. An operator must first confirm that no newer record exists
    /// ([`ControlLog::adopt`]).
    ///
    /// [`ControlLog::adopt`]: crate::ControlLog::adopt
    NotAdopted,
    /// The control log has ended, because the root key has signed two branches of it.
    Ended,
}

/// A control record or a feed request was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControlError {
    number: u64,
    reason: Reason,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Reason {
    NoRecord,
    Malformed(EventError),
    Signature(VerifyError),
    Gap { head: u64 },
    NotReached,
    Pruned,
    NotAllowed(Breach),
    Full,
    NotRoot,
    NotAdopted,
    OtherHead { head: u64 },
    Ended,
}

/// The rule that a control record or a feed request breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Breach {
    HasOpenFeed,
    Revoked,
    NoOpenFeed,
    NeverOpened,
    BelowMark,
    NoProgress,
    NoNonce,
}

impl ControlError {
    const fn of(number: u64, reason: Reason) -> Self {
        Self { number, reason }
    }

    pub(crate) const fn no_record() -> Self {
        Self::of(0, Reason::NoRecord)
    }

    pub(crate) const fn malformed(number: u64, source: EventError) -> Self {
        Self::of(number, Reason::Malformed(source))
    }

    pub(crate) const fn signature(number: u64, source: VerifyError) -> Self {
        Self::of(number, Reason::Signature(source))
    }

    pub(crate) const fn gap(number: u64, head: u64) -> Self {
        Self::of(number, Reason::Gap { head })
    }

    pub(crate) const fn not_reached(number: u64) -> Self {
        Self::of(number, Reason::NotReached)
    }

    pub(crate) const fn pruned(number: u64) -> Self {
        Self::of(number, Reason::Pruned)
    }

    pub(crate) const fn not_allowed(number: u64, breach: Breach) -> Self {
        Self::of(number, Reason::NotAllowed(breach))
    }

    pub(crate) const fn full(number: u64) -> Self {
        Self::of(number, Reason::Full)
    }

    pub(crate) const fn not_root(number: u64) -> Self {
        Self::of(number, Reason::NotRoot)
    }

    pub(crate) const fn not_adopted(number: u64) -> Self {
        Self::of(number, Reason::NotAdopted)
    }

    pub(crate) const fn other_head(number: u64, head: u64) -> Self {
        Self::of(number, Reason::OtherHead { head })
    }

    pub(crate) const fn ended(number: u64) -> Self {
        Self::of(number, Reason::Ended)
    }

    /// The kind of the error.
    #[must_use]
    pub const fn kind(&self) -> ControlErrorKind {
        match &self.reason {
            Reason::NoRecord | Reason::Malformed(_) => ControlErrorKind::Malformed,
            Reason::Signature(_) => ControlErrorKind::BadSignature,
            Reason::Gap { .. } | Reason::NotReached => ControlErrorKind::Gap,
            Reason::Pruned => ControlErrorKind::Pruned,
            Reason::NotAllowed(_) => ControlErrorKind::NotAllowed,
            Reason::Full => ControlErrorKind::Full,
            Reason::NotRoot => ControlErrorKind::NotRoot,
            Reason::NotAdopted | Reason::OtherHead { .. } => ControlErrorKind::NotAdopted,
            Reason::Ended => ControlErrorKind::Ended,
        }
    }
}

impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::HasOpenFeed => "the author already has an open feed",
            Self::Revoked => "the author was revoked permanently",
            Self::NoOpenFeed => "the feed is not open",
            Self::NeverOpened => "the author never had a feed",
            Self::BelowMark => "the feed cannot end there, because a compaction point includes later events of it",
            Self::NoProgress => {
                "a compaction point must list feeds in order, and each feed's position must advance without passing the feed's end"
            }
            Self::NoNonce => "a request for a feed must have a nonce above 0",
        })
    }
}

impl fmt::Display for ControlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number = self.number;
        match &self.reason {
            Reason::NoRecord => f.write_str("invalid control record encoding"),
            Reason::Malformed(_) => write!(f, "control record {number} is malformed or too large"),
            Reason::Signature(_) => write!(f, "control record {number} has an invalid signature"),
            Reason::Gap { head } => {
                write!(
                    f,
                    "control record {number} arrived out of order: the newest record here is {head}"
                )
            }
            Reason::NotReached => {
                write!(
                    f,
                    "control record {number} refers to events that this replica does not have"
                )
            }
            Reason::Pruned => write!(
                f,
                "control record {number} is older than the oldest retained record"
            ),
            Reason::NotAllowed(breach) => write!(f, "control record {number} refused: {breach}"),
            Reason::Full => write!(
                f,
                "control record {number} refused: the control log is full (limit {CONTROL_RECORDS_MAX} records, {CONTROL_FEEDS_MAX} feeds)"
            ),
            Reason::NotRoot => write!(
                f,
                "control record {number} refused: the key is not the root key"
            ),
            Reason::NotAdopted => write!(
                f,
                "control record {number} refused: the records before it came from other replicas and were not adopted"
            ),
            Reason::OtherHead { head } => write!(
                f,
                "cannot adopt the control log at record {number}: the newest record here is {head}"
            ),
            Reason::Ended => write!(
                f,
                "control record {number} refused: the control log has forked, because the root key was used in two places"
            ),
        }
    }
}

impl core::error::Error for ControlError {
    fn source(&self) -> Option<&(dyn core::error::Error + 'static)> {
        match &self.reason {
            Reason::Malformed(source) => Some(source),
            Reason::Signature(source) => Some(source),
            _ => None,
        }
    }
}
