//! The blobs of one store.
//!
//! ```text
//! DIR/HASH             a blob, whole: its bytes as they are
//! DIR/HASH.SIZE.part   the first pieces of one that is still coming
//! ```
//!
//! A blob gets its final file name once it is complete and on disk. When a transfer resumes, the partial file is verified
//! again piece by piece, so progress needs no separate record.

mod inspection;
mod partial;
mod revival;

use std::io;
use std::path::{Path, PathBuf};

use dhlrs_blob::{BLOB_BYTES_MAX, BlobId, Outline, OutlineBuilder, PIECE_BYTES};

pub use inspection::BlobInspection;
use inspection::{all_bytes, misnamed};
pub(crate) use inspection::{blob_bytes, files, inspect_blobs};
use partial::Partial;

use crate::error::{StorageError, StorageErrorKind};
use crate::history::{HISTORY, retire};
use crate::log::make_dir;
use crate::segment::{remove, sync_dir};
use crate::vfs::{Vfs, VfsFile};

const PART_EXTENSION: &str = "part";
/// The maximum number of blobs being received at once. An additional transfer evicts the least recently used transfer,
/// which must then begin again.
pub const PARTIAL_BLOBS_MAX: usize = 16;
/// How long a partial blob keeps its reserved space without receiving a piece.
pub const PARTIAL_IDLE_MS: u64 = 30_000;
/// The maximum number of cached outlines. Each is at most 512 KiB.
const OUTLINES_MAX: usize = 16;

/// The disk space limits for the blobs of one store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BlobLimits {
    /// The largest blob that is accepted; never more than [`BLOB_BYTES_MAX`].
    pub blob_bytes_max: u64,
    /// The limit for all blobs together. A partial blob counts at its full size.
    pub all_bytes_max: u64,
}

impl Default for BlobLimits {
    /// Allows up to 4 GiB per blob, and 16 GiB in total.
    fn default() -> Self {
        Self {
            blob_bytes_max: BLOB_BYTES_MAX,
            all_bytes_max: 16 << 30,
        }
    }
}

/// The blobs of one store. Complete blobs can be read, and partial blobs grow as pieces arrive.
///
/// ```
/// use dhlrs_blob::OutlineBuilder;
/// use dhlrs_storage::{BlobLimits, Blobs, MemoryVfs};
///
/// let mut outline = OutlineBuilder::new();
/// outline.push(b"a photo")?;
/// let outline = outline.finish();
///
/// let mut blobs = Blobs::open(MemoryVfs::new(), "blobs", BlobLimits::default())?;
/// let now_ms = 0;
/// assert_eq!(blobs.begin(now_ms, &outline)?, 0);
/// assert_eq!(blobs.put(now_ms, outline.id(), 0, b"a photo")?, 1);
/// assert_eq!(blobs.piece(outline.id(), 0)?, Some(b"a photo".to_vec()));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct Blobs<V: Vfs> {
    vfs: V,
    dir: PathBuf,
    limits: BlobLimits,
    has_dir: bool,
    /// The total size of all files, excluding the files of `partials`.
    settled_bytes: u64,
    /// The blobs being received, the most recently used last.
    partials: Vec<Partial<V::File>>,
    /// The outlines of complete blobs, the most recently used last.
    outlines: Vec<Outline>,
}

impl<V: Vfs> Blobs<V> {
    /// Opens the blobs in `dir`. The directory is created when the first blob arrives.
    ///
    /// # Errors
    /// Any file system error.
    pub fn open(vfs: V, dir: impl Into<PathBuf>, limits: BlobLimits) -> Result<Self, StorageError> {
        let mut blobs = Self {
            vfs,
            dir: dir.into(),
            limits,
            has_dir: false,
            settled_bytes: 0,
            partials: Vec::new(),
            outlines: Vec::new(),
        };
        match blobs.vfs.list(&blobs.dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(blobs),
            Err(error) => return Err(StorageError::io("list", &blobs.dir, error)),
            Ok(_) => {}
        }
        // After a crash, a directory entry may not be durable yet. Sync it, because every visible
        // blob is treated as stored.
        make_dir(&blobs.vfs, &blobs.dir)?;
        sync_dir(&blobs.vfs, &blobs.dir)?;
        blobs.has_dir = true;
        blobs.count()?;
        Ok(blobs)
    }

    /// Returns whether the complete blob is stored.
    ///
    /// # Errors
    /// Any file system error.
    pub fn has(&self, id: BlobId) -> Result<bool, StorageError> {
        Ok(self.open_whole(id)?.is_some())
    }

