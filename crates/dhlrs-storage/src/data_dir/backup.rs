//! Copies a data directory while another process writes to it.
//!
//! Log files only grow, and a deleted file stays readable while it is open. So if the directory
//! listing does not change while the files are opened, they form a crash-consistent log.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use super::{DataDir, format_text, make_dirs, sync_names};
use crate::blobs::files;
use crate::error::{StorageError, StorageErrorKind};
use crate::file_names::{
    ACCESS_BACKUP, ACCESS_COPY, ATTRIBUTIONS, BLOBS, FORMAT, SPOOL, STORES, UNCOMPARED,
};
use crate::history::{HISTORY, removed_ms, unless_missing};
use crate::inspection::inspect;
use crate::newest::{self, Marker};
use crate::segment::{
    FORMAT_VERSION, checkpoint_path, list, publish, segment_path, sync_dir, times_path,
};
use crate::vfs::{Vfs, VfsFile};

const COPY_BYTES: u64 = 1 << 20;
/// The maximum number of attempts to open a log's files while the directory listing keeps changing.
const ATTEMPTS_MAX: u32 = 100;

impl<V: Vfs> DataDir<V> {
    /// Copies all stores, and the existing files among `names`, into `target`. The target must contain no store. The
    /// file `FORMAT` is written last, and no node opens stores without it. A failure deletes the copied files. `copied`
    /// is called with the size of each copied chunk.
    pub fn back_up(
        &self,
        target: &Path,
        names: &[&str],
        with_history: bool,
        copied: &mut dyn FnMut(u64),
    ) -> Result<(), StorageError> {
        let mut copying = Copying {
            with_history,
            vfs: &self.vfs,
            made: BTreeSet::new(),
            copied,
        };
        let result = copying.all(self, target, names);
        if result.is_err() {
            // Delete the copied files, because the node may need the disk space. `FORMAT` sorts first, so it is deleted
            // first.
            for path in &copying.made {
                let _ = self.vfs.remove(path);
            }
        }
        result
    }
}

struct Copying<'a, V> {
    vfs: &'a V,
    with_history: bool,
    made: BTreeSet<PathBuf>,
    copied: &'a mut dyn FnMut(u64),
}

/// An open file, and its length when it was opened.
struct Source<F> {
    path: PathBuf,
    file: F,
    len_bytes: u64,
}

/// The files of a log at one moment, and the number of its last segment.
type OpenLog<F> = (Vec<Source<F>>, u64);

