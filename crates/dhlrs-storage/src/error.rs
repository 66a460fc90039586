//! Storage errors.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

/// Why a storage operation failed, and at which file.
///
/// [`kind`](Self::kind) tells code what it can do; the message names the file and the limit; the
/// operating system's own error is the [`source`](std::error::Error::source).
#[derive(Debug, thiserror::Error)]
pub struct StorageError {
    kind: StorageErrorKind,
    path: PathBuf,
    detail: &'static str,
    source: Option<io::Error>,
}

/// The category of a storage error, for callers to act on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum StorageErrorKind {
    /// The disk or the quota is full. Free some space, then call [`Log::reopen`](crate::Log::reopen).
    Full,
    /// The operating system refuses access. Retrying cannot help until the permissions change.
    Denied,
    /// A required file does not exist.
    Missing,
    /// Any other failure of the file system.
    Io,
    /// The data read differs from the data written. Retrying cannot help.
    Corrupt {
        /// The file offset of the first damaged byte that was found.
        offset: u64,
    },
    /// Another process has locked the data directory.
    Locked {
        /// The id of the process that holds the lock, if known.
        holder: Option<u32>,
    },
    /// A newer version of the program wrote the file. Use that version.
    VersionTooNew {
        /// The version in the file.
        found: u32,
        /// The newest version that this program reads.
        supported: u32,
    },
    /// An earlier write or sync failed. Call [`Log::reopen`](crate::Log::reopen) first.
    Poisoned,
    /// One batch, record or chunk is over its limit. Retrying cannot help.
    TooLarge {
        /// The size of the batch, record or chunk.
        bytes: u64,
        /// The maximum size.
        limit: u64,
    },
    /// The store's blob quota is exhausted. Delete some blobs, or raise the limit.
    OverQuota {
        /// The size of the blob that was refused.
        bytes: u64,
        /// The bytes that the other blobs use.
        used: u64,
        /// The limit for all blobs together.
        limit: u64,
    },
    /// A piece arrived for a blob that has not been begun. Begin the blob, and resume from the missing piece.
    NotBegun,
    /// A piece does not match the blob's hash.
    BadPiece,
    /// A store name is empty or longer than [`STORE_NAME_BYTES_MAX`](crate::STORE_NAME_BYTES_MAX).
    BadName,
    /// A checkpoint was requested at a position that is not on disk yet. Sync first.
    NotDurable {
        /// The position asked for.
        asked: u64,
        /// The last position on disk.
        durable: u64,
    },
}

impl StorageError {
    /// Returns the category of this error, for callers to act on.
    pub fn kind(&self) -> StorageErrorKind {
        self.kind
    }

    /// Returns the file or directory concerned.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns whether the stored data differs from the data that was written.
    pub fn is_damage(&self) -> bool {
        matches!(self.kind, StorageErrorKind::Corrupt { .. })
    }

    /// Returns the underlying operating system error if there is one, and otherwise wraps this error.
    pub(crate) fn into_io(self) -> io::Error {
        match self.source {
            Some(source) => source,
            None => io::Error::other(self),
        }
    }

    pub(crate) fn new(kind: StorageErrorKind, path: &Path, detail: &'static str) -> Self {
        Self {
            kind,
            path: path.to_path_buf(),
            detail,
            source: None,
        }
    }

    pub(crate) fn corrupt(path: &Path, offset: u64, detail: &'static str) -> Self {
        Self::new(StorageErrorKind::Corrupt { offset }, path, detail)
    }

    /// `action` follows the word "cannot" in the message.
    pub(crate) fn io(action: &'static str, path: &Path, source: io::Error) -> Self {
        let kind = match source.kind() {
            // Treat a file size limit (`ulimit -f`) like a full disk.
            io::ErrorKind::StorageFull
            | io::ErrorKind::QuotaExceeded
            | io::ErrorKind::FileTooLarge => StorageErrorKind::Full,
            io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
                StorageErrorKind::Denied
            }
            io::ErrorKind::NotFound => StorageErrorKind::Missing,
            _ => StorageErrorKind::Io,
        };
        Self {
            kind,
            path: path.to_path_buf(),
            detail: action,
            source: Some(source),
        }
    }
}

impl fmt::Display for StorageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (path, detail) = (self.path.display(), self.detail);
        match self.kind {
            StorageErrorKind::Full => write!(f, "disk full: cannot {detail} {path}"),
            StorageErrorKind::Denied => write!(f, "access denied: cannot {detail} {path}"),
            StorageErrorKind::Missing if self.source.is_some() => {
                write!(f, "not found: cannot {detail} {path}")
            }
            StorageErrorKind::Missing => write!(f, "{path}: {detail}"),
            StorageErrorKind::Io => write!(f, "cannot {detail} {path}"),
            StorageErrorKind::Corrupt { offset } => {
                write!(f, "{path} is damaged at byte {offset}: {detail}")
            }
            StorageErrorKind::Locked { holder: Some(pid) } => {
                write!(f, "{path} is in use by process {pid}")
            }
            StorageErrorKind::Locked { holder: None } => {
                write!(f, "{path} is in use by another process")
            }
            StorageErrorKind::VersionTooNew { found, supported } => {
                write!(
                    f,
                    "{path} has format version {found}, this program reads up to {supported}"
                )
            }
            StorageErrorKind::Poisoned => {
                write!(
                    f,
                    "{path} accepts no writes after a failed write until it is reopened"
                )
            }
            StorageErrorKind::TooLarge { bytes, limit } => {
                write!(
                    f,
                    "{detail} too large for {path}: {bytes} bytes, limit {limit}"
                )
            }
            StorageErrorKind::OverQuota { bytes, used, limit } => write!(
                f,
                "no room for a blob of {bytes} bytes in {path}: the other blobs use {used} of {limit}"
            ),
            StorageErrorKind::NotBegun | StorageErrorKind::BadPiece => {
                write!(f, "{path}: {detail}")
            }
            StorageErrorKind::BadName => write!(f, "invalid store name under {path}: {detail}"),
            StorageErrorKind::NotDurable { asked, durable } => {
                write!(
                    f,
                    "{path}: cannot write a checkpoint at {asked}: the log is on disk only up to {durable}"
                )
            }
        }
    }
}
