//! Takes a pruned blob back from the kept history.

use dhlrs_blob::BlobId;

use super::{Blobs, files, open_file, read_outline, read_piece};
use crate::error::StorageError;
use crate::history::HISTORY;
use crate::vfs::Vfs;

impl<V: Vfs> Blobs<V> {
    /// Copies a pruned blob back from the kept history, if it is missing. Returns whether the blob is stored afterwards.
    ///
    /// # Errors
    /// Fails like [`begin`](Self::begin).
    pub fn revive(&mut self, now_ms: u64, id: BlobId) -> Result<bool, StorageError> {
        if self.has(id)? {
            return Ok(true);
        }
        let (history, name) = (self.dir.with_file_name(HISTORY), id.hash.to_string());
        let kept = files(&self.vfs, &history)?.into_iter();
        for path in kept.filter(|path| path.file_stem().is_some_and(|stem| *stem == *name)) {
            if let Some(mut file) = open_file(&self.vfs, &path)?
                && let Some(outline) = read_outline(&mut file, &path)?
                && outline.id() == id
            {
                for index in self.begin(now_ms, &outline)?..outline.piece_count() {
                    self.put(now_ms, id, index, &read_piece(&mut file, &path, index)?)?;
                }
                return Ok(true);
            }
        }
        Ok(false)
    }
}
