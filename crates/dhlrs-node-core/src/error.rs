//! The errors of calls, nodes and connections.

mod chain;

use std::error::Error as StdError;
use std::fmt;
use std::sync::Arc;

use dhlrs_bag::TypedError;
use dhlrs_link::Ending;
use dhlrs_path::ParsePathError;
use dhlrs_resolver::{ResolveError, ResolveErrorKind};
use dhlrs_storage::{StorageError, StorageErrorKind};
use dhlrs_transport::{TransportError, TransportErrorKind, TransportUrl};
use dhlrs_wire::{Refusal, RefusalCause, RefusalKind};

pub use chain::unrepeated;

type Cause = Arc<dyn StdError + Send + Sync>;

/// The error of a read, a write or a watch, with a [kind](Self::kind) for code and a human-readable message.
#[derive(Clone, Debug)]
pub struct Error {
    kind: ErrorKind,
    message: String,
    outcome_unknown: bool,
    /// The refusal, if it names a cause or an edit.
    details: Option<Box<Refusal>>,
    source: Option<Cause>,
}

/// The category of an [`Error`], which determines what the caller can do about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// A store or a process on the route refused the request. The [`RefusalKind`] gives the reason.
    Refused(RefusalKind),
    /// The string is not a valid path, pattern or label. No request was sent.
    BadPath,
    /// The node was shut down or dropped, or has failed: see `Node::stopped`.
    Closed,
    /// The operation is supported only for a store of this process.
    NotLocal,
    /// The peer's answer does not match the request.
    Unexpected,
    /// The subscription was refused because there are too many subscriptions.
    Subscribe,
    /// The derived value cannot be defined; the source is a `DefinitionError`.
    Define,
    /// The event's kind or payload is invalid. No request was sent.
    BadEvent,
    /// The attached content cannot be read, or the fetched content cannot be written. The source is the `io::Error`.
    Io,
    /// The bag node cannot be converted to the requested type, or a value cannot be represented as a tree. For serde
    /// types, the source is a [`TypedError`].
    WrongType,
    /// A batch has skipped bag nodes, and **has applied its other edits**. The source is the error of the first skipped
    /// edit.
    Skipped {
        /// The number of skipped bag nodes.
        nodes: u64,
    },
}

impl ErrorKind {
    /// The kind's name, as programs see it in JSON: `no_route`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Refused(kind) => kind.name(),
            Self::BadPath => "bad_path",
            Self::Closed => "closed",
            Self::NotLocal => "not_local",
            Self::Unexpected => "unexpected",
            Self::Subscribe => "subscribe",
            Self::Define => "define",
            Self::BadEvent => "bad_event",
            Self::Io => "io",
            Self::WrongType => "wrong_type",
            Self::Skipped { .. } => "skipped",
        }
    }
}

