//! Why an event batch was refused.

use core::fmt;

use dhlrs_codec::{DecodeError, EncodeError};
use dhlrs_identity::VerifyError;

use crate::{EventError, EventErrorKind, RUN_BYTES_MAX, RUN_EVENTS_MAX};

/// Why an event batch was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RunErrorKind {
    /// The batch exceeds a limit of bytes or events.
    TooLarge,
    /// The bytes are not a valid event batch.
    Malformed,
    /// The author did not sign the event batch, or the signature is for another position or store.
    BadSignature,
    /// An event's timestamp is not greater than the previous event's timestamp.
    StampNotRising,
    /// The log record is out of sequence.
    OutOfPlace,
}

/// An event batch was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunError {
    reason: Reason,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Reason {
    Bytes(usize),
    Part { bytes: usize, most: usize },
    Events(u64),
    Malformed(usize),
    Value { at: usize, source: DecodeError },
    Encode(EncodeError),
    Event(EventError),
    Signature(VerifyError),
    StampNotRising,
    OutOfPlace(u64),
}

impl RunError {
    const fn of(reason: Reason) -> Self {
        Self { reason }
    }

    pub(crate) const fn bytes(length: usize) -> Self {
        Self::of(Reason::Bytes(length))
    }

    pub(crate) const fn part(bytes: usize, most: usize) -> Self {
        Self::of(Reason::Part { bytes, most })
    }

    pub(crate) const fn events(count: u64) -> Self {
        Self::of(Reason::Events(count))
    }

    pub(crate) const fn malformed(at: usize) -> Self {
        Self::of(Reason::Malformed(at))
    }

    pub(crate) const fn value(at: usize, source: DecodeError) -> Self {
        Self::of(Reason::Value { at, source })
    }

    pub(crate) const fn encode(source: EncodeError) -> Self {
        Self::of(Reason::Encode(source))
    }

    pub(crate) const fn event(source: EventError) -> Self {
        Self::of(Reason::Event(source))
    }

    pub(crate) const fn signature(source: VerifyError) -> Self {
        Self::of(Reason::Signature(source))
    }

    pub(crate) const fn stamp_not_rising() -> Self {
        Self::of(Reason::StampNotRising)
    }

    pub(crate) const fn out_of_place(seq: u64) -> Self {
        Self::of(Reason::OutOfPlace(seq))
    }

    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> RunErrorKind {
        match &self.reason {
            Reason::Bytes(_) | Reason::Part { .. } | Reason::Events(_) | Reason::Encode(_) => {
                RunErrorKind::TooLarge
            }
            Reason::Event(source) if source.kind() == EventErrorKind::TooLarge => {
                RunErrorKind::TooLarge
            }
            Reason::Malformed(_) | Reason::Value { .. } | Reason::Event(_) => {
                RunErrorKind::Malformed
            }
            Reason::Signature(_) => RunErrorKind::BadSignature,
            Reason::StampNotRising => RunErrorKind::StampNotRising,
            Reason::OutOfPlace(_) => RunErrorKind::OutOfPlace,
        }
    }
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.reason {
            Reason::Bytes(length) => {
                write!(
                    f,
                    "event batch too large: {length} bytes, limit {RUN_BYTES_MAX}"
                )
            }
            Reason::Part { bytes, most } => {
                write!(f, "part of an event too large: {bytes} bytes, limit {most}")
            }
            Reason::Events(count) => {
                write!(
                    f,
                    "event batch too long: {count} events, limit {RUN_EVENTS_MAX}"
                )
            }
            Reason::Malformed(at) => write!(f, "malformed event batch: error at byte {at}"),
            Reason::Value { at, .. } => {
                write!(f, "malformed value in an event batch: error at byte {at}")
            }
            Reason::Encode(_) => f.write_str("cannot encode the value"),
            Reason::Event(_) => f.write_str("event refused"),
            Reason::Signature(_) => f.write_str("event batch not signed by its author"),
            Reason::StampNotRising => {
                f.write_str("event refused: its timestamp is not later than the previous one")
            }
            Reason::OutOfPlace(seq) => {
                write!(
                    f,
                    "event {seq} in the log does not follow the previous event of its feed"
                )
            }
        }
    }
}

impl core::error::Error for RunError {
    fn source(&self) -> Option<&(dyn core::error::Error + 'static)> {
        match &self.reason {
            Reason::Value { source, .. } => Some(source),
            Reason::Encode(source) => Some(source),
            Reason::Event(source) => Some(source),
            Reason::Signature(source) => Some(source),
            _ => None,
        }
    }
}
