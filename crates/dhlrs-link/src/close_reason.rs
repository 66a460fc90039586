//! The reasons why connections end, as types and as codes on the wire.

use core::fmt;

/// The side that ended a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Party {
    /// This side. It has notified the peer, if that was possible.
    Us,
    /// The other side.
    Peer,
}

/// The reason why a connection ended. Callers use the reason to decide whether to reconnect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndingKind {
    /// One side no longer needs the connection. The session ended too.
    Done,
    /// The channel was lost. Connect again to resume the session.
    Lost,
    /// No frame arrived for too long. Connect again to resume the session.
    Silent,
    /// The key is not admitted, or not with this name. Connecting again cannot help until a person changes the
    /// configuration.
    Denied,
    /// The sides use different protocol versions.
    Version,
    /// The signature of the greeting is invalid.
    BadSignature,
    /// The peer does not have the expected key.
    WrongKey,
    /// This process has connected to itself.
    Myself,
    /// A connection with this peer already exists, and the existing connection is kept.
    Duplicate,
    /// A newer connection with this peer has replaced this connection.
    Replaced,
    /// A frame could not be decoded.
    Malformed,
    /// A frame violated the protocol. The session ended too.
    Violation,
    /// There are too many connections or sessions. Connect again later.
    Busy,
    /// The channel lacks a required property.
    Missing,
    /// A reason code that this version does not know.
    Other(u16),
}

impl EndingKind {
    pub(crate) const fn to_code(self) -> u16 {
        match self {
            Self::Done => 0,
            Self::Lost => 1,
            Self::Silent => 2,
            Self::Denied => 3,
            Self::Version => 4,
            Self::BadSignature => 5,
            Self::WrongKey => 6,
            Self::Myself => 7,
            Self::Duplicate => 8,
            Self::Replaced => 9,
            Self::Malformed => 10,
            Self::Violation => 11,
            Self::Busy => 12,
            Self::Missing => 13,
            Self::Other(code) => code,
        }
    }

    pub(crate) const fn from_code(code: u16) -> Self {
        match code {
            0 => Self::Done,
            1 => Self::Lost,
            2 => Self::Silent,
            3 => Self::Denied,
            4 => Self::Version,
            5 => Self::BadSignature,
            6 => Self::WrongKey,
            7 => Self::Myself,
            8 => Self::Duplicate,
            9 => Self::Replaced,
            10 => Self::Malformed,
            11 => Self::Violation,
            12 => Self::Busy,
            13 => Self::Missing,
            code => Self::Other(code),
        }
    }

    /// Whether the link session ends with the connection.
    pub(crate) const fn ends_session(self) -> bool {
        matches!(self, Self::Done | Self::Violation)
    }
}

/// How a connection ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ending {
    /// The side that ended the connection.
    pub by: Party,
    /// The reason.
    pub kind: EndingKind,
    /// The human-readable reason. If the peer ended the connection, the text comes from the peer.
    pub message: Box<str>,
}

/// The message of an [`EndingKind::Myself`] whose greeting had another incarnation.
pub(crate) const TWIN: &str = "another process has the name and the key of this one";

/// The message of an [`EndingKind::Replaced`] whose new connection has another incarnation.
pub(crate) const OUSTED: &str = "another process with this name and key took over";

impl Ending {
    /// Whether the peer closed the connection in favour of another process with our name and key.
    #[must_use]
    pub fn is_ousted(&self) -> bool {
        (self.by, self.kind) == (Party::Peer, EndingKind::Replaced) && &*self.message == OUSTED
    }

    /// Whether the peer is another process with the same name and key as this process.
    #[must_use]
    pub fn is_twin(&self) -> bool {
        self.kind == EndingKind::Myself && &*self.message == TWIN
    }
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.by {
            // The peer did not send this message: this side noticed the loss.
            _ if self.kind == EndingKind::Lost => f.write_str(&self.message),
            Party::Us => f.write_str(&self.message),
            Party::Peer => write!(f, "the peer says: {}", self.message),
        }
    }
}