    /// Returns the outline of a complete blob. The first call reads the whole blob.
    ///
    /// # Errors
    /// `Corrupt` if the content does not match the blob's id. The blob then becomes partial: it is valid up to the first
    /// damaged piece, and a transfer resumes there. Also any file system error.
    pub fn outline(&mut self, id: BlobId) -> Result<Option<Outline>, StorageError> {
        let path = self.path(id);
        let Some(mut file) = self.open_whole(id)? else {
            return Ok(None);
        };
        if let Some(at) = self.outlines.iter().position(|one| one.id() == id) {
            let outline = self.outlines.remove(at);
            self.outlines.push(outline.clone());
            return Ok(Some(outline));
        }
        match read_outline(&mut file, &path)? {
            Some(outline) if outline.id() == id => {
                self.remember(outline.clone());
                Ok(Some(outline))
            }
            _ => Err(self.set_aside(id)?),
        }
    }

    /// Reads a piece of a complete blob, or an already received piece of a partial blob.
    ///
    /// # Errors
    /// Fails like [`outline`](Self::outline).
    pub fn piece(&mut self, id: BlobId, index: u32) -> Result<Option<Vec<u8>>, StorageError> {
        if let Some(at) = self.partial(id) {
            return self.partials[at].piece(index);
        }
        let path = self.path(id);
        let Some(mut file) = self.open_whole(id)? else {
            return Ok(None);
        };
        let bytes = read_piece(&mut file, &path, index)?;
        let outline = self.outlines.iter().find(|one| one.id() == id);
        match outline {
            _ if bytes.is_empty() && index > 0 => Ok(None),
            // Without an outline, only the receiver can detect corruption.
            Some(outline) if !outline.fits(index, &bytes) => Err(self.set_aside(id)?),
            _ => Ok(Some(bytes)),
        }
    }

    /// Prepares to receive a blob, and returns the number of pieces already stored: all of them, if the blob is complete or
    /// empty. Verifies the pieces of an earlier attempt, and verifies a complete blob as [`outline`](Self::outline) does. A
    /// damaged blob resumes from its first damaged piece.
    ///
    /// `now_ms` is monotonic time. If space is short, partial blobs that have received no piece for
    /// [`PARTIAL_IDLE_MS`] are discarded.
    ///
    /// # Errors
    /// `TooLarge`, `OverQuota`; any file system error.
    pub fn begin(&mut self, now_ms: u64, outline: &Outline) -> Result<u32, StorageError> {
        let id = outline.id();
        if let Some(at) = self.partial(id) {
            return Ok(self.partials[at].held());
        }
        match self.outline(id) {
            Ok(Some(_)) => return Ok(outline.piece_count()),
            Ok(None) => {}
            // The damaged blob has become a partial blob.
            Err(error) if error.is_damage() => {}
            Err(error) => return Err(error),
        }
        self.make_room(now_ms, outline)?;
        if !self.has_dir {
            make_dir(&self.vfs, &self.dir)?;
            self.has_dir = true;
        }
        if self.partials.len() >= PARTIAL_BLOBS_MAX {
            let oldest = self.partials.remove(0);
            self.settled_bytes += oldest.len_bytes();
        }
        let path = self.part_path(id);
        let file = open_file(&self.vfs, &path)?;
        let (file, old_bytes) = match file {
            Some(mut file) => {
                let bytes = len_bytes(&mut file, &path)?;
                (file, bytes)
            }
            None => {
                let file = self.vfs.create(&path);
                let file = file.map_err(|error| StorageError::io("create", &path, error))?;
                (file, 0)
            }
        };
        let partial = Partial::resume(now_ms, file, path, outline.clone())?;
        self.settled_bytes = self.settled_bytes.saturating_sub(old_bytes);
        self.partials.push(partial);
        // An earlier attempt may have written the last piece without renaming the file.
        self.finish_if_whole(id, outline.piece_count())
    }

    /// Stores the next piece of a blob that was begun, and returns the number of stored pieces,
    /// which is also the index of the next one. After the last piece, the blob is complete and
    /// durable. Duplicate and out-of-order pieces are ignored, also for a complete blob.
    ///
    /// # Errors
    /// `NotBegun` if the transfer was not begun or an earlier error aborted it, `BadPiece`, or any file system error.
    pub fn put(
        &mut self,
        now_ms: u64,
        id: BlobId,
        index: u32,
        bytes: &[u8],
    ) -> Result<u32, StorageError> {
        let Some(at) = self.partial(id) else {
            if let Some(outline) = self.outline(id)? {
                return Ok(outline.piece_count());
            }
            let path = self.part_path(id);
            let detail = "the transfer of this blob was not started, or must be restarted";
            return Err(StorageError::new(StorageErrorKind::NotBegun, &path, detail));
        };
        let partial = &mut self.partials[at];
        let pieces = partial.outline().piece_count();
        if index != partial.held() {
            return Ok(partial.held());
        }
        if !partial.outline().fits(index, bytes) {
            let detail = "a piece does not match the blob's hash";
            return Err(StorageError::new(
                StorageErrorKind::BadPiece,
                partial.path(),
                detail,
            ));
        }
        if let Err(error) = partial.append(now_ms, bytes) {
            // The pieces already written are found again when the transfer resumes.
            let partial = self.partials.remove(at);
            self.settled_bytes += partial.len_bytes();
            return Err(error);
        }
        self.finish_if_whole(id, pieces)
    }

