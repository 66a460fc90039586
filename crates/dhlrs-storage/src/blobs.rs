//! The blobs of one store.
//!
//! ```text
//! DIR/HASH             a blob, whole: its bytes as they are
//! DIR/HASH.SIZE.part   the first pieces of one that is still coming
//! ```
//!
//! A blob gets its name when it is whole and on disk. What came of a partial one is checked again, piece by
//! piece, when it goes on, so it needs no record of its own.

mod inspection;
mod partial;

use std::io;
use std::path::{Path, PathBuf};

use dhlrs_blob::{BLOB_BYTES_MAX, BlobId, Outline, OutlineBuilder, PIECE_BYTES};

pub use inspection::BlobInspection;
use inspection::{all_bytes, misnamed};
pub(crate) use inspection::{blob_bytes, files, inspect_blobs};
use partial::Partial;

use crate::error::{StorageError, StorageErrorKind};
use crate::history::retire;
use crate::log::make_dir;
use crate::segment::{remove, sync_dir};
use crate::vfs::{Vfs, VfsFile};

const PART_EXTENSION: &str = "part";
/// Blobs that may be coming in at once. The one that waited longest has to begin again for one more.
pub const PARTIAL_BLOBS_MAX: usize = 16;
/// How long a partial blob keeps room for what is still to come of it without getting a piece.
pub const PARTIAL_IDLE_MS: u64 = 30_000;
/// Outlines that are remembered, of at most 512 KiB each.
const OUTLINES_MAX: usize = 16;

/// How much room the blobs of one store may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BlobLimits {
    /// The largest blob that is taken; never more than [`BLOB_BYTES_MAX`].
    pub blob_bytes_max: u64,
    /// All blobs together, those that are coming in at their full size.
    pub all_bytes_max: u64,
}

impl Default for BlobLimits {
    /// A blob of up to 4 GiB, and 16 GiB in all.
    fn default() -> Self {
        Self {
            blob_bytes_max: BLOB_BYTES_MAX,
            all_bytes_max: 16 << 30,
        }
    }
}

/// The blobs of one store: whole ones to read, partial ones that grow piece by piece.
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
    /// Bytes of all files but those of `partials`.
    settled_bytes: u64,
    /// Those that are coming in, the one that was touched last at the end.
    partials: Vec<Partial<V::File>>,
    /// Of whole blobs, the one that was asked for last at the end.
    outlines: Vec<Outline>,
}

