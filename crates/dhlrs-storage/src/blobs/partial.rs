//! A blob that is being received. Its file contains the pieces received so far, in order.

use std::path::{Path, PathBuf};

use dhlrs_blob::{Outline, PIECE_BYTES};

use super::{PARTIAL_IDLE_MS, len_bytes, read_piece};
use crate::error::StorageError;
use crate::vfs::VfsFile;

#[derive(Debug)]
pub(super) struct Partial<F> {
    file: F,
    path: PathBuf,
    outline: Outline,
    held: u32,
    /// Monotonic time in ms at which the transfer began or last received a piece.
    grown_ms: u64,
}

impl<F: VfsFile> Partial<F> {
    /// Resumes from the valid pieces at the start of a file, and truncates the rest.
    pub(super) fn resume(
        now_ms: u64,
        mut file: F,
        path: PathBuf,
        outline: Outline,
    ) -> Result<Self, StorageError> {
        let mut held = 0;
        let len = len_bytes(&mut file, &path)?;
        while held < outline.piece_count() {
            let piece = read_piece(&mut file, &path, held)?;
            // An empty blob's only piece is valid even before any data has arrived.
            if !outline.fits(held, &piece) {
                break;
            }
            held += 1;
        }
        let mut partial = Self {
            file,
            path,
            outline,
            held,
            grown_ms: now_ms,
        };
        let good = partial.len_bytes();
        if good < len {
            let cut = partial.file.truncate(good);
            cut.map_err(|error| StorageError::io("truncate", &partial.path, error))?;
        }
        Ok(partial)
    }

    pub(super) fn append(&mut self, now_ms: u64, piece: &[u8]) -> Result<(), StorageError> {
        let appended = self.file.append(piece);
        appended.map_err(|error| StorageError::io("write to", &self.path, error))?;
        self.held += 1;
        self.grown_ms = now_ms;
        Ok(())
    }

    pub(super) fn piece(&mut self, index: u32) -> Result<Option<Vec<u8>>, StorageError> {
        if index >= self.held {
            return Ok(None);
        }
        read_piece(&mut self.file, &self.path, index).map(Some)
    }

    pub(super) fn sync(&mut self) -> Result<(), StorageError> {
        let synced = self.file.sync();
        synced.map_err(|error| StorageError::io("sync", &self.path, error))
    }

    /// Returns whether the transfer appears to be abandoned.
    pub(super) const fn is_idle(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.grown_ms) >= PARTIAL_IDLE_MS
    }

    /// Returns the number of stored pieces.
    pub(super) const fn held(&self) -> u32 {
        self.held
    }

    /// Returns the size of the stored pieces.
    pub(super) fn len_bytes(&self) -> u64 {
        let bytes = u64::from(self.held) * PIECE_BYTES as u64;
        bytes.min(self.outline.size_bytes())
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) const fn outline(&self) -> &Outline {
        &self.outline
    }

    pub(super) fn into_outline(self) -> Outline {
        self.outline
    }
}