    /// Returns the complete blobs, sorted by hash.
    ///
    /// # Errors
    /// Any file system error.
    pub fn list(&self) -> Result<Vec<BlobId>, StorageError> {
        let mut ids = Vec::new();
        for path in files(&self.vfs, &self.dir)? {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if let Ok(hash) = name.parse()
                && let Some(mut file) = open_file(&self.vfs, &path)?
            {
                let size_bytes = len_bytes(&mut file, &path)?;
                ids.push(BlobId { hash, size_bytes });
            }
        }
        Ok(ids)
    }

    /// Deletes a complete blob. The blob may reappear after a power loss.
    ///
    /// # Errors
    /// `Missing`; any file system error.
    pub fn remove(&mut self, id: BlobId) -> Result<(), StorageError> {
        let suffix = format!(".{}", self.vfs.wall_ms().unwrap_or(0));
        retire(
            &self.vfs,
            self.dir.parent().unwrap_or(&self.dir),
            &self.path(id),
            self.vfs.keeps_history().then_some(HISTORY),
            &suffix,
        )?;
        self.outlines.retain(|outline| outline.id() != id);
        self.settled_bytes = self.settled_bytes.saturating_sub(id.size_bytes);
        Ok(())
    }

    /// Renames a blob to its final name once its last piece is stored.
    fn finish_if_whole(&mut self, id: BlobId, pieces: u32) -> Result<u32, StorageError> {
        let Some(at) = self.partial(id) else {
            return Ok(0);
        };
        let held = self.partials[at].held();
        if held < pieces {
            return Ok(held);
        }
        let mut partial = self.partials.remove(at);
        let (from, to) = (self.part_path(id), self.path(id));
        if let Err(error) = partial.sync() {
            // Delete the file: the OS may have marked the unwritten pages clean, so the next attempt would consider
            // them valid.
            let _ = self.vfs.remove(&from);
            return Err(error);
        }
        if let Err(error) = self.vfs.rename(&from, &to) {
            self.settled_bytes += partial.len_bytes();
            return Err(StorageError::io("rename a file to", &to, error));
        }
        let named = match sync_dir(&self.vfs, &self.dir) {
            // Without directory syncs, most file systems persist the name when the file is synced.
            Ok(false) => partial.sync(),
            synced => synced.map(drop),
        };
        if let Err(error) = named {
            let _ = self.vfs.remove(&to);
            return Err(error);
        }
        self.settled_bytes += partial.outline().size_bytes();
        self.remember(partial.into_outline());
        Ok(pieces)
    }

    /// Checks the limits. Abandoned partial blobs are deleted first to make room.
    fn make_room(&mut self, now_ms: u64, outline: &Outline) -> Result<(), StorageError> {
        let (bytes, limit) = (outline.size_bytes(), self.limits.blob_bytes_max);
        if bytes > limit {
            let kind = StorageErrorKind::TooLarge { bytes, limit };
            return Err(StorageError::new(kind, &self.dir, "a blob is"));
        }
        let own = self.part_path(outline.id());
        // Do not count the existing part of this blob twice.
        let own_bytes = match open_file(&self.vfs, &own)? {
            Some(mut file) => len_bytes(&mut file, &own)?,
            None => 0,
        };
        let added_bytes = bytes.saturating_sub(own_bytes);
        if self.has_room(added_bytes) {
            return Ok(());
        }
        // Blobs may have been deleted by another program.
        self.count()?;
        if self.has_room(added_bytes) {
            return Ok(());
        }
        for path in self.settled()? {
            let is_partial = path.extension().is_some_and(|end| end == PART_EXTENSION);
            if is_partial && path != own {
                remove(&self.vfs, &path)?;
            }
        }
        self.count()?;
        while !self.has_room(added_bytes) {
            let mut partials = self.partials.iter();
            let Some(idle) = partials.position(|one| one.is_idle(now_ms)) else {
                return Err(self.over_quota(bytes, own_bytes));
            };
            // Remove the partial blob from the list even if the deletion fails. The next call counts and deletes the
            // leftover file.
            let idle = self.partials.remove(idle);
            self.settled_bytes += idle.len_bytes();
            remove(&self.vfs, idle.path())?;
            self.settled_bytes -= idle.len_bytes();
        }
        Ok(())
    }

