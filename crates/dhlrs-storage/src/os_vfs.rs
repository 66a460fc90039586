//! The operating system behind [`Vfs`].
//!
//! This module is the only IO in a core crate. It needs no runtime, and one test suite compares it with the file system
//! in memory.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the one place of this crate that does IO, beside its twin so that one suite tests both"
)]

pub(crate) mod move_lock;

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, UNIX_EPOCH};

use crate::vfs::{LockAttempt, Readers, Vfs, VfsCounts, VfsEntry, VfsFile};

/// The operating system's files. Every call blocks; a caller on an async runtime gives it a
/// thread of its own.
#[derive(Debug, Clone, Default)]
pub struct OsVfs {
    counters: Arc<Counters>,
    is_read_only: bool,
    is_for_logs: bool,
    keeps_history: bool,
    free_bytes: Option<fn(&Path) -> Option<u64>>,
}

/// A file opened through [`OsVfs`].
#[derive(Debug)]
pub struct OsFile {
    file: File,
    // Whether the cursor stands at the end, so that an append needs no seek before it.
    at_end: bool,
    counters: Arc<Counters>,
}

/// The lock file of an [`OsVfs`]; the system releases it with the process.
#[derive(Debug)]
pub struct OsLock {
    _file: Option<File>,
}

#[derive(Debug, Default)]
struct Counters {
    operations: AtomicU64,
    appends: AtomicU64,
    appended_bytes: AtomicU64,
    syncs: AtomicU64,
    dir_syncs: AtomicU64,
}

impl OsVfs {
    /// A handle with counters of its own.
    pub fn new() -> Self {
        Self::default()
    }

    /// A handle that implements [`Vfs::free_bytes`] with this function. The standard library has no such call.
    pub fn with_free_bytes(free_bytes: fn(&Path) -> Option<u64>) -> Self {
        Self {
            free_bytes: Some(free_bytes),
            ..Self::default()
        }
    }

    /// A handle that changes nothing and needs no write permission, as for a backup on a read-only medium.
    pub fn read_only() -> Self {
        Self {
            is_read_only: true,
            ..Self::default()
        }
    }

    /// The file system of a node's logs: they keep all their history, or else may keep the recent part.
    #[must_use]
    pub fn for_logs(self, keeps_history: bool) -> Self {
        Self {
            is_for_logs: true,
            keeps_history,
            ..self
        }
    }

    /// Before anything is changed.
    fn check_writable(&self) -> io::Result<()> {
        self.count();
        match self.is_read_only {
            true => Err(io::ErrorKind::ReadOnlyFilesystem.into()),
            false => Ok(()),
        }
    }

    fn count(&self) {
        self.counters.operations.fetch_add(1, Relaxed);
    }

    fn file(&self, file: File) -> OsFile {
        OsFile {
            file,
            at_end: false,
            counters: Arc::clone(&self.counters),
        }
    }
}

impl Vfs for OsVfs {
    type File = OsFile;
    type Lock = OsLock;

    fn create(&self, path: &Path) -> io::Result<OsFile> {
        self.check_writable()?;
        Ok(self.file(new_file().open(path)?))
    }

    fn create_private(&self, path: &Path) -> io::Result<OsFile> {
        self.check_writable()?;
        let mut options = new_file();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        Ok(self.file(options.open(path)?))
    }

    fn open_to_read(&self, path: &Path) -> io::Result<OsFile> {
        self.count();
        Ok(self.file(File::open(path)?))
    }

    fn free_bytes(&self, dir: &Path) -> Option<u64> {
        self.free_bytes?(dir)
    }

    fn wall_ms(&self) -> Option<u64> {
        UNIX_EPOCH.elapsed().ok()?.as_millis().try_into().ok()
    }

    fn boot_id(&self) -> Option<String> {
        let mut id = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
        id.retain(|c| c.is_ascii_hexdigit());
        (!id.is_empty()).then_some(id)
    }

    fn keeps_history(&self) -> bool {
        self.keeps_history
    }

    fn keeps_recent_history(&self) -> bool {
        self.is_for_logs
    }

