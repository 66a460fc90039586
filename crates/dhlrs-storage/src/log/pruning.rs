//! Deletes the files that a checkpoint makes obsolete.

use std::path::{Path, PathBuf};

use super::Log;
use crate::checkpoint;
use crate::error::{StorageError, StorageErrorKind};
use crate::history::recent::recent_reserve_bytes;
use crate::history::{HISTORY, RECENT, retire};
use crate::position::LogPosition;
use crate::segment::{list, segment_path, sync_dir, times_path};
use crate::times;
use crate::vfs::Vfs;

/// A summary of the files that [`Log::prune`] removed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Pruned {
    /// The number of segment files removed.
    pub segments: u64,
    /// The number of checkpoint files removed.
    pub checkpoints: u64,
}

/// Determines which files of a log can be deleted; see [`Log::check_prune`].
#[derive(Debug)]
pub struct PruneCheck<V: Vfs> {
    vfs: V,
    dir: PathBuf,
    id: [u8; 16],
    // The checkpoints that would allow a deletion, the newest first.
    candidates: Vec<u64>,
}

/// A verified checkpoint, which allows older files to be deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Prunable {
    id: [u8; 16],
    covers: u64,
}

impl<V: Vfs> PruneCheck<V> {
    /// Verifies the checkpoint to keep, falling back to an earlier checkpoint if it is damaged. Returns `None` if there
    /// is nothing to remove.
    ///
    /// # Errors
    /// Any file system error.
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
    /// Lets pruning move files into the recent history, if the file system keeps one, and the disk has room.
    pub fn keep_recent(&mut self, is_kept: bool) {
        self.keeps_recent = is_kept && self.vfs.keeps_recent_history();
    }

    /// Removes the files that are not needed to recover the state at `keep` and every later batch. The newest valid
    /// checkpoint at or before `keep` stays; older checkpoints and the segments entirely before it are deleted. Without such
    /// a checkpoint, nothing is removed. It is safe to interrupt and retry.
    ///
    /// Cost: reads the checkpoint that stays, if there is anything to remove. A caller that must not block on this read can
    /// run the steps separately: [`check_prune`](Self::check_prune), [`PruneCheck::run`],
    /// [`remove_prunable`](Self::remove_prunable).
    ///
    /// # Errors
    /// Any file system error. The log is not poisoned.
    pub fn prune(&mut self, keep: LogPosition) -> Result<Pruned, StorageError> {
        match self.check_prune(keep)?.run()? {
            Some(prunable) => self.remove_prunable(prunable),
            None => Ok(Pruned::default()),
        }
    }

    /// Performs the cheap first step of [`prune`](Self::prune). The returned check reads a checkpoint and is
    /// independent of the log, which may be appended to meanwhile.
    ///
    /// # Errors
    /// Any file system error.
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

    /// Performs the last step of [`prune`](Self::prune): removes files, and syncs the directory after each segment.
    ///
    /// # Errors
    /// Any file system error. The log is not poisoned.
    pub fn remove_prunable(&mut self, prunable: Prunable) -> Result<Pruned, StorageError> {
        let mut pruned = Pruned::default();
        let listing = list(&self.vfs, &self.dir)?;
        let checkpoints = listing.checkpoints;
        let base = prunable.covers;
        if prunable.id != self.id || !checkpoints.contains(&base) {
            return Ok(pruned);
        }
        let folder = self.folder_for_pruned(base);
        // No later file marks the end of the last file of times, so it follows its segment at the next pruning.
        let oldest = self.segments.first().map_or(0, |segment| segment.first);
        let outlasted = listing.times.partition_point(|first| *first < oldest);
        let old_times = times::before(&listing.times, base).len().max(outlasted);
        // Before any removal, the remaining files and their directory entries must be on disk. Checkpoints are removed before
        // the segments they need, and segments oldest first, so that a power loss leaves no gap.
        self.sync_names()?;
        for covers in checkpoints.iter().filter(|covers| **covers < base) {
            self.discard(&checkpoint::path(&self.dir, *covers), folder)?;
            pruned.checkpoints += 1;
        }
        if pruned.checkpoints > 0 {
            self.sync_names()?;
        }
        while let [first, second, ..] = self.segments[..]
            && second.first <= base + 1
        {
            self.discard(&segment_path(&self.dir, first.sequence), folder)?;
            self.segments.remove(0);
            pruned.segments += 1;
            self.sync_names()?;
        }
        for first in &listing.times[..old_times] {
            self.discard(&times_path(&self.dir, *first), folder)?;
        }
        Ok(pruned)
    }

    /// Returns the folder that takes the files before the checkpoint `base`. `None`: they are deleted.
    fn folder_for_pruned(&self, base: u64) -> Option<&'static str> {
        if self.vfs.keeps_history() {
            return Some(HISTORY);
        }
        let has_room = || {
            let bytes = self.vfs.len_bytes_of(&checkpoint::path(&self.dir, base));
            let free_bytes = self.vfs.free_bytes(&self.dir);
            free_bytes.is_none_or(|free| free >= recent_reserve_bytes(bytes.unwrap_or(0)))
        };
        (self.keeps_recent && has_room()).then_some(RECENT)
    }

    fn discard(&self, path: &Path, folder: Option<&str>) -> Result<(), StorageError> {
        match retire(&self.vfs, &self.dir, path, folder, "") {
            Err(error) if error.kind() == StorageErrorKind::Missing => Ok(()),
            result => result,
        }
    }

    /// Makes the directory entries durable.
    fn sync_names(&mut self) -> Result<(), StorageError> {
        if !sync_dir(&self.vfs, &self.dir)? {
            // If a directory cannot be synced, sync a file instead: most file systems then persist the directory
            // entries too.
            self.sync_file()?;
        }
        Ok(())
    }
}
