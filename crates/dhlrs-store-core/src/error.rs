//! Errors of a store's log and configuration.

use std::error::Error;
use std::fmt;

/// The cause of a [`StoreError`], for code that handles it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreErrorKind {
    /// The log contains data that no store has written. Verify the data directory.
    Corrupt,
    /// A record or a part of a checkpoint exceeds its limit.
    TooLarge,
    /// The configuration is invalid.
    Config,
    /// The store has a kind that this build lacks.
    Feature,
}

/// An invalid log or an invalid configuration.
#[derive(Debug, thiserror::Error)]
pub struct StoreError {
    kind: StoreErrorKind,
    what: String,
    source: Option<Box<dyn Error + Send + Sync>>,
}

impl StoreError {
    pub fn new(kind: StoreErrorKind, what: impl Into<String>) -> Self {
        Self {
            kind,
            what: what.into(),
            source: None,
        }
    }

    pub fn with_source(
        kind: StoreErrorKind,
        what: &str,
        source: impl Error + Send + Sync + 'static,
    ) -> Self {
        Self {
            kind,
            what: what.to_owned(),
            source: Some(Box::new(source)),
        }
    }

    /// Returns the cause of the error, for code that handles it.
    #[must_use]
    pub fn kind(&self) -> StoreErrorKind {
        self.kind
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            StoreErrorKind::Corrupt => {
                write!(f, "the store's log cannot be replayed: {}", self.what)?
            }
            StoreErrorKind::TooLarge => write!(f, "too large: {}", self.what)?,
            StoreErrorKind::Config | StoreErrorKind::Feature => write!(f, "{}", self.what)?,
        }
        match &self.source {
            Some(source) => write!(f, ": {source}"),
            None => Ok(()),
        }
    }
}