impl<V: Vfs> Blobs<V> {
    /// The blobs in `dir`, which is made when the first one comes.
    ///
    /// # Errors
    /// What the file system reports.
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
        // A name that a crash left may not be durable yet, and a blob that is seen counts as kept.
        make_dir(&blobs.vfs, &blobs.dir)?;
        sync_dir(&blobs.vfs, &blobs.dir)?;
        blobs.has_dir = true;
        blobs.count()?;
        Ok(blobs)
    }

    /// Whether a blob is here, whole.
    ///
    /// # Errors
    /// What the file system reports.
    pub fn has(&self, id: BlobId) -> Result<bool, StorageError> {
        Ok(self.open_whole(id)?.is_some())
    }

    /// The outline of a blob that is here, whole. Reads all of it the first time.
    ///
    /// # Errors
    /// `Corrupt` if it is not what its name says: it is a partial blob from then on, whole up to the first
    /// damaged piece, and goes on from there. What the file system reports.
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

    /// A piece of a blob that is here, or that is coming in and has got as far.
    ///
    /// # Errors
    /// As [`outline`](Self::outline).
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
            // Without an outline it is the receiver who finds out.
            Some(outline) if !outline.fits(index, &bytes) => Err(self.set_aside(id)?),
            _ => Ok(Some(bytes)),
        }
    }

    /// Prepares for the pieces of a blob and says how many are here already: all of them, if it is whole or
    /// empty. Checks those that an earlier attempt left, and a whole blob as [`outline`](Self::outline) does: one
    /// that is damaged goes on from the first damaged piece.
    ///
    /// `now_ms` is the time of a clock that never goes back. Where room is short, partial blobs that got no piece
    /// for [`PARTIAL_IDLE_MS`] are given up.
    ///
    /// # Errors
    /// `TooLarge`, `OverQuota`; what the file system reports.
    pub fn begin(&mut self, now_ms: u64, outline: &Outline) -> Result<u32, StorageError> {
        let id = outline.id();
        if let Some(at) = self.partial(id) {
            return Ok(self.partials[at].held());
        }
        match self.outline(id) {
            Ok(Some(_)) => return Ok(outline.piece_count()),
            Ok(None) => {}
            // It is a partial one now.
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
        // The last piece may have come without the name.
        self.finish_if_whole(id, outline.piece_count())
    }

    /// Takes the next piece of a blob that was begun; says how many are here then. With the last one the
    /// blob is whole and on disk when this returns. A piece that is here already changes nothing, and one that
    /// is too early is not taken: the answer says which comes next.
    ///
    /// # Errors
    /// `NotBegun` also after an earlier error, `BadPiece`; what the file system reports.
    pub fn put(
        &mut self,
        now_ms: u64,
        id: BlobId,
        index: u32,
        bytes: &[u8],
    ) -> Result<u32, StorageError> {
        let Some(at) = self.partial(id) else {
            let path = self.part_path(id);
            let detail = "this blob was not begun, or has to begin again";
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
            // What was written of it is found out when it begins again.
            let partial = self.partials.remove(at);
            self.settled_bytes += partial.len_bytes();
            return Err(error);
        }
        self.finish_if_whole(id, pieces)
    }

    /// The whole blobs, in the order of their hashes.
    ///
    /// # Errors
    /// What the file system reports.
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

    /// Deletes a whole blob. After a loss of power it may be there again.
    ///
    /// # Errors
    /// `Missing`; what the file system reports.
    pub fn remove(&mut self, id: BlobId) -> Result<(), StorageError> {
        let suffix = format!(".{}", self.vfs.wall_ms().unwrap_or(0));
        retire(
            &self.vfs,
            self.dir.parent().unwrap_or(&self.dir),
            &self.path(id),
            &suffix,
        )?;
        self.outlines.retain(|outline| outline.id() != id);
        self.settled_bytes = self.settled_bytes.saturating_sub(id.size_bytes);
        Ok(())
    }

    /// Gives a blob its name once its last piece is there.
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
            // The system may have marked the lost bytes clean: they would look good to the next attempt.
            let _ = self.vfs.remove(&from);
            return Err(error);
        }
        if let Err(error) = self.vfs.rename(&from, &to) {
            self.settled_bytes += partial.len_bytes();
            return Err(StorageError::io("rename a file to", &to, error));
        }
        let named = match sync_dir(&self.vfs, &self.dir) {
            // Most file systems save the name with the file then.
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

    /// Checks the limits. What nobody goes on with goes first.
    fn make_room(&mut self, now_ms: u64, outline: &Outline) -> Result<(), StorageError> {
        let (bytes, limit) = (outline.size_bytes(), self.limits.blob_bytes_max);
        if bytes > limit {
            let kind = StorageErrorKind::TooLarge { bytes, limit };
            return Err(StorageError::new(kind, &self.dir, "a blob is"));
        }
        let own = self.part_path(outline.id());
        // What there is of it counts once.
        let own_bytes = match open_file(&self.vfs, &own)? {
            Some(mut file) => len_bytes(&mut file, &own)?,
            None => 0,
        };
        let added_bytes = bytes.saturating_sub(own_bytes);
        if self.has_room(added_bytes) {
            return Ok(());
        }
        // Somebody may have taken blobs away.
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
            // Gone from the list even if its file stays: that is counted and removed next time.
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

    /// Counts what is in the directory.
    fn count(&mut self) -> Result<(), StorageError> {
        self.settled_bytes = all_bytes(&self.vfs, self.settled()?)?;
        Ok(())
    }

    /// All files but those of `partials`.
    fn settled(&self) -> Result<Vec<PathBuf>, StorageError> {
        let mut paths = files(&self.vfs, &self.dir)?;
        paths.retain(|path| self.partials.iter().all(|one| one.path() != path));
        Ok(paths)
    }

    /// Makes a damaged blob a partial one, and says what is wrong with it.
    fn set_aside(&mut self, id: BlobId) -> Result<StorageError, StorageError> {
        self.outlines.retain(|outline| outline.id() != id);
        let (from, to) = (self.path(id), self.part_path(id));
        let renamed = self.vfs.rename(&from, &to);
        renamed.map_err(|error| StorageError::io("rename a file to", &to, error))?;
        Ok(misnamed(&from))
    }

    fn remember(&mut self, outline: Outline) {
        // Its file may have been deleted, and have come again.
        self.outlines.retain(|one| one.id() != outline.id());
        if self.outlines.len() >= OUTLINES_MAX {
            self.outlines.remove(0);
        }
        self.outlines.push(outline);
    }

    /// Where a blob that is coming in stands, which is the end from now on.
    fn partial(&mut self, id: BlobId) -> Option<usize> {
        let mut partials = self.partials.iter();
        let at = partials.position(|one| one.outline().id() == id)?;
        let partial = self.partials.remove(at);
        self.partials.push(partial);
        Some(self.partials.len() - 1)
    }

    /// Opens a blob if it is here and as long as it should be.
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

/// The bytes of a piece; fewer, or none, where the file ends.
fn read_piece(file: &mut impl VfsFile, path: &Path, index: u32) -> Result<Vec<u8>, StorageError> {
    let mut bytes = vec![0; PIECE_BYTES];
    let read = file.read_at(u64::from(index) * PIECE_BYTES as u64, &mut bytes);
    let read = read.map_err(|error| StorageError::io("read", path, error))?;
    bytes.truncate(read);
    Ok(bytes)
}

/// The outline of a whole file; `None` if that is too large for a blob.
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
