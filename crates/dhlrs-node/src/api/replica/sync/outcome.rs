//! The progress, the result and the errors of a wait for equal replicas.

use std::fmt;

use dhlrs_path::NodeName;

use crate::error::{Error, ErrorKind};

/// A replica that is equal to its peers.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Synced {
    /// The connected peers.
    pub peers: Vec<NodeName>,
    /// The hash of their common state.
    pub state_hash: [u8; 32],
    /// The peers that lack attached files, each with their number. Peers may never fetch any, so the call does not wait for
    /// them. Empty unless the call has waited for attachments.
    pub lacking_attachments: Vec<(NodeName, u64)>,
}

/// The remaining work of a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SyncProgress {
    /// Events to send and to receive; after those, files to fetch.
    pub remaining: u64,
    /// Bytes on the links to the peers since the wait began, in both directions.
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
    /// This peer has not said which events it has.
    Unreported(NodeName),
    /// The replica and a peer have different events.
    #[non_exhaustive]
    Events {
        /// The peer.
        peer: NodeName,
        /// Events that only the peer has.
        to_receive: u64,
        /// Events that the peer lacks.
        to_send: u64,
    },
    /// The replica lacks so many attached files.
    Attachments(u64),
    /// This peer has another state hash.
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
            Self::OtherState(peer) => write!(f, "{peer} has another state"),
            Self::NoAnswer(peer) => write!(f, "{peer} does not answer"),
        }
    }
}

/// Why a replica is not in sync.
#[derive(Clone, Debug)]
pub struct SyncError {
    kind: SyncErrorKind,
    message: String,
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
    /// The store of a peer has another root key. Waiting cannot help.
    OtherRoot,
    /// The replicas are equal, but this one has drafts, which no peer takes.
    Drafts,
    /// The replicas are equal, but files were attached to one bag node concurrently, and only the latest is fetched.
    ContestedAttachment,
}

impl SyncError {
    pub(super) fn new(kind: SyncErrorKind, message: String) -> Self {
        Self {
            kind,
            message,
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
            message: cause.to_string(),
            source: Some(cause),
        }
    }
}

impl fmt::Display for SyncError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for SyncError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.source.as_ref().map(|source| source as _)
    }
}

pub(super) fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
