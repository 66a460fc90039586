//! A small file that holds a secret. It is created once, and only its owner may read it.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

use crate::segment::{is_unsupported, sync_name};
use crate::vfs::{LockAttempt, Readers, Vfs, VfsFile};

/// The maximum number of bytes read from a secret file.
pub const SECRET_FILE_BYTES_MAX: usize = 1024;

/// The content of a secret file, and its read permissions.
///
/// ```
/// use std::path::Path;
/// use dhlrs_storage::{MemoryVfs, Readers, SecretFile};
///
/// let (disk, path) = (MemoryVfs::new(), Path::new("key"));
/// SecretFile::make(&disk, path, 7, "a secret")?;
/// // The first writer's file is kept.
/// SecretFile::make(&disk, path, 8, "another one")?;
/// let found = SecretFile::load(&disk, path)?.expect("it was made");
/// assert_eq!((found.bytes, found.readers), (b"a secret".to_vec(), Readers::Owner));
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Clone, PartialEq, Eq)]
pub struct SecretFile {
    /// The file's first [`SECRET_FILE_BYTES_MAX`] bytes.
    pub bytes: Vec<u8>,
    /// The users who can read the file.
    pub readers: Readers,
}

impl SecretFile {
    /// Reads a secret file. Returns `None` if the file does not exist.
    ///
    /// # Errors
    /// Any file system error.
    pub fn load<V: Vfs>(vfs: &V, path: &Path) -> io::Result<Option<Self>> {
        let mut file = match vfs.open_to_read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let mut bytes = vec![0; SECRET_FILE_BYTES_MAX];
        let read = file.read_at(0, &mut bytes)?;
        bytes.truncate(read);
        let readers = vfs.readers(path)?;
        Ok(Some(Self { bytes, readers }))
    }

    /// Creates a secret file atomically, unless it already exists. If several processes race to create it, one wins, so load
    /// the file afterwards.
    ///
    /// `draft` distinguishes the temporary files of these processes, and should be random.
    ///
    /// # Errors
    /// `WouldBlock` if another process is about to create the file, and the file system has no hard links: try again in
    /// a moment. Any file system error.
    pub fn make<V: Vfs>(vfs: &V, path: &Path, draft: u64, secret: &str) -> io::Result<()> {
        let draft = beside(path, &format!(".{draft:016x}"));
        let made =
            write_draft(vfs, &draft, secret).and_then(|file| publish(vfs, &draft, path, file));
        match vfs.remove(&draft) {
            // The draft file no longer exists because it was renamed.
            Err(error) if error.kind() == io::ErrorKind::NotFound => made,
            removed => made.and(removed),
        }
    }
}

impl std::fmt::Debug for SecretFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SecretFile")
            .field("readers", &self.readers)
            .finish_non_exhaustive()
    }
}

fn write_draft<V: Vfs>(vfs: &V, draft: &Path, secret: &str) -> io::Result<V::File> {
    let mut file = vfs.create_private(draft)?;
    file.append(secret.as_bytes())?;
    file.sync()?;
    Ok(file)
}

fn publish<V: Vfs>(vfs: &V, draft: &Path, path: &Path, mut file: V::File) -> io::Result<()> {
    // Link instead of renaming, so that the first writer's file is never replaced.
    match vfs.link(draft, path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return Ok(()),
        // Creating the draft succeeded, so this error means that the file system has no hard links.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied || is_unsupported(&error) => {
            rename_first(vfs, draft, path)?;
        }
        linked => linked?,
    }
    sync_name(vfs, path, &mut file).map_err(|error| error.into_io())
}

/// Renames the draft unless the target exists. A lock makes the check and the rename atomic.
fn rename_first<V: Vfs>(vfs: &V, draft: &Path, path: &Path) -> io::Result<()> {
    let lock_path = beside(path, ".lock");
    let LockAttempt::Held(lock) = vfs.lock(&lock_path)? else {
        return Err(io::ErrorKind::WouldBlock.into());
    };
    match vfs.open_to_read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => vfs.rename(draft, path)?,
        found => drop(found?),
    }
    // Remove the lock only after the file exists. A process that already opened the lock file then finds the file and stops.
    let _ = vfs.remove(&lock_path);
    drop(lock);
    Ok(())
}

/// Returns a hidden name in the same directory.
fn beside(path: &Path, suffix: &str) -> PathBuf {
    let mut name = OsString::from(".");
    name.push(path.file_name().unwrap_or_default());
    name.push(suffix);
    path.with_file_name(name)
}
