//! Why a member failed to start, or has stopped.

use std::error::Error;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use dhlrs_storage::{StorageError, StorageErrorKind};

/// The category of a [`RaftError`], which determines the remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RaftErrorKind {
    /// A file system operation failed. Free some space or grant access, then restart.
    Storage,
    /// The log is damaged. Delete the directory: the process joins as a new member.
    Damaged,
    /// The directory holds something other than this member's logs.
    Config,
    /// Another process has the same member id. Delete the copied directory.
    Copied,
    /// The store cannot apply an entry. Upgrade this member.
    Unreadable,
    /// The operating system cannot provide random bytes.
    Entropy,
    /// The member was closed, or its node has stopped.
    Closed,
}

/// Why a member failed to start, or has stopped.
#[derive(Clone, Debug)]
pub struct RaftError {
    kind: RaftErrorKind,
    message: String,
    source: Option<Arc<StorageError>>,
}

impl RaftError {
    pub(crate) fn new(kind: RaftErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            source: None,
        }
    }

    pub(crate) fn closed() -> Self {
        Self::new(RaftErrorKind::Closed, "the member has stopped")
    }

    pub(crate) fn copied(other: impl fmt::Display) -> Self {
        let message = format!(
            "{other} has the same member id as this process, so one of their directories is a copy of the other. Delete the \
             copy, and start both again"
        );
        Self::new(RaftErrorKind::Copied, message)
    }

    pub(crate) fn damaged(dir: &Path, what: impl fmt::Display) -> Self {
        let message = format!(
            "the log of this member is damaged: {what}. If most of the other members run, delete the directory {}; the \
             process then joins as a new member. Otherwise keep it, and recover from another member or a backup",
            dir.display()
        );
        Self::new(RaftErrorKind::Damaged, message)
    }

    /// Wraps an error that occurred while opening the log in `dir`.
    pub(crate) fn opening(dir: &Path, error: StorageError) -> Self {
        match error.kind() {
            StorageErrorKind::Corrupt { .. } | StorageErrorKind::Missing => {
                let damaged = Self::damaged(dir, &error);
                let source = Some(Arc::new(error));
                Self { source, ..damaged }
            }
            _ => error.into(),
        }
    }

    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> RaftErrorKind {
        self.kind
    }
}

impl From<StorageError> for RaftError {
    fn from(error: StorageError) -> Self {
        let message = match error.source() {
            Some(cause) => format!("{error}: {cause}"),
            None => error.to_string(),
        };
        Self {
            kind: RaftErrorKind::Storage,
            message,
            source: Some(Arc::new(error)),
        }
    }
}

impl fmt::Display for RaftError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl Error for RaftError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.source.as_deref().map(|source| source as _)
    }
}