impl Error {
    #[doc(hidden)]
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            outcome_unknown: false,
            details: None,
            source: None,
        }
    }

    #[doc(hidden)]
    pub fn caused_by(kind: ErrorKind, source: impl StdError + Send + Sync + 'static) -> Self {
        Self {
            kind,
            message: source.to_string(),
            outcome_unknown: false,
            details: None,
            source: Some(Arc::new(source)),
        }
    }

    #[doc(hidden)]
    pub fn closed() -> Self {
        Self::new(ErrorKind::Closed, "the node has stopped")
    }

    #[doc(hidden)]
    pub fn unexpected() -> Self {
        let message = "the store's answer does not match the request";
        Self::new(ErrorKind::Unexpected, message)
    }

    /// The error of a batch that has skipped bag nodes. `first` is `None` if the store no longer has the reasons.
    pub(crate) fn skipped(nodes: u64, first: Option<&Refusal>) -> Self {
        let plural = if nodes == 1 { "" } else { "s" };
        let reason = first.map_or_else(String::new, |first| {
            format!("; the first: {}", first.message())
        });
        let message = format!(
            "the batch has skipped {nodes} bag node{plural}, and applied its other edits{reason}"
        );
        Self {
            source: first.map(|first| Arc::new(Self::from(first.clone())) as Cause),
            ..Self::new(ErrorKind::Skipped { nodes }, message)
        }
    }

    #[doc(hidden)]
    pub fn with_unknown_outcome(mut self) -> Self {
        self.outcome_unknown = true;
        self
    }

    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// The kind of refusal. `None`: the error is not a refusal.
    #[must_use]
    pub fn refusal(&self) -> Option<RefusalKind> {
        match self.kind {
            ErrorKind::Refused(kind) => Some(kind),
            _ => None,
        }
    }

    /// Returns the specific cause of a refusal, if its kind has several possible causes.
    #[doc(hidden)]
    #[must_use]
    pub fn refusal_cause(&self) -> Option<RefusalCause> {
        self.details.as_ref()?.specific_cause()
    }

    /// Whether a [check](crate::StoreOptions::check) has refused the write. The refusal's kind is `Invalid`.
    #[must_use]
    pub fn is_failed_check(&self) -> bool {
        self.refusal_cause() == Some(RefusalCause::FailedCheck)
    }

    /// The index of the refused edit of a transaction, counted from 0. `None`: the error concerns the whole call.
    #[must_use]
    pub fn refused_edit(&self) -> Option<usize> {
        self.details.as_ref()?.edit()
    }

    /// Whether the error is temporary, so that a retry of the read may succeed.
    #[doc(hidden)]
    #[must_use]
    pub fn is_outage(&self) -> bool {
        use RefusalKind::{NoRoute, Overloaded, SnapshotExpired, Timeout, Unavailable};
        matches!(
            self.refusal(),
            Some(NoRoute | Overloaded | SnapshotExpired | Timeout | Unavailable)
        )
    }

    /// A description of the failure and where it occurred, without the kind.
    #[must_use]
    pub fn message(&self) -> &str {
        &self.message
    }

    /// The error that this one wraps, for a downcast. [`source`](std::error::Error::source) skips it if the message repeats it.
    #[must_use]
    pub fn get_ref(&self) -> Option<&(dyn StdError + 'static)> {
        self.source.as_deref().map(|source| source as _)
    }

    /// Whether a write was sent, and may have been applied despite the error.
    #[must_use]
    pub fn outcome_unknown(&self) -> bool {
        self.outcome_unknown
    }

    /// Returns the error without the index of the refused edit.
    #[doc(hidden)]
    #[must_use]
    pub fn without_edit(self) -> Self {
        match self.details.as_deref() {
            Some(refusal) if refusal.edit().is_some() => refusal.without_edit().into(),
            _ => self,
        }
    }

    /// Returns the index of the refused edit in its write.
    #[doc(hidden)]
    #[must_use]
    pub fn edit(&self) -> Option<usize> {
        self.details.as_deref()?.edit()
    }
}

impl From<dhlrs_document::PlanError> for Error {
    fn from(error: dhlrs_document::PlanError) -> Self {
        match error.kind {
            dhlrs_document::PlanErrorKind::WrongType => {
                Self::new(ErrorKind::WrongType, error.message)
            }
            _ => Refusal::from(error).into(),
        }
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Self {
            kind: ErrorKind::Refused(refusal.kind()),
            message: refusal.message().to_owned(),
            outcome_unknown: refusal.outcome_unknown(),
            details: (refusal.edit().is_some() || refusal.specific_cause().is_some())
                .then(|| Box::new(refusal)),
            source: None,
        }
    }
}

impl From<ParsePathError> for Error {
    fn from(error: ParsePathError) -> Self {
        Self::caused_by(ErrorKind::BadPath, error)
    }
}

impl From<TypedError> for Error {
    fn from(error: TypedError) -> Self {
        Self::caused_by(ErrorKind::WrongType, error)
    }
}

