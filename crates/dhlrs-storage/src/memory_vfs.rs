//! An in-memory file system with fault injection.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::memory_disk::{Disk, Operation};
use crate::vfs::{LockAttempt, Readers, Vfs, VfsCounts, VfsEntry, VfsFile};

/// An in-memory disk that can lose unsynced data and inject faults.
///
/// It tracks the data that a program sees separately from the data that survives a power loss. Clones are handles to the same
/// disk; [`duplicate`](Self::duplicate) creates another disk. Behaviour depends only on the calls and the seeds, so failures
/// are reproducible.
///
/// ```
/// use std::path::Path;
/// use dhlrs_storage::{MemoryVfs, Survival, Vfs, VfsFile};
///
/// let disk = MemoryVfs::new();
/// let mut file = disk.create(Path::new("a"))?;
/// file.append(b"synced")?;
/// file.sync()?;
/// disk.sync_dir(Path::new(""))?;
/// file.append(b" not synced")?;
/// disk.power_loss(Survival::SyncedOnly);
/// assert_eq!(disk.read(Path::new("a"))?, b"synced");
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Clone, Default)]
pub struct MemoryVfs {
    disk: Arc<Mutex<Disk>>,
}

/// A file opened through [`MemoryVfs`]. After a power loss, every call fails.
#[derive(Debug)]
pub struct MemoryFile {
    vfs: MemoryVfs,
    inode: u64,
    boot: u64,
}

/// A lock of a [`MemoryVfs`].
#[derive(Debug)]
pub struct MemoryLock {
    vfs: MemoryVfs,
    path: PathBuf,
    boot: u64,
}

/// A fault to inject into one operation. If the fault does not apply to the operation, the operation succeeds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// An operation that needs space fails with `StorageFull`, and has no effect.
    Full,
    /// An error from any operation. An append still writes all its bytes, a sync loses its data as with [`Sync`](Self::Sync),
    /// and other operations have no effect.
    Io,
    /// An append writes half of its bytes and fails.
    ShortWrite,
    /// A sync fails, and its data is marked clean. The data stays readable until a power loss, but a later successful sync
    /// does not persist it.
    Sync,
}

/// A capability that a file system may lack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lack {
    /// Hard links are unsupported, as on exFAT and some network mounts.
    HardLinks,
    /// Every user can read every file, regardless of the requested mode, as on exFAT and some network mounts.
    Modes,
    /// A directory cannot be synced. Its entries are persisted with the next file that is synced.
    DirSync,
    /// After a power loss, unsynced ranges contain stale data instead of zeros, as on ext4 with `data=writeback`.
    ZeroedTails,
}

/// The data that survives a power loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Survival {
    /// Only synced data; see [`Lack::ZeroedTails`] for the exception.
    SyncedOnly,
    /// Synced data, plus a random part of the unsynced data, selected by the seed. Each directory entry may survive or
    /// not. A file may end at any length, and any of its sectors of [`SECTOR_BYTES`] may be missing and read as zeros.
    Torn {
        /// The seed for all random choices.
        seed: u64,
    },
}

/// The unit that a disk writes atomically.
pub const SECTOR_BYTES: u64 = 512;

impl MemoryVfs {
    /// Returns an empty disk.
    pub fn new() -> Self {
        Self::default()
    }

    /// Permanently removes a capability from the disk.
    #[must_use]
    pub fn without(self, lack: Lack) -> Self {
        self.disk().lacks.insert(lack);
        self
    }

    /// Copies the disk, including unsynced data. Planned faults, locks and open files are not
    /// copied.
    pub fn duplicate(&self) -> Self {
        let mut disk = self.disk().clone();
        disk.faults.clear();
        disk.locks.clear();
        Self {
            disk: Arc::new(Mutex::new(disk)),
        }
    }

    /// Makes the operation with this number fail. The next operation has the number
    /// [`VfsCounts::operations`] + 1.
    pub fn fail(&self, operation: u64, fault: Fault) {
        self.disk().faults.insert(operation, fault);
    }

