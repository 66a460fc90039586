//! The file system interface that storage uses.

use std::fmt;
use std::io;
use std::path::Path;

/// A file system, as far as a log needs one: the operating system's
/// ([`OsVfs`](crate::OsVfs)) or a faulty twin in memory ([`MemoryVfs`](crate::MemoryVfs)).
///
/// Clones are handles to the same files. Nothing is durable before it was synced: the bytes of a
/// file by [`VfsFile::sync`], its name (made, changed or gone) by [`sync_dir`](Self::sync_dir) of
/// the directory that holds it.
pub trait Vfs: Clone + fmt::Debug + Send + Sync + 'static {
    /// An open file.
    type File: VfsFile;
    /// Holds a lock until it is dropped.
    type Lock: fmt::Debug + Send + Sync + 'static;

    /// Makes an empty file, in place of one that has the name already.
    ///
    /// # Errors
    /// `NotFound` if the directory is missing; whatever the file system reports.
    fn create(&self, path: &Path) -> io::Result<Self::File>;

    /// Opens a file that exists, for reading and appending.
    ///
    /// # Errors
    /// `NotFound`; whatever the file system reports.
    fn open(&self, path: &Path) -> io::Result<Self::File>;

    /// Makes an empty file that only its owner may read, where the system keeps modes.
    ///
    /// # Errors
    /// As [`create`](Self::create).
    fn create_private(&self, path: &Path) -> io::Result<Self::File> {
        self.create(path)
    }

    /// Opens a file that exists, for reading only.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    fn open_to_read(&self, path: &Path) -> io::Result<Self::File> {
        self.open(path)
    }

    /// The users who can read a file.
    ///
    /// # Errors
    /// `NotFound`; whatever the file system reports.
    fn readers(&self, path: &Path) -> io::Result<Readers> {
        self.open_to_read(path).map(|_| Readers::Unknown)
    }

    /// Gives a file a second name.
    ///
    /// # Errors
    /// `AlreadyExists`; `Unsupported` or `PermissionDenied` where the file system has no hard
    /// links; whatever else it reports.
    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        let _ = (from, to);
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Gives a file another name in one step, in place of one that has it already. A handle to
    /// the file stays good.
    ///
    /// # Errors
    /// `NotFound`; whatever the file system reports.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Takes a file's name away.
    ///
    /// # Errors
    /// `NotFound`; whatever the file system reports.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// The entries of a directory, sorted by name. Names that are not UTF-8 are omitted.
    ///
    /// # Errors
    /// `NotFound`; whatever the file system reports.
    fn list(&self, dir: &Path) -> io::Result<Vec<VfsEntry>>;

    /// Makes one directory, readable by its owner alone where the system knows owners.
    ///
    /// # Errors
    /// `NotFound` if its parent is missing, `AlreadyExists`; whatever the file system reports.
    fn create_dir(&self, dir: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable.
    ///
    /// # Errors
    /// `InvalidInput` or `Unsupported` where the file system cannot; whatever else it reports.
    /// Then nothing is known about the names.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// Tries to take the exclusive lock at `path`, making the file if it is missing. Does not
    /// wait. The lock ends with its holder, however that ends.
    ///
    /// # Errors
    /// Any file system error. A lock that is already held is not an error.
    fn lock(&self, path: &Path) -> io::Result<LockAttempt<Self::Lock>>;

    /// The length in bytes of the file that has this name now.
    ///
    /// # Errors
    /// `NotFound`; whatever the file system reports.
    fn len_bytes_of(&self, path: &Path) -> io::Result<u64> {
        self.open(path)?.len_bytes()
    }

    /// When a file was last written, in ms since 1970. `None`: the time is unknown.
    fn written_ms(&self, path: &Path) -> Option<u64> {
        let _ = path;
        None
    }

    /// Removes an empty directory, if the file system can.
    fn discard_dir(&self, dir: &Path) {
        let _ = dir;
    }

    /// The bytes that this process may still write on the disk of a directory. `None`: the file system does not report this.
    fn free_bytes(&self, dir: &Path) -> Option<u64> {
        let _ = dir;
        None
    }

    /// The time in ms since 1970, with which a removed blob is kept. `None`: there is no clock.
    fn wall_ms(&self) -> Option<u64> {
        None
    }

    /// A string that is fit for a file name, and differs after each boot of the system. `None`: the system has none.
    fn boot_id(&self) -> Option<String> {
        None
    }

    /// Whether pruning moves files into the history of their store, instead of deleting them.
    fn keeps_history(&self) -> bool {
        false
    }

    /// Whether a log [may keep](crate::Log::keep_recent) its recent history, because a node trims it.
    fn keeps_recent_history(&self) -> bool {
        false
    }

    /// Counts of the operations made through this handle and its clones.
    fn counts(&self) -> VfsCounts;
}

/// An open file of a [`Vfs`]: it grows at its end and shrinks from its end, nothing else.
pub trait VfsFile: fmt::Debug + Send + 'static {
    /// Writes all of `bytes` at the end of the file.
    ///
    /// # Errors
    /// Any file system error. Any part of `bytes` may have been written then.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;

    /// Reads from `offset` on until `buffer` is full or the file ends; returns how many bytes.
    ///
    /// # Errors
    /// Any file system error.
    fn read_at(&mut self, offset: u64, buffer: &mut [u8]) -> io::Result<usize>;

    /// Cuts the file down to `len_bytes`.
    ///
    /// # Errors
    /// Any file system error.
    fn truncate(&mut self, len_bytes: u64) -> io::Result<()>;

    /// Makes the bytes of the file durable, and its length.
    ///
    /// # Errors
    /// Any file system error. After a failure, a successful retry does not prove that the earlier bytes are on disk: the
    /// operating system may have marked their pages clean.
    fn sync(&mut self) -> io::Result<()>;

    /// The length of the file in bytes.
    ///
    /// # Errors
    /// Any file system error.
    fn len_bytes(&mut self) -> io::Result<u64>;
}

/// One name in a directory.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct VfsEntry {
    /// The last part of its path.
    pub name: String,
    /// Whether it is a directory.
    pub is_dir: bool,
}

/// The users who can read a file; see [`Vfs::readers`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readers {
    /// Its owner alone.
    Owner,
    /// Others too.
    Others {
        /// The permission bits of the file.
        mode: u32,
    },
    /// The file system has no modes, so any user who can reach the file can read it.
    Unknown,
    /// The owner, and a group that this process belongs to. Only reported on Linux.
    OwnGroup,
}

/// How [`Vfs::lock`] ended.
#[derive(Debug)]
pub enum LockAttempt<L> {
    /// The lock is ours until this is dropped.
    Held(L),
    /// The lock is already held.
    Busy {
        /// The process that has it, where that could be read.
        holder: Option<u32>,
    },
}

/// Counts of the operations made through a [`Vfs`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct VfsCounts {
    /// Calls of any kind.
    pub operations: u64,
    /// Calls of [`VfsFile::append`].
    pub appends: u64,
    /// Bytes given to them.
    pub appended_bytes: u64,
    /// Calls of [`VfsFile::sync`].
    pub syncs: u64,
    /// Calls of [`Vfs::sync_dir`].
    pub dir_syncs: u64,
}
