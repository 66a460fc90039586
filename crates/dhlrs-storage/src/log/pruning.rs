//! Forgetting what a checkpoint covers.

use std::path::{Path, PathBuf};

use super::Log;
use crate::checkpoint;
use crate::error::{StorageError, StorageErrorKind};
use crate::history::retire;
use crate::position::LogPosition;
use crate::segment::{list, segment_path, sync_dir, times_path};
use crate::times;
use crate::vfs::{Vfs, VfsFile as _};

/// What [`Log::prune`] removed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Pruned {
    /// Segment files.
    pub segments: u64,
    /// Checkpoint files.
    pub checkpoints: u64,
}

/// Finds out what a log can do without; see [`Log::check_prune`].
#[derive(Debug)]
pub struct PruneCheck<V: Vfs> {
    vfs: V,
    dir: PathBuf,
    id: [u8; 16],
    // Those that would let something go, the newest first.
    candidates: Vec<u64>,
}

/// A checkpoint of a log that was read and is good, so that what is older can go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Prunable {
    id: [u8; 16],
    covers: u64,
}

impl<V: Vfs> PruneCheck<V> {
    /// Reads the checkpoint that is to stay, or one before it if that is damaged. `None` if there is
    /// nothing to remove.
    ///
    /// # Errors
    /// What the file system reports.
    pub fn run(self) -> Result<Option<Prunable>, StorageError> {
        for covers in self.candidates {
            match checkpoint::verify(&self.vfs, &self.dir, &self.id, covers) {
                Ok(()) => {
                    let id = self.id;
                    return Ok(Some(Prunable { id, covers }));
                }
                Err(error) if error.is_damage() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }
}

impl<V: Vfs> Log<V> {
    /// Removes what is not needed to recover the state at `keep` and every batch after it: the
    /// newest good checkpoint at or before `keep` stays, older ones and the segments wholly
    /// before it go. Without one nothing is removed. May stop anywhere and be called again.
    ///
    /// Cost: reads the checkpoint that stays, if there is anything to remove. Who must not wait for
    /// that takes the steps one by one: [`check_prune`](Self::check_prune), [`PruneCheck::run`],
    /// [`remove_prunable`](Self::remove_prunable).
    ///
    /// # Errors
    /// What the file system reports. The log is not poisoned.
    pub fn prune(&mut self, keep: LogPosition) -> Result<Pruned, StorageError> {
        match self.check_prune(keep)?.run()? {
            Some(prunable) => self.remove_prunable(prunable),
            None => Ok(Pruned::default()),
        }
    }

    /// The first step of [`prune`](Self::prune), and a cheap one. The check reads a checkpoint and
    /// is independent of the log, which may be appended to meanwhile.
    ///
    /// # Errors
    /// What the file system reports.
    pub fn check_prune(&self, keep: LogPosition) -> Result<PruneCheck<V>, StorageError> {
        let checkpoints = list(&self.vfs, &self.dir)?.checkpoints;
        let lets_go = |covers: &u64| {
            let frees_segments = self
                .segments
                .get(1)
                .is_some_and(|second| second.first <= covers + 1);
            frees_segments || checkpoints.first().is_some_and(|oldest| oldest < covers)
        };
        let candidates = checkpoints.iter().rev().filter(|covers| **covers <= keep.0);
        Ok(PruneCheck {
            vfs: self.vfs.clone(),
            dir: self.dir.clone(),
            id: self.id,
            candidates: candidates.copied().take_while(lets_go).collect(),
        })
    }

    /// The last step of [`prune`](Self::prune): removes files, and syncs the directory after each segment.
    ///
    /// # Errors
    /// What the file system reports. The log is not poisoned.
    pub fn remove_prunable(&mut self, prunable: Prunable) -> Result<Pruned, StorageError> {
        let mut pruned = Pruned::default();
        let listing = list(&self.vfs, &self.dir)?;
        let checkpoints = listing.checkpoints;
        let base = prunable.covers;
        if prunable.id != self.id || !checkpoints.contains(&base) {
            return Ok(pruned);
        }
        // Whatever is removed, what is to stay must be on disk by then, also by its name; the checkpoints go before
        // the log that they need, and that from its beginning on, so that no loss of power leaves a gap.
        self.sync_names()?;
        for covers in checkpoints.iter().filter(|covers| **covers < base) {
            self.discard(&checkpoint::path(&self.dir, *covers))?;
            pruned.checkpoints += 1;
        }
        if pruned.checkpoints > 0 {
            self.sync_names()?;
        }
        while let [first, second, ..] = self.segments[..]
            && second.first <= base + 1
        {
            self.discard(&segment_path(&self.dir, first.sequence))?;
            self.segments.remove(0);
            pruned.segments += 1;
            self.sync_names()?;
        }
        for first in times::before(&listing.times, base) {
            self.discard(&times_path(&self.dir, *first))?;
        }
        Ok(pruned)
    }

    fn discard(&self, path: &Path) -> Result<(), StorageError> {
        match retire(&self.vfs, &self.dir, path, "") {
            Err(error) if error.kind() == StorageErrorKind::Missing => Ok(()),
            result => result,
        }
    }

    /// Makes the names in the directory durable.
    fn sync_names(&mut self) -> Result<(), StorageError> {
        if !sync_dir(&self.vfs, &self.dir)? {
            // Where a directory cannot be synced, most file systems save its names with a file.
            self.file
                .sync()
                .map_err(|error| self.poison("sync", error))?;
        }
        Ok(())
    }
}