/// Lets a resolver use `?` on the calls of a store.
impl From<Error> for ResolveError {
    fn from(error: Error) -> Self {
        let kind = if error.is_outage() {
            ResolveErrorKind::Unavailable
        } else {
            ResolveErrorKind::Failed
        };
        Self::new(kind, &error.message)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl StdError for Error {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        // These kinds promise the type of their source.
        if matches!(
            self.kind,
            ErrorKind::Define | ErrorKind::WrongType | ErrorKind::Skipped { .. }
        ) {
            return self.get_ref();
        }
        unrepeated(&self.message, self.get_ref())
    }
}

/// The error of a node that cannot start or cannot reach a neighbour.
#[derive(Clone, Debug)]
pub struct NodeError {
    kind: NodeErrorKind,
    message: String,
    source: Option<Cause>,
    ending: Option<Ending>,
    url: Option<Box<TransportUrl>>,
}

/// The category of a [`NodeError`], which determines what the operator can do about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum NodeErrorKind {
    /// Another process listens at this address. Choose another port; 0 selects any free port.
    PortTaken,
    /// The transport cannot listen at this URL.
    Listen,
    /// The URL is malformed, or invalid for its transport.
    BadUrl,
    /// No transport is registered for the URL's scheme.
    UnknownScheme,
    /// A listener that other machines can reach needs a list of keys that may connect.
    NotLoopbackWithoutAllow,
    /// The options of a transport are missing, unreadable or contradict each other.
    Transport,
    /// Another process has locked the data directory.
    Locked,
    /// The data directory, or a file in it, cannot be written or read.
    NotWritable,
    /// The disk is full.
    DiskFull,
    /// A newer program wrote the data directory.
    VersionTooNew,
    /// The data directory is damaged, or holds data that no store wrote.
    Corrupt,
    /// Any other failure of the file system.
    Storage,
    /// The identity file cannot be read or written, or contains no key.
    Identity,
    /// A store's options, a resolver or a binding is invalid.
    Config,
    /// The operating system cannot provide random bytes.
    Entropy,
    /// The peer does not answer, or not in time. The node keeps retrying.
    Unreachable,
    /// The peer does not admit this key or name, or one side does not trust the other.
    Denied,
    /// The peer is not the expected key or process.
    WrongPeer,
    /// The peer is not a dhlrs node, or runs an incompatible version.
    WrongProtocol,
    /// The node was shut down or dropped, or has failed: see `Node::stopped`.
    Closed,
    /// The access file cannot be used.
    Access,
    /// An invitation is damaged, used or expired, or is incompatible with the data directory.
    Invitation,
}

impl NodeErrorKind {
    /// Whether a retry may succeed without any other change.
    #[must_use]
    pub fn is_transient(self) -> bool {
        matches!(self, Self::Unreachable)
    }

    /// The kind's name, as programs see it in JSON: `port_taken`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::PortTaken => "port_taken",
            Self::Listen => "listen",
            Self::BadUrl => "bad_url",
            Self::UnknownScheme => "unknown_scheme",
            Self::NotLoopbackWithoutAllow => "not_loopback_without_allow",
            Self::Transport => "transport",
            Self::Locked => "locked",
            Self::NotWritable => "not_writable",
            Self::DiskFull => "disk_full",
            Self::VersionTooNew => "version_too_new",
            Self::Corrupt => "corrupt",
            Self::Storage => "storage",
            Self::Identity => "identity",
            Self::Config => "config",
            Self::Entropy => "entropy",
            Self::Unreachable => "unreachable",
            Self::Denied => "denied",
            Self::WrongPeer => "wrong_peer",
            Self::WrongProtocol => "wrong_protocol",
            Self::Access => "access",
            Self::Invitation => "invitation",
            Self::Closed => "closed",
        }
    }
}

