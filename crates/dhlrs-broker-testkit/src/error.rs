//! The error type of this crate.

use std::path::Path;
use std::{fmt, io};

/// A server could not be started, stopped or found; the message says which, and what to do.
#[derive(Debug, thiserror::Error)]
pub struct BrokerError {
    message: String,
    source: Option<io::Error>,
}

impl BrokerError {
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            source: None,
        }
    }

    pub(crate) fn io(doing: &str, path: &Path, source: io::Error) -> Self {
        Self {
            message: format!("{doing} {}", path.display()),
            source: Some(source),
        }
    }
}

impl fmt::Display for BrokerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.source {
            Some(source) => write!(f, "{}: {source}", self.message),
            None => f.write_str(&self.message),
        }
    }
}
