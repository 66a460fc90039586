//! The error of a bridge.

use std::error::Error;
use std::path::Path;

/// Why a bridge cannot start or continue: a [kind](Self::kind) for code, a message for people.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct BridgeError {
    kind: BridgeErrorKind,
    message: String,
    source: Option<Box<dyn Error + Send + Sync>>,
}

/// The part that has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BridgeErrorKind {
    /// The directory cannot be read or written.
    Directory,
    /// Another bridge uses the directory.
    InUse,
    /// The path is invalid for a bridge: it must not contain an index or a query.
    BadPath,
    /// The store cannot be watched. The source is the [`Error`](dhlrs_node_core::Error) of the node.
    Store,
}

impl BridgeError {
    pub(crate) fn new(kind: BridgeErrorKind, message: String) -> Self {
        let source = None;
        Self {
            kind,
            message,
            source,
        }
    }

    pub(crate) fn caused_by(
        kind: BridgeErrorKind,
        cause: impl Error + Send + Sync + 'static,
    ) -> Self {
        Self {
            kind,
            message: cause.to_string(),
            source: Some(Box::new(cause)),
        }
    }

    pub(crate) fn file(file: &Path, cause: std::io::Error) -> Self {
        Self {
            message: format!("{}: {cause}", file.display()),
            ..Self::caused_by(BridgeErrorKind::Directory, cause)
        }
    }

    /// The part that has failed.
    #[must_use]
    pub fn kind(&self) -> BridgeErrorKind {
        self.kind
    }
}