impl<V: Vfs> Copying<'_, V> {
    fn all(&mut self, top: &DataDir<V>, target: &Path, names: &[&str]) -> Result<(), StorageError> {
        make_dirs(self.vfs, target)?;
        // This fails if another backup is using the target directory.
        self.vfs
            .create_dir(&target.join(STORES))
            .map_err(|error| StorageError::io("create", &target.join(STORES), error))?;
        // The top directory is copied last. Its format file completes the backup, and its logs contain the writes of each old
        // replica that was compared.
        for (from, stores) in top.walk()?.into_iter().rev() {
            let mut to = target.to_owned();
            to.extend(from.dir.strip_prefix(&top.dir).into_iter().flatten());
            self.directory(&from, &stores, &to, names)?;
            self.made.insert(to.join(FORMAT));
            publish(
                self.vfs,
                &to.join(FORMAT),
                format_text(FORMAT_VERSION).as_bytes(),
            )?;
        }
        Ok(())
    }

    fn directory(
        &mut self,
        from: &DataDir<V>,
        store_names: &[String],
        target: &Path,
        names: &[&str],
    ) -> Result<(), StorageError> {
        make_dirs(self.vfs, &target.join(STORES))?;
        let mut stores = Vec::new();
        for store in store_names {
            let dir = from.store_dir(store)?;
            let to = target.join(dir.strip_prefix(&from.dir).unwrap_or(Path::new(STORES)));
            make_dirs(self.vfs, &to)?;
            self.files(vec![dir.join(UNCOMPARED)], &to)?;
            stores.push((dir, to));
        }
        // Copy the directories both before and after the log. A blob or a spool file that a log needs can arrive just
        // before that log is opened, or be pruned just after.
        for step in [
            Self::folders,
            Self::log,
            Self::folders,
            Self::history,
            Self::attributions,
        ] {
            stores
                .iter()
                .try_for_each(|(dir, to)| step(self, dir, to))?;
        }
        for (_, to) in &stores {
            sync_dir(self.vfs, to)?;
            sync_names(self.vfs, to, target)?;
        }
        for entry in from.list(&from.dir)? {
            let name = match entry.name.as_str() {
                name if entry.is_dir || !names.contains(&name) => continue,
                ACCESS_COPY => ACCESS_BACKUP,
                name => name,
            };
            self.file_as(self.open(from.dir.join(&entry.name))?, target.join(name))?;
        }
        sync_dir(self.vfs, target)?;
        sync_names(self.vfs, target, Path::new(""))
    }

    fn log(&mut self, dir: &Path, to: &Path) -> Result<(), StorageError> {
        let (sources, last) = self.open_log(dir)?;
        sources
            .into_iter()
            .try_for_each(|source| self.file(source, to))?;
        let marker = Marker::backup(last).path(to);
        self.made.insert(marker.clone());
        publish(self.vfs, &marker, &[])?;
        inspect(self.vfs, to, |_| {})?
            .damaged
            .into_iter()
            .next()
            .map_or(Ok(()), Err)
    }

    fn open_log(&self, dir: &Path) -> Result<OpenLog<V::File>, StorageError> {
        for _ in 0..ATTEMPTS_MAX {
            let listing = list(self.vfs, dir)?;
            // The batch times are copied first, so that no entry refers to a batch that the backup lacks.
            let paths = listing
                .times
                .iter()
                .map(|first| times_path(dir, *first))
                .chain(
                    listing
                        .checkpoints
                        .iter()
                        .map(|covers| checkpoint_path(dir, *covers)),
                )
                .chain(
                    listing
                        .segments
                        .iter()
                        .map(|sequence| segment_path(dir, *sequence)),
                );
            let sources: Result<Vec<_>, _> = paths.map(|path| self.open(path)).collect();
            if list(self.vfs, dir)? == listing {
                let last = listing.segments.last().ok_or_else(|| {
                    StorageError::new(
                        StorageErrorKind::Missing,
                        dir,
                        "this store has a directory but no log files",
                    )
                })?;
                return newest::missing(dir, &listing).map_or(Ok((sources?, *last)), Err);
            }
        }
        Err(StorageError::io(
            "copy",
            dir,
            io::Error::other("its files keep changing"),
        ))
    }

    fn folders(&mut self, dir: &Path, to: &Path) -> Result<(), StorageError> {
        [BLOBS, SPOOL]
            .iter()
            .try_for_each(|name| self.folder(&dir.join(name), to.join(name)))
    }

    /// Copies the finished files that the target lacks. Such files never change.
    fn folder(&mut self, dir: &Path, to: PathBuf) -> Result<(), StorageError> {
        let is_wanted = |path: &PathBuf| {
            path.extension().is_none()
                && !self
                    .made
                    .contains(&to.join(path.file_name().unwrap_or_default()))
        };
        let wanted: Vec<PathBuf> = files(self.vfs, dir)?
            .into_iter()
            .filter(is_wanted)
            .collect();
        self.files(wanted, &to)
    }

    /// Copies the kept files that precede the copied log. Newer ones may have joined them since.
    fn history(&mut self, dir: &Path, to: &Path) -> Result<(), StorageError> {
        if !self.with_history {
            return Ok(());
        }
        let history = dir.join(HISTORY);
        let (kept, copied) = (
            unless_missing(list(self.vfs, &history))?,
            list(self.vfs, to)?,
        );
        let mut wanted = files(self.vfs, &history)?;
        wanted.retain(|file| removed_ms(file).is_some());
        let mut add = |kept: Vec<u64>, copied: &[u64], path: fn(&Path, u64) -> PathBuf| {
            let earlier = kept.into_iter().filter(|own| Some(own) < copied.first());
            wanted.extend(earlier.map(|number| path(&history, number)));
        };
        add(kept.checkpoints, &copied.checkpoints, checkpoint_path);
        add(kept.segments, &copied.segments, segment_path);
        add(kept.times, &copied.times, times_path);
        self.files(wanted, &to.join(HISTORY))
    }

    /// Attributions are written after the log, so they are copied after it.
    fn attributions(&mut self, dir: &Path, to: &Path) -> Result<(), StorageError> {
        self.files(
            files(self.vfs, &dir.join(ATTRIBUTIONS))?,
            &to.join(ATTRIBUTIONS),
        )
    }

    /// Copies the files in `wanted` that still exist.
    fn files(&mut self, wanted: Vec<PathBuf>, to: &Path) -> Result<(), StorageError> {
        if wanted.is_empty() {
            return Ok(());
        }
        make_dirs(self.vfs, to)?;
        for path in wanted {
            match self.open(path) {
                Err(error) if error.kind() == StorageErrorKind::Missing => {}
                source => self.file(source?, to)?,
            }
        }
        sync_dir(self.vfs, to).map(drop)
    }

    fn open(&self, path: PathBuf) -> Result<Source<V::File>, StorageError> {
        match self
            .vfs
            .open_to_read(&path)
            .and_then(|mut file| Ok((file.len_bytes()?, file)))
        {
            Ok((len_bytes, file)) => Ok(Source {
                path,
                file,
                len_bytes,
            }),
            Err(error) => Err(StorageError::io("read", &path, error)),
        }
    }

    fn file(&mut self, source: Source<V::File>, folder: &Path) -> Result<(), StorageError> {
        let to = folder.join(source.path.file_name().unwrap_or_default());
        self.file_as(source, to)
    }

    fn file_as(
        &mut self,
        Source {
            path,
            mut file,
            len_bytes,
        }: Source<V::File>,
        to: PathBuf,
    ) -> Result<(), StorageError> {
        let (not_read, not_written) = (
            |error| StorageError::io("read", &path, error),
            |error| StorageError::io("write", &to, error),
        );
        self.made.insert(to.clone());
        let mut copy = self.vfs.create_private(&to).map_err(not_written)?;
        let mut piece = Vec::new();
        for offset in (0..len_bytes).step_by(COPY_BYTES as usize) {
            piece.resize((len_bytes - offset).min(COPY_BYTES) as usize, 0);
            if file.read_at(offset, &mut piece).map_err(not_read)? < piece.len() {
                return Err(not_read(io::Error::other(
                    "the node restarted and truncated the file while it was being copied",
                )));
            }
            copy.append(&piece).map_err(not_written)?;
            (self.copied)(piece.len() as u64);
        }
        copy.sync().map_err(not_written)
    }
}