impl NodeError {
    #[doc(hidden)]
    pub fn new(kind: NodeErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            source: None,
            ending: None,
            url: None,
        }
    }

    #[doc(hidden)]
    pub fn caused_by(
        kind: NodeErrorKind,
        message: impl Into<String>,
        source: impl StdError + Send + Sync + 'static,
    ) -> Self {
        Self {
            kind,
            message: message.into(),
            source: Some(Arc::new(source)),
            ending: None,
            url: None,
        }
    }

    pub(crate) fn with_ending(mut self, ending: Ending) -> Self {
        self.ending = Some(ending);
        self
    }

    pub(crate) fn at(mut self, url: &TransportUrl) -> Self {
        self.url = Some(Box::new(url.clone()));
        self
    }

    /// The URL at which a transport has failed to connect or to listen.
    #[doc(hidden)]
    #[must_use]
    pub fn url(&self) -> Option<&TransportUrl> {
        self.url.as_deref()
    }

    /// How the connection ended. `None`: the error is not about a connection that was opened.
    #[doc(hidden)]
    #[must_use]
    pub fn ending(&self) -> Option<&Ending> {
        self.ending.as_ref()
    }

    pub(crate) fn closed() -> Self {
        Self::new(NodeErrorKind::Closed, "the node has stopped")
    }

    pub(crate) fn listening(error: TransportError) -> Self {
        let kind = match error.kind() {
            TransportErrorKind::AddressInUse => NodeErrorKind::PortTaken,
            TransportErrorKind::BadUrl => NodeErrorKind::BadUrl,
            TransportErrorKind::UnknownScheme => NodeErrorKind::UnknownScheme,
            TransportErrorKind::BadOptions => NodeErrorKind::Transport,
            _ => NodeErrorKind::Listen,
        };
        Self::caused_by(kind, format!("cannot listen: {error}"), error)
    }

    #[doc(hidden)]
    pub fn connecting(error: TransportError) -> Self {
        let kind = match error.kind() {
            TransportErrorKind::Denied => NodeErrorKind::Denied,
            TransportErrorKind::WrongProtocol | TransportErrorKind::Malformed => {
                NodeErrorKind::WrongProtocol
            }
            TransportErrorKind::BadUrl => NodeErrorKind::BadUrl,
            TransportErrorKind::UnknownScheme => NodeErrorKind::UnknownScheme,
            TransportErrorKind::BadOptions => NodeErrorKind::Transport,
            _ => NodeErrorKind::Unreachable,
        };
        Self::caused_by(kind, error.to_string(), error)
    }

    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> NodeErrorKind {
        self.kind
    }

    /// A description of the failure and where it occurred.
    #[must_use]
    pub fn message(&self) -> &str {
        &self.message
    }

    /// The error that this one wraps, for a downcast. [`source`](std::error::Error::source) skips it if the message repeats it.
    #[must_use]
    pub fn get_ref(&self) -> Option<&(dyn StdError + 'static)> {
        self.source.as_deref().map(|source| source as _)
    }
}

impl From<StorageError> for NodeError {
    fn from(error: StorageError) -> Self {
        let kind = match error.kind() {
            StorageErrorKind::Locked { .. } => NodeErrorKind::Locked,
            StorageErrorKind::Denied => NodeErrorKind::NotWritable,
            StorageErrorKind::Full => NodeErrorKind::DiskFull,
            StorageErrorKind::VersionTooNew { .. } => NodeErrorKind::VersionTooNew,
            StorageErrorKind::Corrupt { .. } => NodeErrorKind::Corrupt,
            // The directory lacks a required file; the operating system reported no error.
            StorageErrorKind::Missing if std::error::Error::source(&error).is_none() => {
                NodeErrorKind::Corrupt
            }
            StorageErrorKind::BadName => NodeErrorKind::Config,
            _ => NodeErrorKind::Storage,
        };
        let message = match std::error::Error::source(&error) {
            Some(source) => format!("{error}: {source}"),
            None => error.to_string(),
        };
        Self::caused_by(kind, message, error)
    }
}

impl fmt::Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl StdError for NodeError {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        unrepeated(&self.message, self.get_ref())
    }
}

/// Converts an error to the refusal that a remote caller gets.
#[must_use]
pub fn refusal_of(error: &Error) -> Refusal {
    let refusal = Refusal::new(error.refusal().unwrap_or(RefusalKind::Unavailable), error)
        .with_cause(error.refusal_cause());
    if error.outcome_unknown() {
        refusal.with_unknown_outcome()
    } else {
        refusal
    }
}
