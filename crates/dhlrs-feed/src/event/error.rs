//! Why a path, a key or an event was refused.

use core::fmt;

use dhlrs_codec::{DecodeError, EncodeError};
use dhlrs_path::DEPTH_MAX;

use crate::{DEPS_MAX, ORDER_KEY_BYTES_MAX, TRANSACTION_EVENTS_MAX};

/// A creation path would have more than [`DEPTH_MAX`] steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the path at which the bag node was created is too deep: limit {DEPTH_MAX} steps")]
pub struct HomePathError(());

impl HomePathError {
    pub(crate) const fn too_deep() -> Self {
        Self(())
    }
}

/// Why an [`OrderKey`](crate::OrderKey) cannot be made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OrderKeyError {
    /// The lower bound is not below the upper one.
    #[error("cannot create an order key: the lower bound is not below the upper one")]
    NotBetween,
    /// The key would be longer than [`ORDER_KEY_BYTES_MAX`]; give the siblings new keys.
    #[error("order key too long: limit {ORDER_KEY_BYTES_MAX} bytes")]
    TooLong,
    /// The last digit of an order key must not be 0.
    #[error("invalid order key: the last digit must not be 0")]
    LastDigit,
}

/// Why an event or a control record was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum EventErrorKind {
    /// The event or record exceeds a limit: of bytes, of dependencies, or of events in its transaction.
    TooLarge,
    /// The bytes are not a valid event, control record or proof.
    Malformed,
}

/// An event or a control record was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventError(Reason);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Reason {
    Encode(EncodeError),
    Decode(DecodeError),
    Transaction(u16),
    Deps(usize),
    Order,
}

impl EventError {
    pub(crate) const fn encode(source: EncodeError) -> Self {
        Self(Reason::Encode(source))
    }

    pub(crate) const fn decode(source: DecodeError) -> Self {
        Self(Reason::Decode(source))
    }

    pub(crate) const fn transaction(following: u16) -> Self {
        Self(Reason::Transaction(following))
    }

    pub(crate) const fn deps(deps: usize) -> Self {
        Self(Reason::Deps(deps))
    }

    pub(crate) const fn order() -> Self {
        Self(Reason::Order)
    }

    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> EventErrorKind {
        use dhlrs_codec::DecodeErrorKind::{TooLarge, TooManyElements};
        match &self.0 {
            Reason::Encode(_) | Reason::Transaction(_) | Reason::Deps(_) => {
                EventErrorKind::TooLarge
            }
            Reason::Decode(source) if matches!(source.kind(), TooLarge | TooManyElements) => {
                EventErrorKind::TooLarge
            }
            Reason::Decode(_) | Reason::Order => EventErrorKind::Malformed,
        }
    }
}

impl fmt::Display for EventError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Reason::Encode(_) => f.write_str("cannot encode the event"),
            Reason::Decode(_) => f.write_str("invalid event encoding"),
            Reason::Transaction(following) => write!(
                f,
                "transaction too large: {following} events after this one, limit {TRANSACTION_EVENTS_MAX} events per transaction"
            ),
            Reason::Deps(deps) => write!(f, "too many dependencies: {deps}, limit {DEPS_MAX}"),
            Reason::Order => f.write_str(
                "malformed event: dependencies must name other feeds, in order, and events are numbered from 1",
            ),
        }
    }
}

impl core::error::Error for EventError {
    fn source(&self) -> Option<&(dyn core::error::Error + 'static)> {
        match &self.0 {
            Reason::Encode(source) => Some(source),
            Reason::Decode(source) => Some(source),
            _ => None,
        }
    }
}