    fn over_quota(&self, bytes: u64, own_bytes: u64) -> StorageError {
        let kind = StorageErrorKind::OverQuota {
            bytes,
            used: self.used_bytes().saturating_sub(own_bytes),
            limit: self.limits.all_bytes_max,
        };
        StorageError::new(kind, &self.dir, "")
    }

    fn has_room(&self, bytes: u64) -> bool {
        self.used_bytes().saturating_add(bytes) <= self.limits.all_bytes_max
    }

    fn used_bytes(&self) -> u64 {
        let coming = self.partials.iter();
        let coming: u64 = coming.map(|one| one.outline().size_bytes()).sum();
        self.settled_bytes + coming
    }

    /// Recounts the contents of the directory.
    fn count(&mut self) -> Result<(), StorageError> {
        self.settled_bytes = all_bytes(&self.vfs, self.settled()?)?;
        Ok(())
    }

    /// Lists all files except the files of `partials`.
    fn settled(&self) -> Result<Vec<PathBuf>, StorageError> {
        let mut paths = files(&self.vfs, &self.dir)?;
        paths.retain(|path| self.partials.iter().all(|one| one.path() != path));
        Ok(paths)
    }

    /// Turns a damaged blob into a partial one, and returns the error that describes the damage.
    fn set_aside(&mut self, id: BlobId) -> Result<StorageError, StorageError> {
        self.outlines.retain(|outline| outline.id() != id);
        let (from, to) = (self.path(id), self.part_path(id));
        let renamed = self.vfs.rename(&from, &to);
        renamed.map_err(|error| StorageError::io("rename a file to", &to, error))?;
        Ok(misnamed(&from))
    }

    fn remember(&mut self, outline: Outline) {
        // The blob may have been deleted and received again.
        self.outlines.retain(|one| one.id() != outline.id());
        if self.outlines.len() >= OUTLINES_MAX {
            self.outlines.remove(0);
        }
        self.outlines.push(outline);
    }

    /// Moves a partial blob to the end of the list, and returns its index.
    fn partial(&mut self, id: BlobId) -> Option<usize> {
        let mut partials = self.partials.iter();
        let at = partials.position(|one| one.outline().id() == id)?;
        let partial = self.partials.remove(at);
        self.partials.push(partial);
        Some(self.partials.len() - 1)
    }

    /// Opens a blob if it exists and has the expected size.
    fn open_whole(&self, id: BlobId) -> Result<Option<V::File>, StorageError> {
        let path = self.path(id);
        let Some(mut file) = open_file(&self.vfs, &path)? else {
            return Ok(None);
        };
        let is_whole = len_bytes(&mut file, &path)? == id.size_bytes;
        Ok(is_whole.then_some(file))
    }

    fn path(&self, id: BlobId) -> PathBuf {
        self.dir.join(id.hash.to_string())
    }

    fn part_path(&self, id: BlobId) -> PathBuf {
        self.dir
            .join(format!("{}.{}.{PART_EXTENSION}", id.hash, id.size_bytes))
    }
}

fn open_file<V: Vfs>(vfs: &V, path: &Path) -> Result<Option<V::File>, StorageError> {
    match vfs.open(path) {
        Ok(file) => Ok(Some(file)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(StorageError::io("open", path, error)),
    }
}

fn len_bytes(file: &mut impl VfsFile, path: &Path) -> Result<u64, StorageError> {
    let len = file.len_bytes();
    len.map_err(|error| StorageError::io("read the length of", path, error))
}

/// Reads a piece. The result is short or empty if the file ends early.
fn read_piece(file: &mut impl VfsFile, path: &Path, index: u32) -> Result<Vec<u8>, StorageError> {
    let mut bytes = vec![0; PIECE_BYTES];
    let read = file.read_at(u64::from(index) * PIECE_BYTES as u64, &mut bytes);
    let read = read.map_err(|error| StorageError::io("read", path, error))?;
    bytes.truncate(read);
    Ok(bytes)
}

/// Returns the outline of a whole file; `None` if the file is too large for a blob.
fn read_outline(file: &mut impl VfsFile, path: &Path) -> Result<Option<Outline>, StorageError> {
    let mut outline = OutlineBuilder::new();
    for index in 0.. {
        let piece = read_piece(file, path, index)?;
        if outline.push(&piece).is_err() {
            return Ok(None);
        }
        if piece.len() < PIECE_BYTES {
            break;
        }
    }
    Ok(Some(outline.finish()))
}