    /// Cancels all pending faults.
    pub fn heal(&self) {
        self.disk().faults.clear();
    }

    /// Limits the total size of all files; `None` removes the limit. An append that does not fit writes as much as it can,
    /// and fails with `StorageFull`.
    pub fn set_capacity_bytes(&self, capacity_bytes: Option<u64>) {
        self.disk().capacity_bytes = capacity_bytes;
    }

    /// Makes pruning move files into the history of their store; see [`Vfs::keeps_history`].
    pub fn keep_history(&self) {
        self.disk().keeps_history = true;
    }

    /// Simulates a power loss: unsynced data is lost as `survival` specifies, and open files and locks become invalid.
    pub fn power_loss(&self, survival: Survival) {
        self.disk().power_loss(survival);
    }

    /// Reads a whole file. The call is not counted as an operation.
    ///
    /// # Errors
    /// `NotFound` if the file does not exist.
    pub fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let mut disk = self.disk();
        let inode = disk.file_at(&parts(path))?;
        Ok(disk.file(inode)?.content.clone())
    }

    /// Replaces the content of a file durably. The call is not counted as an operation. This simulates bit rot, a
    /// restored backup or a manual edit.
    ///
    /// # Errors
    /// `NotFound` if the file does not exist.
    pub fn overwrite(&self, path: &Path, content: Vec<u8>) -> io::Result<()> {
        let mut disk = self.disk();
        let inode = disk.file_at(&parts(path))?;
        disk.file(inode)?.overwrite(content);
        Ok(())
    }

    fn disk(&self) -> MutexGuard<'_, Disk> {
        // Ignore poisoning: a panic cannot leave the disk half updated.
        self.disk.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn handle(&self, disk: &mut Disk, inode: u64) -> MemoryFile {
        disk.hold(inode);
        MemoryFile {
            vfs: self.clone(),
            inode,
            boot: disk.boot,
        }
    }
}

impl Vfs for MemoryVfs {
    type File = MemoryFile;
    type Lock = MemoryLock;

    fn create(&self, path: &Path) -> io::Result<MemoryFile> {
        let mut disk = self.disk();
        disk.begin(Operation::Create)?;
        let inode = disk.create(&parts(path))?;
        Ok(self.handle(&mut disk, inode))
    }

    fn create_private(&self, path: &Path) -> io::Result<MemoryFile> {
        let file = self.create(path)?;
        self.disk().file(file.inode)?.is_private = true;
        Ok(file)
    }

    fn readers(&self, path: &Path) -> io::Result<Readers> {
        let mut disk = self.disk();
        disk.begin(Operation::Read)?;
        let inode = disk.file_at(&parts(path))?;
        let is_private = disk.file(inode)?.is_private;
        Ok(match is_private {
            _ if disk.lacks.contains(&Lack::Modes) => Readers::Unknown,
            true => Readers::Owner,
            false => Readers::Others { mode: 0o644 },
        })
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut disk = self.disk();
        disk.begin(Operation::Link)?;
        disk.link(&parts(from), &parts(to))
    }

