//! Why a command failed: a kind and an exit code for scripts, a message and a hint for people.

mod cluster;
pub(crate) mod files;
pub(crate) mod refusal;
mod wording;

use std::error::Error;
use std::fmt;

use dhlrs::NodeErrorKind;
use dhlrs_wire::RefusalKind;
use tokio::task::JoinError;

/// The exit code of the program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Exit {
    /// The command succeeded.
    Done = 0,
    /// The requested item does not exist, or a check failed.
    Missing = 1,
    /// An argument, an input file or a value is invalid.
    Usage = 2,
    /// The request was understood but refused.
    Refused = 3,
    /// No node responded, and nothing was changed.
    Unreachable = 4,
    /// A write was sent, and may or may not have been applied.
    OutcomeUnknown = 5,
    /// The command was interrupted by Ctrl-C.
    Interrupted = 130,
}

/// The machine-readable category of a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum FailureKind {
    /// The command line is invalid.
    Usage,
    /// An address is malformed.
    BadAddress,
    /// A VALUE argument or an imported cell cannot be stored.
    BadValue,
    /// An input file has invalid content.
    BadInput,
    /// The configuration file is invalid.
    BadConfig,
    /// A file could not be read or written.
    File,
    /// The key file is corrupt, or readable by other users.
    Identity,
    /// There is nothing at the address.
    Missing,
    /// A check performed by the command failed.
    CheckFailed,
    /// The `--via` node does not respond, or the connection to it was lost.
    Unreachable,
    /// A node refused the request.
    Refused(RefusalKind),
    /// A write was sent, and may or may not have been applied.
    OutcomeUnknown,
    /// The command was interrupted by Ctrl-C.
    Interrupted,
    /// A node cannot start, or cannot reach any peer.
    Node(NodeErrorKind),
    /// The program reading standard output has closed the pipe. No message is printed.
    OutputClosed,
    /// An internal error.
    Bug,
}

/// The error of a failed command. `Display` prints the message without the hint.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    kind: FailureKind,
    message: String,
    hint: Option<String>,
    source: Option<Box<dyn Error + Send + Sync>>,
}

impl FailureKind {
    /// The name used in `{"error":{"kind":…}}`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Usage => "usage",
            Self::BadAddress => "bad_address",
            Self::BadValue => "bad_value",
            Self::BadInput => "bad_input",
            Self::BadConfig => "bad_config",
            Self::File => "file",
            Self::Identity => "identity",
            Self::Missing => "missing",
            Self::CheckFailed => "check_failed",
            Self::Unreachable => "unreachable",
            Self::Refused(kind) => kind.name(),
            Self::OutcomeUnknown => "outcome_unknown",
            Self::Interrupted => "interrupted",
            Self::Node(kind) => kind.name(),
            Self::OutputClosed => "output_closed",
            Self::Bug => "bug",
        }
    }

    /// The exit code for this kind of failure.
    #[must_use]
    pub const fn exit(self) -> Exit {
        match self {
            Self::Usage
            | Self::BadAddress
            | Self::BadValue
            | Self::BadInput
            | Self::BadConfig
            | Self::File
            | Self::Identity => Exit::Usage,
            Self::Missing | Self::CheckFailed => Exit::Missing,
            Self::Unreachable => Exit::Unreachable,
            Self::Refused(kind) => refusal::exit(kind),
            Self::OutcomeUnknown => Exit::OutcomeUnknown,
            Self::Interrupted => Exit::Interrupted,
            Self::Node(kind) => refusal::node_exit(kind),
            Self::OutputClosed => Exit::Done,
            Self::Bug => Exit::Refused,
        }
    }
}

impl Failure {
    /// Creates a failure without a hint.
    #[must_use]
    pub fn new(kind: FailureKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: wording::with_options(message.into()),
            hint: None,
            source: None,
        }
    }

    /// Adds a hint that tells the user how to fix the problem.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Attaches the underlying cause, which `Error::source` returns.
    #[must_use]
    pub fn caused_by(mut self, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        self.source = Some(source.into());
        self
    }

    /// Replaces the message.
    pub(crate) fn with_message(self, message: String) -> Self {
        let message = wording::with_options(message);
        Self { message, ..self }
    }

    /// Prefixes the message with a location, such as a file name, and a colon.
    #[must_use]
    pub fn at(mut self, place: impl fmt::Display) -> Self {
        self.message = format!("{place}: {}", self.message);
        self
    }

    /// The machine-readable category.
    #[must_use]
    pub const fn kind(&self) -> FailureKind {
        self.kind
    }

    /// The hint for the user, if any.
    #[must_use]
    pub fn hint_text(&self) -> Option<&str> {
        self.hint.as_deref()
    }

    /// Formats as `{"error":{"kind","message","hint"}}`. A missing hint is null.
    #[must_use]
    pub fn to_json(&self) -> String {
        dhlrs_json::error_json(self.kind.name(), &self.message, self.hint_text())
    }

    /// Formats as `error: MESSAGE`, with the hint on a second line.
    #[must_use]
    pub fn to_text(&self) -> String {
        match &self.hint {
            Some(hint) => format!("error: {}\nhint: {hint}", self.message),
            None => format!("error: {}", self.message),
        }
    }
}

/// Builds the failure to report when a task has panicked.
pub(crate) fn broke_off(what: &str, cause: &JoinError) -> Failure {
    Failure::new(
        FailureKind::Bug,
        format!("{what} failed unexpectedly: {cause}"),
    )
    .hint("this is a bug in dhlrs; please report it")
}
