//! The marker that identifies the newest segment of a log. Without the marker, a log whose last file was deleted would
//! look complete.
//!
//! ```text
//! N.newest   segment N has had its name on disk
//! N.lost     segment N was found missing, and no batch has been synced since
//! N.backup   the log is a backup that ends with segment N, and no batch has been synced since
//! ```
//!
//! A marker is an empty file, so it needs no space on a full disk. It may lag behind the segments: a loss of power can
//! undo its last rename. The marker is never ahead of the segments.
//!
//! A loss goes unnoticed if the marker is deleted too, or if a file is truncated exactly between two batches.

use std::path::{Path, PathBuf};

use crate::error::{StorageError, StorageErrorKind};
use crate::migrate;
use crate::segment::{Listing, number, numbered, remove, segment_path, sync_dir};
use crate::vfs::Vfs;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Newest,
    Lost,
    Backup,
}

impl Kind {
    const fn suffix(self) -> &'static str {
        match self {
            Self::Newest => ".newest",
            Self::Lost => ".lost",
            Self::Backup => ".backup",
        }
    }
}

/// One marker file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Marker {
    sequence: u64,
    kind: Kind,
}

impl Marker {
    pub(crate) const fn backup(sequence: u64) -> Self {
        Self {
            sequence,
            kind: Kind::Backup,
        }
    }

    pub(crate) fn is_backup(self) -> bool {
        self.kind == Kind::Backup
    }

    pub(crate) fn parse(name: &str) -> Option<Self> {
        [Kind::Newest, Kind::Lost, Kind::Backup]
            .into_iter()
            .find_map(|kind| {
                Some(Self {
                    sequence: number(name, kind.suffix())?,
                    kind,
                })
            })
    }

    pub(crate) fn path(self, dir: &Path) -> PathBuf {
        dir.join(numbered(self.sequence, self.kind.suffix()))
    }
}

/// The marker of an open log. `None`: the log has no marker yet.
#[derive(Debug, Default)]
pub(crate) struct Newest(Option<Marker>);

impl Newest {
    /// Takes over the markers of a log that is being opened. The loss of a segment is recorded on disk first, because
    /// the next segment reuses the missing segment's number.
    pub(crate) fn open<V: Vfs>(
        vfs: &V,
        dir: &Path,
        listing: &Listing,
    ) -> Result<Self, StorageError> {
        let lost = lost(listing);
        let kept = lost.or(migrate::current_marker(&listing.markers));
        for marker in listing.markers.iter().filter(|own| Some(**own) != kept) {
            remove(vfs, &marker.path(dir))?;
        }
        let mut newest = Self(kept);
        if let Some(Marker { sequence, .. }) = lost {
            let kind = Kind::Lost;
            newest.put(vfs, dir, Marker { sequence, kind })?;
            sync_dir(vfs, dir)?;
        }
        Ok(newest)
    }

    /// Records that a segment's directory entry is durable. A recorded loss or backup is preserved.
    pub(crate) fn begun<V: Vfs>(
        &mut self,
        vfs: &V,
        dir: &Path,
        sequence: u64,
    ) -> Result<(), StorageError> {
        match self.0 {
            Some(marker) if marker.kind != Kind::Newest => Ok(()),
            _ => self.synced(vfs, dir, sequence),
        }
    }

    /// Records that a batch in a segment is durable. This clears a recorded loss, because the
    /// caller has handled the loss by writing the batch.
    pub(crate) fn synced<V: Vfs>(
        &mut self,
        vfs: &V,
        dir: &Path,
        sequence: u64,
    ) -> Result<(), StorageError> {
        let kind = Kind::Newest;
        self.put(vfs, dir, Marker { sequence, kind })
    }

    fn put<V: Vfs>(&mut self, vfs: &V, dir: &Path, marker: Marker) -> Result<(), StorageError> {
        if self.0 == Some(marker) {
            return Ok(());
        }
        let path = marker.path(dir);
        let put = match self.0 {
            Some(old) => vfs.rename(&old.path(dir), &path),
            None => vfs.create(&path).map(drop),
        };
        match put {
            // The old marker was deleted, or a rename that was reported as failed actually succeeded.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound && self.0.is_some() => {
                self.0 = None;
                return self.put(vfs, dir, marker);
            }
            Err(error) if error.kind() != std::io::ErrorKind::AlreadyExists => {
                return Err(StorageError::io("create", &path, error));
            }
            _ => self.0 = Some(marker),
        }
        Ok(())
    }
}

/// Returns the error that identifies the missing newest segment of a log. `None`: the segment exists, or the log has no
/// segment at all.
pub(crate) fn missing(dir: &Path, listing: &Listing) -> Option<StorageError> {
    let path = segment_path(dir, lost(listing)?.sequence);
    let detail = "this file is missing; it had the newest changes of the log";
    Some(StorageError::new(StorageErrorKind::Missing, &path, detail))
}

/// Removes the markers of a log that is being replaced by a new log.
pub(crate) fn forget<V: Vfs>(vfs: &V, dir: &Path, listing: &Listing) -> Result<(), StorageError> {
    if listing.markers.is_empty() {
        return Ok(());
    }
    for marker in &listing.markers {
        remove(vfs, &marker.path(dir))?;
    }
    sync_dir(vfs, dir).map(drop)
}

fn lost(listing: &Listing) -> Option<Marker> {
    let last = *listing.segments.last()?;
    let mut markers = listing.markers.iter().copied();
    markers.rfind(|marker| marker.kind == Kind::Lost || marker.sequence > last)
}
