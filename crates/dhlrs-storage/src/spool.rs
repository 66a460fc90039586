//! The spool of a store: immutable files with the backlogs of its forwards and publications.
//!
//! A file consists of the preamble, a checksum of its name and content, and the content.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::{fmt, io};

use crate::blobs::files;
use crate::error::{StorageError, StorageErrorKind};
use crate::file_names::SPOOL;
use crate::frame::{Fields, checksum};
use crate::log::make_dir;
use crate::segment::{
    Publisher, TEMPORARY_SUFFIX, check_preamble, checkpoint_path, list, preamble, remove, sync_dir,
};
use crate::vfs::{Vfs, VfsFile};

const MAGIC: [u8; 8] = *b"dhlrsspl";

/// The spool files of one store. Each call blocks.
pub struct SpoolFiles<V: Vfs> {
    vfs: V,
    store_dir: PathBuf,
    /// The lock of the data directory. Each write holds the lock while it runs, and fails if the directory has been
    /// released.
    lock: Weak<V::Lock>,
}

/// The state of the spool of one store, after all of its bytes were read.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct SpoolInspection {
    /// The number of files.
    pub files: usize,
    /// The total size of the files in bytes.
    pub bytes: u64,
    /// The files that do not match their checksums.
    pub damaged: Vec<StorageError>,
}

impl<V: Vfs> SpoolFiles<V> {
    pub(crate) const fn new(vfs: V, store_dir: PathBuf, lock: Weak<V::Lock>) -> Self {
        Self {
            vfs,
            store_dir,
            lock,
        }
    }

    /// Returns the names of the complete files, sorted.
    pub fn names(&self) -> Result<Vec<String>, StorageError> {
        let paths = files(&self.vfs, &self.dir())?;
        let names = paths.iter().filter_map(|path| path.file_name()?.to_str());
        Ok(names
            .filter(|name| is_name(name))
            .map(str::to_owned)
            .collect())
    }

    /// Removes the files that a crash has left unfinished. No write may run meanwhile.
    pub fn remove_unfinished(&self) -> Result<(), StorageError> {
        let _lock = self.hold()?;
        files(&self.vfs, &self.dir())?
            .iter()
            .filter(|path| path.to_string_lossy().ends_with(TEMPORARY_SUFFIX))
            .try_for_each(|path| remove(&self.vfs, path))
    }

    /// Writes a file atomically and durably. The name must match `[0-9a-z-]+`.
    pub fn write(&self, name: &str, bytes: &[u8]) -> Result<(), StorageError> {
        let _lock = self.hold()?;
        let path = self.path(name)?;
        make_dir(&self.vfs, &self.dir())?;
        let mut header = preamble(MAGIC);
        header.extend(checksum(0, &[name.as_bytes(), bytes]).to_le_bytes());
        let mut publisher = Publisher::create(&self.vfs, &path)?;
        publisher.append(&header)?;
        publisher.append(bytes)?;
        publisher.finish().map(drop)
    }

    /// Returns the content of a file. Fails with `Missing` or `Corrupt` if the content is lost.
    pub fn read(&self, name: &str) -> Result<Vec<u8>, StorageError> {
        let path = self.path(name)?;
        let not_read = |error| StorageError::io("read", &path, error);
        let mut file = self.vfs.open_to_read(&path).map_err(not_read)?;
        let mut bytes = vec![0; file.len_bytes().map_err(not_read)? as usize];
        let read = file.read_at(0, &mut bytes).map_err(not_read)?;
        bytes.truncate(read);
        let mut fields = Fields(&bytes);
        check_preamble(&mut fields, MAGIC, &path)?;
        let stored = fields.take().map(u32::from_le_bytes);
        if stored != Some(checksum(0, &[name.as_bytes(), fields.0])) {
            return Err(StorageError::corrupt(
                &path,
                0,
                "it does not match its checksum",
            ));
        }
        let header_bytes = bytes.len() - fields.0.len();
        bytes.drain(..header_bytes);
        Ok(bytes)
    }

    /// Removes files durably. A missing file is not an error.
    pub fn remove(&self, names: &[String]) -> Result<(), StorageError> {
        let _lock = self.hold()?;
        let unless_missing = |result: Result<(), StorageError>| match result {
            Err(error) if error.kind() == StorageErrorKind::Missing => Ok(()),
            result => result,
        };
        for name in names {
            unless_missing(remove(&self.vfs, &self.path(name)?))?;
        }
        unless_missing(sync_dir(&self.vfs, &self.dir()).map(drop))
    }

    /// Returns the free bytes of the disk. `None`: the file system does not report this.
    pub fn free_bytes(&self) -> Option<u64> {
        // A new store has no directory yet.
        let mut dirs = self.store_dir.ancestors().take(2);
        dirs.find_map(|dir| self.vfs.free_bytes(dir))
    }

    /// Returns the size in bytes of the store's newest checkpoint. `None`: the store has no checkpoint that can be
    /// opened.
    pub fn checkpoint_bytes(&self) -> Option<u64> {
        let newest = list(&self.vfs, &self.store_dir).ok()?.checkpoints.pop()?;
        self.len_bytes(&checkpoint_path(&self.store_dir, newest))
            .ok()
    }

    /// Returns the total size in bytes of all complete files.
    pub fn bytes(&self) -> Result<u64, StorageError> {
        let names = self.names()?;
        names
            .iter()
            .map(|name| self.len_bytes(&self.path(name)?))
            .sum()
    }

    /// Reads every file, and changes nothing. `read` is called with the size of each file. Corruption is reported in
    /// the result.
    pub fn inspect(&self, mut read: impl FnMut(u64)) -> Result<SpoolInspection, StorageError> {
        let mut found = SpoolInspection::default();
        for name in self.names()? {
            match self.read(&name) {
                Err(error) if matches!(error.kind(), StorageErrorKind::Corrupt { .. }) => {
                    found.damaged.push(error)
                }
                content => drop(content?),
            }
            let bytes = self.len_bytes(&self.path(&name)?)?;
            found.files += 1;
            found.bytes += bytes;
            read(bytes);
        }
        Ok(found)
    }

    fn dir(&self) -> PathBuf {
        self.store_dir.join(SPOOL)
    }

    fn path(&self, name: &str) -> Result<PathBuf, StorageError> {
        let path = self.dir().join(name);
        match is_name(name) {
            true => Ok(path),
            false => Err(StorageError::io(
                "use",
                &path,
                io::ErrorKind::InvalidFilename.into(),
            )),
        }
    }

    fn len_bytes(&self, path: &Path) -> Result<u64, StorageError> {
        self.vfs
            .len_bytes_of(path)
            .map_err(|error| StorageError::io("read the length of", path, error))
    }

    fn hold(&self) -> Result<Arc<V::Lock>, StorageError> {
        self.lock.upgrade().ok_or_else(|| {
            let cause =
                io::Error::other("this process does not hold the lock on the data directory");
            StorageError::io("change", &self.dir(), cause)
        })
    }
}

impl<V: Vfs> fmt::Debug for SpoolFiles<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SpoolFiles").field(&self.dir()).finish()
    }
}

fn is_name(name: &str) -> bool {
    !name.is_empty()
        && name
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'z' | b'-'))
}