    fn open(&self, path: &Path) -> io::Result<MemoryFile> {
        let mut disk = self.disk();
        disk.begin(Operation::Open)?;
        let inode = disk.file_at(&parts(path))?;
        Ok(self.handle(&mut disk, inode))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut disk = self.disk();
        disk.begin(Operation::Rename)?;
        disk.rename(&parts(from), &parts(to))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut disk = self.disk();
        disk.begin(Operation::Remove)?;
        disk.remove(&parts(path))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<VfsEntry>> {
        let mut disk = self.disk();
        disk.begin(Operation::List)?;
        disk.list(&parts(dir))
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        let mut disk = self.disk();
        disk.begin(Operation::CreateDir)?;
        disk.create_dir(&parts(dir))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut disk = self.disk();
        disk.begin(Operation::SyncDir)?;
        disk.sync_dir(&parts(dir))
    }

    fn lock(&self, path: &Path) -> io::Result<LockAttempt<MemoryLock>> {
        let mut disk = self.disk();
        disk.begin(Operation::Lock)?;
        let steps = parts(path);
        if disk.file_at(&steps).is_err() {
            disk.create(&steps)?;
        }
        let holder = std::process::id();
        if let Some(holder) = disk.locks.get(path) {
            return Ok(LockAttempt::Busy {
                holder: Some(*holder),
            });
        }
        disk.locks.insert(path.to_path_buf(), holder);
        let boot = disk.boot;
        Ok(LockAttempt::Held(MemoryLock {
            vfs: self.clone(),
            path: path.to_path_buf(),
            boot,
        }))
    }

    // Not counted as an operation: faults are planned by operation number, and this call can come
    // at any time.
    fn len_bytes_of(&self, path: &Path) -> io::Result<u64> {
        let mut disk = self.disk();
        let inode = disk.file_at(&parts(path))?;
        Ok(disk.file(inode)?.content.len() as u64)
    }

    fn free_bytes(&self, _: &Path) -> Option<u64> {
        self.disk().free_bytes()
    }

    fn keeps_history(&self) -> bool {
        self.disk().keeps_history
    }

    fn boot_id(&self) -> Option<String> {
        Some(self.disk().boot.to_string())
    }

    fn counts(&self) -> VfsCounts {
        self.disk().counts
    }
}

impl fmt::Debug for MemoryVfs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Omit the file contents, which would flood the output.
        f.debug_struct("MemoryVfs")
            .field("counts", &self.disk().counts)
            .finish_non_exhaustive()
    }
}

impl MemoryFile {
    fn disk(&self, operation: Operation) -> io::Result<MutexGuard<'_, Disk>> {
        let mut disk = self.vfs.disk();
        if disk.boot != self.boot {
            return Err(io::Error::other(
                "the file was opened before the power was lost",
            ));
        }
        disk.begin(operation)?;
        Ok(disk)
    }
}

impl VfsFile for MemoryFile {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut disk = self.disk(Operation::Append(bytes.len()))?;
        disk.append(self.inode, bytes)
    }

    fn read_at(&mut self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let mut disk = self.disk(Operation::Read)?;
        let content = &disk.file(self.inode)?.content;
        let start = usize::try_from(offset)
            .unwrap_or(usize::MAX)
            .min(content.len());
        let rest = content.get(start..).unwrap_or_default();
        let read = rest.len().min(buffer.len());
        if let (Some(to), Some(from)) = (buffer.get_mut(..read), rest.get(..read)) {
            to.copy_from_slice(from);
        }
        Ok(read)
    }

    fn truncate(&mut self, len_bytes: u64) -> io::Result<()> {
        let mut disk = self.disk(Operation::Truncate)?;
        disk.file(self.inode)?
            .truncate(usize::try_from(len_bytes).unwrap_or(usize::MAX));
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        let mut disk = self.disk(Operation::Sync(self.inode))?;
        disk.sync(self.inode)
    }

    fn len_bytes(&mut self) -> io::Result<u64> {
        let mut disk = self.disk(Operation::Read)?;
        Ok(disk.file(self.inode)?.content.len() as u64)
    }
}

impl Drop for MemoryFile {
    fn drop(&mut self) {
        let mut disk = self.vfs.disk();
        if disk.boot == self.boot {
            disk.let_go(self.inode);
        }
    }
}

impl Drop for MemoryLock {
    fn drop(&mut self) {
        let mut disk = self.vfs.disk();
        if disk.boot == self.boot {
            disk.locks.remove(&self.path);
        }
    }
}

fn parts(path: &Path) -> Vec<String> {
    path.components()
        .filter_map(|component| match component {
            Component::Normal(name) => Some(name.to_string_lossy().into_owned()),
            _ => None,
        })
        .collect()
}

pub(crate) type Locks = BTreeMap<PathBuf, u32>;
