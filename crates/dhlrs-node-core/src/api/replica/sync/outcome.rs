//! The progress, the result and the errors of waiting for replicas to synchronise.

use std::fmt;

use dhlrs_path::NodeName;
use dhlrs_wire::Note;

use crate::error::{Error, ErrorKind};

/// A replica that has the same state as its peers.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Synced {
    /// The connected peers.
    pub peers: Vec<NodeName>,
    /// The hash of their common state.
    pub state_hash: [u8; 32],
    /// The peers that lack attached files, each with the number of files that it lacks. Peers may never fetch the
    /// files, so the call does not wait for them. Empty unless the call has waited for attachments.
    pub lacking_attachments: Vec<(NodeName, u64)>,
    /// A note if this replica has files that no connected peer has, and only radios and browsers are connected.
    pub notes: Vec<Note>,
}

/// The remaining work of a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SyncProgress {
    /// The number of events left to send and receive. Once no events are left, the number of files left to fetch.
    pub remaining: u64,
    /// Bytes transferred on the links to the peers since the wait began, in both directions.
    pub moved_bytes: u64,
    /// The first reason why the wait continues.
    pub obstacle: SyncObstacle,
}

/// A reason why a replica is not in sync yet.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SyncObstacle {
    /// No peer is connected.
    NoPeer,
    /// This peer has not reported which events it has.
    Unreported(NodeName),
    /// The replica and a peer have different events.
    #[non_exhaustive]
    Events {
        /// The peer.
        peer: NodeName,
        /// The number of events that only the peer has.
        to_receive: u64,
        /// The number of events that the peer lacks.
        to_send: u64,
    },
    /// The replica lacks this many attached files.
    Attachments(u64),
    /// This peer has a different state hash.
    OtherState(NodeName),
    /// This peer does not answer the request for its state hash.
    NoAnswer(NodeName),
}

impl fmt::Display for SyncObstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoPeer => f.write_str("no peer is connected"),
            Self::Unreported(peer) => write!(
                f,
                "{peer} has not reported its changes: it may have no replicated store of this name"
            ),
            Self::Events {
                peer,
                to_receive,
                to_send,
            } => write!(
                f,
                "{peer}: {} to receive, {to_send} to send",
                counted(*to_receive, "event")
            ),
            Self::Attachments(files) => write!(f, "{} to fetch", counted(*files, "attachment")),
            Self::OtherState(peer) => write!(f, "{peer} has a different state"),
            Self::NoAnswer(peer) => write!(f, "{peer} does not answer"),
        }
    }
}

/// Why a replica is not in sync.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct SyncError {
    kind: SyncErrorKind,
    message: Box<str>,
    source: Option<Error>,
}

/// The kind of a [`SyncError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum SyncErrorKind {
    /// A request to the replica has failed. The source is the [`Error`].
    Request(ErrorKind),
    /// No peer was connected at the timeout.
    NoPeer,
    /// The exchange has made no progress within the timeout.
    #[non_exhaustive]
    Stalled {
        /// Whether a peer is behind a slow link, such as a radio.
        has_slow_link: bool,
    },
    /// The store of a peer has a different root key. Waiting cannot help.
    OtherRoot,
    /// The replicas are equal, but this one has drafts, which are not replicated.
    Drafts,
    /// The control log of a peer has forked from that of this replica. Waiting cannot help.
    Forked,
    /// The replicas are equal, but no peer takes a file that only this one has.
    Files,
}

impl SyncError {
    pub(super) fn new(kind: SyncErrorKind, message: String) -> Self {
        Self {
            kind,
            message: message.into(),
            source: None,
        }
    }

    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> SyncErrorKind {
        self.kind
    }
}

impl From<Error> for SyncError {
    fn from(cause: Error) -> Self {
        Self {
            kind: SyncErrorKind::Request(cause.kind()),
            message: cause.to_string().into(),
            source: Some(cause),
        }
    }
}

pub(super) fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
