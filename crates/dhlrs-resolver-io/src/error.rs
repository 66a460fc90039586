//! The errors of the IO resolvers.

use std::error::Error;
use std::fmt;

use dhlrs_resolver::{ResolveError, ResolveErrorKind};

/// A resolver failed to read its source, or its configuration is invalid.
#[derive(Debug, thiserror::Error)]
pub struct IoError {
    kind: IoErrorKind,
    message: String,
    source: Option<Box<dyn Error + Send + Sync>>,
}

/// The kind of an [`IoError`], which indicates how the caller can respond.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum IoErrorKind {
    /// The configuration is invalid.
    Config,
    /// A parameter is missing or is not a string.
    Parameter,
    /// The configuration does not allow access to this variable, host or address, or the path escapes the root.
    NotAllowed,
    /// The requested resource does not exist.
    NotFound,
    /// The data exceeds a size limit.
    TooLarge,
    /// The operation timed out.
    Timeout,
    /// The server is unreachable, or closed the connection early. A retry may succeed.
    Unavailable,
    /// The server responded with an unsuccessful status.
    Status,
    /// The content does not have the requested format.
    BadContent,
    /// The operating system reported an error.
    Io,
}

impl IoError {
    pub(crate) fn new(kind: IoErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            source: None,
        }
    }

    pub(crate) fn because(mut self, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        self.source = Some(source.into());
        self
    }

    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> IoErrorKind {
        self.kind
    }
}

impl fmt::Display for IoError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        match &self.source {
            Some(source) => write!(f, ": {source}"),
            None => Ok(()),
        }
    }
}

impl From<IoError> for ResolveError {
    fn from(error: IoError) -> Self {
        let kind = match error.kind {
            IoErrorKind::NotAllowed => ResolveErrorKind::Denied,
            IoErrorKind::Parameter => ResolveErrorKind::MissingAttribute,
            IoErrorKind::TooLarge => ResolveErrorKind::TooLarge,
            IoErrorKind::Timeout => ResolveErrorKind::Timeout,
            IoErrorKind::Unavailable => ResolveErrorKind::Unavailable,
            _ => ResolveErrorKind::Failed,
        };
        Self::new(kind, &error.to_string()).with_source(error)
    }
}
