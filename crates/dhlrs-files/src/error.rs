//! Why an import, an export, a backup, a verification or a restore has failed.

use std::error::Error;
use std::path::Path;
use std::{fmt, io};

use dhlrs_bag::formats::{FormatError, FormatErrorKind};
use dhlrs_node::{ErrorKind, NodeError, NodeErrorKind};
use dhlrs_path::ParsePathError;
use dhlrs_storage::{StorageError, StorageErrorKind};
use dhlrs_wire::Revision;
use tokio::task::JoinError;

/// Why a call has failed: a [kind](Self::kind) for code, a message for people.
#[derive(Debug)]
pub struct FileError {
    kind: FileErrorKind,
    message: String,
    choices: Vec<String>,
    source: Option<Box<dyn Error + Send + Sync>>,
}

/// The kind of a [`FileError`], by the remedy that the caller has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileErrorKind {
    /// A request to the store has failed. [`FileError::request`] has the cause.
    Request(ErrorKind),
    /// A write of an import has failed. A repeated import duplicates nothing. [`FileError::request`] has the cause.
    ImportWrite(ErrorKind),
    /// A write of a restore has failed. [`FileError::request`] has the cause.
    #[non_exhaustive]
    RestoreWrite {
        /// The earlier state. To finish, repeat the restore at this revision.
        from: Revision,
    },
    /// A file cannot be opened, or the output cannot be written. The source is the `io::Error`.
    Io,
    /// The file to import has a fault. The source is the [`FormatError`], with its line.
    Format(FormatErrorKind),
    /// A data directory cannot be used. The source is the [`NodeError`].
    Storage(NodeErrorKind),
    /// A backup has broken off, and its target is incomplete. The source is the [`NodeError`].
    Copy(StorageErrorKind),
    /// The file or the stored branch is too large to be compared in memory.
    TooLargeToCompare,
    /// The content does not fit the address: the root of a store is a bag, and paths have limits.
    Unfit,
    /// A dry run has found a bag of the file where the store has a value.
    BagOverValue,
    /// The import is written, but a merge policy keeps another value.
    ImportOverruled,
    /// Others have changed the bag during each attempt to compare and write it.
    Contended,
    /// Nothing was replaced, because parts of the file cannot be imported.
    NothingReplaced,
    /// The table would have too many columns, or too many bytes in a row.
    TableTooLarge,
    /// The store has no bag node at this path.
    Missing,
    /// The bag node is one value, and a table needs a bag of records.
    NotATable,
    /// The node has sent an invalid label.
    InvalidAnswer,
    /// The directory is a backup that was not finished.
    IncompleteBackup,
    /// The path names no data directory.
    NoDataDirectory,
    /// The path has the directories of several members, which [`FileError::choices`] lists.
    SeveralMembers,
    /// The directory lacks the store. [`FileError::choices`] lists its stores.
    NoStore,
    /// The log lacks this revision.
    NoRevision,
    /// The log lacks the times of its changes around this time.
    NoTimes,
    /// The log does not reach back to the wanted state.
    HistoryGone,
    /// The log cannot be read, and the directory lacks the key that a replicated store needs.
    NoIdentity,
    /// This version cannot read the log.
    UnreadableLog,
    /// The target of a backup lies in the data directory.
    TargetInside,
    /// The target of a backup is a file, or a directory with content.
    TargetNotEmpty,
    /// The directory to verify lacks the file that marks a data directory.
    NoFormatFile,
    /// The store is a mirror or a rule store, so the branch is restored at its source.
    FollowsOthers,
    /// The path has a position, which may have named another bag node in the earlier state.
    PathByPosition,
    /// The earlier state lacks the branch.
    MissingThen,
    /// The branch is a session, a lock or a kept entry of a running process.
    HeldByProcesses,
    /// The branch cannot be restored as a whole. Restore its children one by one.
    Unrestorable,
    /// The branch is written, but a merge policy keeps another value.
    RestoreOverruled,
    /// The directory is that of a member, and this build lacks the feature `cluster`.
    NeedsFeature,
    /// This library has a defect.
    Bug,
}

impl FileError {
    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> FileErrorKind {
        self.kind
    }

    /// The failed request, which knows its refusal and whether its outcome is unknown. `None`: the error has another cause.
    #[must_use]
    pub fn request(&self) -> Option<&dhlrs_node::Error> {
        self.source.as_ref()?.downcast_ref()
    }

    /// The directories or stores that the caller can name instead. Empty for most kinds.
    #[must_use]
    pub fn choices(&self) -> &[String] {
        &self.choices
    }

    pub(crate) fn new(kind: FileErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            choices: Vec::new(),
            source: None,
        }
    }

    /// An error with the message of its cause.
    pub(crate) fn of(kind: FileErrorKind, cause: impl Error + Send + Sync + 'static) -> Self {
        Self::new(kind, cause.to_string()).caused_by(cause)
    }

    pub(crate) fn unreadable(file: &Path, cause: io::Error) -> Self {
        Self::from(cause).at("cannot be read").at(file.display())
    }

    /// The error of a task that has panicked.
    pub(crate) fn broke_off(task: &str, cause: &JoinError) -> Self {
        Self::new(
            FileErrorKind::Bug,
            format!("{task} failed unexpectedly: {cause}"),
        )
    }

    pub(crate) fn caused_by(mut self, cause: impl Error + Send + Sync + 'static) -> Self {
        self.source = Some(Box::new(cause));
        self
    }

    /// Puts `place: ` before the message.
    pub(crate) fn at(mut self, place: impl fmt::Display) -> Self {
        self.message = format!("{place}: {}", self.message);
        self
    }

    pub(crate) fn with_kind(self, kind: FileErrorKind) -> Self {
        Self { kind, ..self }
    }

    pub(crate) fn with_choices(self, choices: Vec<String>) -> Self {
        Self { choices, ..self }
    }
}

impl From<dhlrs_node::Error> for FileError {
    fn from(cause: dhlrs_node::Error) -> Self {
        Self::of(FileErrorKind::Request(cause.kind()), cause)
    }
}

impl From<ParsePathError> for FileError {
    fn from(cause: ParsePathError) -> Self {
        dhlrs_node::Error::from(cause).into()
    }
}

impl From<io::Error> for FileError {
    fn from(cause: io::Error) -> Self {
        Self::of(FileErrorKind::Io, cause)
    }
}

impl From<FormatError> for FileError {
    fn from(cause: FormatError) -> Self {
        Self::of(FileErrorKind::Format(cause.kind()), cause)
    }
}

impl From<StorageError> for FileError {
    fn from(cause: StorageError) -> Self {
        let cause = NodeError::from(cause);
        Self::of(FileErrorKind::Storage(cause.kind()), cause)
    }
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl Error for FileError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.source.as_deref().map(|source| source as _)
    }
}