    fn readers(&self, path: &Path) -> io::Result<Readers> {
        self.count();
        readers(path, !self.is_read_only)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.check_writable()?;
        fs::hard_link(from, to)
    }

    fn open(&self, path: &Path) -> io::Result<OsFile> {
        self.count();
        let mut options = OpenOptions::new();
        let options = options.read(true).write(!self.is_read_only);
        Ok(self.file(options.open(path)?))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.check_writable()?;
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.check_writable()?;
        fs::remove_file(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<VfsEntry>> {
        self.count();
        let mut entries = Vec::new();
        for entry in fs::read_dir(here(dir))? {
            let entry = entry?;
            let is_dir = entry.file_type()?.is_dir();
            if let Ok(name) = entry.file_name().into_string() {
                entries.push(VfsEntry { name, is_dir });
            }
        }
        entries.sort_unstable();
        Ok(entries)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.check_writable()?;
        #[cfg(unix)]
        {
            use std::os::unix::fs::DirBuilderExt as _;
            fs::DirBuilder::new().mode(0o700).create(here(dir))
        }
        #[cfg(not(unix))]
        fs::create_dir(here(dir))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.count();
        self.counters.dir_syncs.fetch_add(1, Relaxed);
        // Only Unix opens a directory as a file; elsewhere names are durable with the file.
        if cfg!(unix) {
            File::open(here(dir))?.sync_all()
        } else {
            Ok(())
        }
    }

    fn lock(&self, path: &Path) -> io::Result<LockAttempt<OsLock>> {
        self.count();
        let mut options = OpenOptions::new();
        let options = options.read(true).truncate(false);
        let options = options.write(!self.is_read_only).create(!self.is_read_only);
        let mut file = match options.open(path) {
            // Without the file, no process holds the lock. A read-only handle does not create it.
            Err(error) if self.is_read_only && error.kind() == io::ErrorKind::NotFound => {
                return Ok(LockAttempt::Held(OsLock { _file: None }));
            }
            file => file?,
        };
        if self.is_read_only {
            // A network mount grants an exclusive lock only to a writer. A mount without any
            // locks must not prevent reading.
            return Ok(match file.try_lock_shared() {
                Err(TryLockError::WouldBlock) => LockAttempt::Busy {
                    holder: holder(&mut file),
                },
                Ok(()) => LockAttempt::Held(OsLock { _file: Some(file) }),
                Err(TryLockError::Error(_)) => LockAttempt::Held(OsLock { _file: None }),
            });
        }
        match lock_alone(&file) {
            Ok(()) => {
                // The number is for people only. A full disk must not keep us from the lock.
                let _ = file
                    .set_len(0)
                    .and_then(|()| writeln!(file, "{}", std::process::id()));
                Ok(LockAttempt::Held(OsLock { _file: Some(file) }))
            }
            Err(TryLockError::WouldBlock) => Ok(LockAttempt::Busy {
                holder: holder(&mut file),
            }),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }

    fn len_bytes_of(&self, path: &Path) -> io::Result<u64> {
        Ok(fs::metadata(path)?.len())
    }

    fn written_ms(&self, path: &Path) -> Option<u64> {
        let written = fs::metadata(path).ok()?.modified().ok()?;
        let since = written.duration_since(std::time::UNIX_EPOCH).ok()?;
        since.as_millis().try_into().ok()
    }

    fn discard_dir(&self, dir: &Path) {
        let _ = self.check_writable().and_then(|()| fs::remove_dir(dir));
    }

    fn counts(&self) -> VfsCounts {
        VfsCounts {
            operations: self.counters.operations.load(Relaxed),
            appends: self.counters.appends.load(Relaxed),
            appended_bytes: self.counters.appended_bytes.load(Relaxed),
            syncs: self.counters.syncs.load(Relaxed),
            dir_syncs: self.counters.dir_syncs.load(Relaxed),
        }
    }
}

/// Locks a file for this process alone. A process that was killed may have begun to start a program, which holds its lock
/// until it runs: that takes a moment, and another holder stays.
fn lock_alone(file: &File) -> Result<(), TryLockError> {
    const TRIES: u32 = 25;
    const PAUSE: Duration = Duration::from_millis(20);
    for _ in 0..TRIES {
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => std::thread::sleep(PAUSE),
            done => return done,
        }
    }
    file.try_lock()
}

impl VfsFile for OsFile {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.counters.operations.fetch_add(1, Relaxed);
        self.counters.appends.fetch_add(1, Relaxed);
        self.counters
            .appended_bytes
            .fetch_add(bytes.len() as u64, Relaxed);
        if !self.at_end {
            self.file.seek(SeekFrom::End(0))?;
        }
        self.at_end = false;
        self.file.write_all(bytes)?;
        self.at_end = true;
        Ok(())
    }

    fn read_at(&mut self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.counters.operations.fetch_add(1, Relaxed);
        self.at_end = false;
        self.file.seek(SeekFrom::Start(offset))?;
        let mut filled = 0;
        while let Some(rest) = buffer.get_mut(filled..).filter(|rest| !rest.is_empty()) {
            match self.file.read(rest) {
                Ok(0) => break,
                Ok(read) => filled += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(filled)
    }

    fn truncate(&mut self, len_bytes: u64) -> io::Result<()> {
        self.counters.operations.fetch_add(1, Relaxed);
        self.at_end = false;
        self.file.set_len(len_bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.counters.operations.fetch_add(1, Relaxed);
        self.counters.syncs.fetch_add(1, Relaxed);
        self.file.sync_data()
    }

    fn len_bytes(&mut self) -> io::Result<u64> {
        self.counters.operations.fetch_add(1, Relaxed);
        Ok(self.file.metadata()?.len())
    }
}

fn new_file() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(true);
    options
}

/// The process that a lock file names.
fn holder(file: &mut File) -> Option<u32> {
    let mut text = String::new();
    // Where locks are mandatory the file cannot be read either.
    file.take(16).read_to_string(&mut text).ok()?;
    text.trim().parse().ok()
}

/// The permission check for every kind of secret file.
#[cfg(unix)]
fn readers(path: &Path, may_change: bool) -> io::Result<Readers> {
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};

    let mode = || Ok::<_, io::Error>(fs::metadata(path)?.permissions().mode() & 0o777);
    let found = mode()?;
    if found & 0o077 == 0 {
        return Ok(Readers::Owner);
    }
    // Kubernetes gives the pod's `fsGroup` access to Secrets and to all files of a volume.
    if found & 0o007 == 0 && is_own_group(fs::metadata(path)?.gid()) {
        return Ok(Readers::OwnGroup);
    }
    // A file system without modes reports the same mode for all files, and ignores changes.
    let set = |mode| fs::set_permissions(path, fs::Permissions::from_mode(mode));
    if may_change && set(found & 0o700).is_ok() {
        if mode()? == found {
            return Ok(Readers::Unknown);
        }
        set(found)?;
    }
    Ok(Readers::Others { mode: found })
}

/// Whether `group` is the effective group or a supplementary group of this process.
///
/// Always `false` without the `/proc` of Linux. That suits macOS, where all users share the group `staff`.
#[cfg(unix)]
fn is_own_group(group: u32) -> bool {
    let status = fs::read("/proc/self/status").unwrap_or_default();
    let status = String::from_utf8_lossy(&status);
    let ids = |field| {
        let line = status.lines().find_map(|line| line.strip_prefix(field));
        line.unwrap_or_default().split_whitespace()
    };
    let effective = ids("Gid:").nth(1);
    ids("Groups:")
        .chain(effective)
        .any(|id| id.parse() == Ok(group))
}

/// Windows closes a user's profile to other users. The access lists of files are not read.
#[cfg(not(unix))]
fn readers(path: &Path, _may_change: bool) -> io::Result<Readers> {
    fs::metadata(path)?;
    let profile = std::env::home_dir().and_then(|home| home.canonicalize().ok());
    Ok(match path.canonicalize().ok().zip(profile) {
        Some((path, profile)) if path.starts_with(&profile) => Readers::Owner,
        _ => Readers::Unknown,
    })
}

/// The parent of a relative name is an empty path, which the system does not know.
fn here(dir: &Path) -> &Path {
    if dir.as_os_str().is_empty() {
        Path::new(".")
    } else {
        dir
    }
}
