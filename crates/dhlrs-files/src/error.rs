//! Why an import, an export, a backup, a verification or a restore has failed.

use std::error::Error;
use std::path::Path;
use std::{fmt, io};

use dhlrs_bag::formats::{FormatError, FormatErrorKind};
use dhlrs_node_core::{ErrorKind, NodeError, NodeErrorKind};
use dhlrs_path::ParsePathError;
use dhlrs_storage::{StorageError, StorageErrorKind};
use dhlrs_wire::Revision;
use tokio::task::JoinError;

/// Why a call has failed: a [kind](Self::kind) for code, a message for people.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct FileError {
    kind: FileErrorKind,
    message: String,
    choices: Vec<String>,
    source: Option<Box<dyn Error + Send + Sync>>,
}

/// The kind of a [`FileError`], which determines what the caller can do about the error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileErrorKind {
    /// A request to the store has failed. [`FileError::request`] returns the cause.
    Request(ErrorKind),
    /// A write of an import has failed. Retrying the import creates no duplicates. [`FileError::request`] returns the
    /// cause.
    ImportWrite(ErrorKind),
    /// A write of a restore has failed. [`FileError::request`] returns the cause.
    #[non_exhaustive]
    RestoreWrite {
        /// The revision of the earlier state. To finish, retry the restore at this revision.
        from: Revision,
    },
    /// A file cannot be opened, or the output cannot be written. The source is the `io::Error`.
    Io,
    /// The file to import is malformed. The source is the [`FormatError`], which includes the line number.
    Format(FormatErrorKind),
    /// A data directory cannot be used. The source is the [`NodeError`].
    Storage(NodeErrorKind),
    /// A backup was interrupted, and its target is incomplete. The source is the [`NodeError`].
    Copy(StorageErrorKind),
    /// The file or the stored branch is too large to be compared in memory.
    TooLargeToCompare,
    /// The content cannot be stored at this address: the root of a store must be a bag, and paths must stay within
    /// their limits.
    Unfit,
    /// An XML or typed file has a bag at a path where the store has a value.
    BagOverValue,
    /// The file cannot be merged with the stored data: its top level is a list over an object or the reverse, rows
    /// without a key differ from the stored rows, or a text does not have the stored type.
    OtherData,
    /// The import was written, but a merge policy kept a different value from the imported value.
    ImportOverruled,
    /// Other writers have changed the bag during each attempt to compare and write it.
    Contended,
    /// Nothing was replaced, because parts of the file cannot be imported.
    NothingReplaced,
    /// The table would have too many columns, or too many bytes in a row.
    TableTooLarge,
    /// The output format cannot hold the data, or the name of the file asks for a format that cannot be written.
    Unwritable,
    /// The store has no bag node at this path.
    Missing,
    /// The bag node is a single value, but a table needs a bag of records.
    NotATable,
    /// The node has sent an invalid label.
    InvalidAnswer,
    /// The directory is a backup that was not finished.
    IncompleteBackup,
    /// The path is not a data directory.
    NoDataDirectory,
    /// The path contains the directories of several members, which [`FileError::choices`] lists.
    SeveralMembers,
    /// The directory lacks the store. [`FileError::choices`] lists the stores that the directory contains.
    NoStore,
    /// The log lacks this revision.
    NoRevision,
    /// The log no longer contains the requested state.
    HistoryGone,
    /// The log contains the store's whole history, but not the requested state.
    NoSuchState,
    /// The log cannot be read, and the directory lacks the key that a replicated store needs.
    NoIdentity,
    /// This version cannot read the log.
    UnreadableLog,
    /// The target of a backup is inside the data directory.
    TargetInside,
    /// The target of a backup is a file, or a non-empty directory.
    TargetNotEmpty,
    /// The directory to verify lacks the file that marks a data directory.
    NoFormatFile,
    /// The store is a mirror or a rule store, so the branch must be restored in the source store.
    FollowsOthers,
    /// The path contains a positional step such as `#3`, which may have referred to a different bag node at the time
    /// being restored.
    PathByPosition,
    /// The earlier state lacks the branch.
    MissingThen,
    /// The branch is a session, a lock or a keep-alive entry of a running process.
    HeldByProcesses,
    /// The branch cannot be restored as a whole. Restore its children one by one.
    Unrestorable,
    /// The branch was written, but a merge policy kept a different value from the restored value.
    RestoreOverruled,
    /// Rules would react to the restore. Their reactions cannot be suppressed, because the rules run at another replica,
    /// and this replica may write only a part of the store.
    RulesWouldReact,
    /// The directory belongs to a cluster member, but this build lacks the feature `cluster`.
    NeedsFeature,
    /// This library has a bug.
    Bug,
}

impl FileError {
    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> FileErrorKind {
        self.kind
    }

    /// Returns the error of the failed request, which includes the refusal and whether the outcome is unknown. `None`:
    /// this error was not caused by a request.
    #[must_use]
    pub fn request(&self) -> Option<&dhlrs_node_core::Error> {
        self.source.as_ref()?.downcast_ref()
    }

    /// Returns the directories or stores that the caller can specify instead. Empty for most kinds.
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

    /// Creates an error with the message of its cause.
    pub(crate) fn of(kind: FileErrorKind, cause: impl Error + Send + Sync + 'static) -> Self {
        Self::new(kind, cause.to_string()).caused_by(cause)
    }

    pub(crate) fn unwritable(message: impl Into<String>) -> Self {
        Self::new(FileErrorKind::Unwritable, message)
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

impl From<dhlrs_node_core::Error> for FileError {
    fn from(cause: dhlrs_node_core::Error) -> Self {
        Self::of(FileErrorKind::Request(cause.kind()), cause)
    }
}

impl From<ParsePathError> for FileError {
    fn from(cause: ParsePathError) -> Self {
        dhlrs_node_core::Error::from(cause).into()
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
