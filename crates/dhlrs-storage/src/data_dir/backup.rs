//! Reads the files of a backup from a data directory, while another process writes to it.
//!
//! Log files only grow, and a deleted file stays readable while it is open. So if the directory
//! listing does not change while the files are opened, they form a crash-consistent log.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use super::DataDir;
use super::backup_writer::BackupWriter;
use crate::blobs::files;
use crate::copies::Copies;
use crate::error::{StorageError, StorageErrorKind};
use crate::file_names::{
    ACCESS_BACKUP, ACCESS_COPY, ATTRIBUTIONS, BLOBS, FORMAT, SPOOL, UNCOMPARED,
};
use crate::history::{KEPT_FOLDERS, removed_ms, unless_missing};
use crate::newest::{self, Marker};
use crate::segment::{Listing, checkpoint_path, list, segment_path, times_path};
use crate::vfs::{Vfs, VfsFile};

/// The maximum size of one piece of a file.
pub const BACKUP_PIECE_BYTES_MAX: usize = 256 << 10;
/// The maximum number of attempts to open a log's files while the directory listing keeps changing.
const ATTEMPTS_MAX: u32 = 100;

type TakePiece<'a, E> = dyn FnMut(&Path, &[u8]) -> Result<(), E> + 'a;

impl<V: Vfs> DataDir<V> {
    /// Copies all stores, and the existing files among `names`, into `target`; see [`BackupWriter`]. `copied` is called
    /// with the size of each copied piece.
    pub fn back_up(
        &self,
        target: &Path,
        names: &[&str],
        copied: &mut dyn FnMut(u64),
    ) -> Result<(), StorageError> {
        let mut writer = BackupWriter::create(self.vfs.clone(), target)?;
        self.read_backup(names, &mut |file, bytes| {
            copied(bytes.len() as u64);
            writer.write(file, bytes)
        })?;
        writer.finish()
    }

    /// Passes all stores with their history, and the existing files among `names`, to `take`. Each call has the relative
    /// path of a file, and its next piece. An empty file has one empty piece.
    pub fn read_backup<E: From<StorageError>>(
        &self,
        names: &[&str],
        take: &mut TakePiece<'_, E>,
    ) -> Result<(), E> {
        let mut reading = Reading {
            top: self,
            blobs: BTreeSet::new(),
            take,
        };
        // The top directory is read last, so that its logs contain the writes of each old replica that was compared.
        let mut dirs = self.walk()?.into_iter().rev();
        dirs.try_for_each(|(dir, stores)| reading.directory(&dir, &stores, names))
    }
}

struct Reading<'a, V: Vfs, E> {
    top: &'a DataDir<V>,
    /// The blobs and spool files that were read.
    blobs: BTreeSet<PathBuf>,
    take: &'a mut TakePiece<'a, E>,
}

/// An open file, and its length when it was opened.
struct Source<F> {
    path: PathBuf,
    file: F,
    len_bytes: u64,
}

/// The files of a log at one moment, and their listing.
type OpenLog<F> = (Vec<Source<F>>, Listing);

impl<V: Vfs, E: From<StorageError>> Reading<'_, V, E> {
    fn directory(&mut self, from: &DataDir<V>, stores: &[String], names: &[&str]) -> Result<(), E> {
        let stores = stores.iter().map(|store| from.store_dir(store));
        let stores: Vec<PathBuf> = stores.collect::<Result<_, _>>()?;
        // Read the blobs both before and after the log. A blob or a spool file that a log needs can arrive just
        // before that log is opened, or be pruned just after.
        for dir in &stores {
            self.files([dir.join(UNCOMPARED)])?;
            self.new_blobs(dir)?;
        }
        let logs = stores.iter().map(|dir| self.log(dir));
        let logs: Vec<Listing> = logs.collect::<Result<_, _>>()?;
        for (dir, log) in stores.iter().zip(&logs) {
            self.new_blobs(dir)?;
            self.history(dir, log)?;
            // Attributions are written after the log, so they are read after it.
            self.files(files(&self.top.vfs, &dir.join(ATTRIBUTIONS))?)?;
        }
        for entry in from.list(&from.dir)? {
            let name = match entry.name.as_str() {
                name if entry.is_dir || !names.contains(&name) => continue,
                ACCESS_COPY => ACCESS_BACKUP,
                name => name,
            };
            let mut source = self.open(from.dir.join(&entry.name))?;
            source.path.set_file_name(name);
            self.file(source)?;
        }
        self.pass(&from.dir.join(FORMAT), &[])
    }

    fn log(&mut self, dir: &Path) -> Result<Listing, E> {
        let (sources, listing) = self.open_log(dir)?;
        let Some(last) = listing.segments.last() else {
            let detail = "this store has a directory but no log files";
            return Err(StorageError::new(StorageErrorKind::Missing, dir, detail).into());
        };
        for source in sources {
            self.file(source)?;
        }
        self.pass(&Marker::backup(*last).path(dir), &[])?;
        Ok(listing)
    }

    fn open_log(&self, dir: &Path) -> Result<OpenLog<V::File>, StorageError> {
        for _ in 0..ATTEMPTS_MAX {
            let listing = list(&self.top.vfs, dir)?;
            // The batch times are opened first, so that no entry refers to a batch that the backup lacks.
            let times = listing.times.iter().map(|first| times_path(dir, *first));
            let checkpoints = listing.checkpoints.iter();
            let segments = listing.segments.iter();
            let paths = times
                .chain(checkpoints.map(|covers| checkpoint_path(dir, *covers)))
                .chain(segments.map(|sequence| segment_path(dir, *sequence)));
            let sources: Result<Vec<_>, _> = paths.map(|path| self.open(path)).collect();
            if list(&self.top.vfs, dir)? == listing {
                let sources = sources?;
                return newest::missing(dir, &listing).map_or(Ok((sources, listing)), Err);
            }
        }
        let cause = io::Error::other("its files keep changing");
        Err(StorageError::io("copy", dir, cause))
    }

    /// Reads the finished blobs and spool files that were not read yet. Such files never change.
    fn new_blobs(&mut self, dir: &Path) -> Result<(), E> {
        for folder in [BLOBS, SPOOL] {
            for path in files(&self.top.vfs, &dir.join(folder))? {
                let is_new = path.extension().is_none() && !self.blobs.contains(&path);
                if is_new && self.files([path.clone()])? {
                    self.blobs.insert(path);
                }
            }
        }
        Ok(())
    }

    /// Reads the kept files that precede the log. Newer ones may have joined them since.
    fn history(&mut self, dir: &Path, log: &Listing) -> Result<(), E> {
        let vfs = &self.top.vfs;
        for folder in KEPT_FOLDERS.map(|name| dir.join(name)) {
            let kept = unless_missing(list(vfs, &folder))?;
            let mut wanted = files(vfs, &folder)?;
            wanted.retain(|file| removed_ms(file).is_some());
            let mut add = |kept: Vec<u64>, log: &[u64], path: fn(&Path, u64) -> PathBuf| {
                let earlier = kept.into_iter().filter(|own| Some(own) < log.first());
                wanted.extend(earlier.map(|number| path(&folder, number)));
            };
            add(kept.checkpoints, &log.checkpoints, checkpoint_path);
            add(kept.segments, &log.segments, segment_path);
            let before = log.times.first().unwrap_or(&u64::MAX);
            add(kept.times, &[*before], times_path);
            self.files(wanted)?;
        }
        for span in Copies::new(vfs.clone(), dir.to_owned()).list()? {
            // The marker comes last and is deleted first, so a span that is being deleted stays incomplete.
            let mut wanted = files(vfs, &span.dir)?;
            wanted.retain(|file| *file != span.marker());
            self.files(wanted.into_iter().chain([span.marker()]))?;
        }
        Ok(())
    }

    /// Reads the files in `wanted` that still exist. Returns whether all do.
    fn files(&mut self, wanted: impl IntoIterator<Item = PathBuf>) -> Result<bool, E> {
        let mut has_all = true;
        for path in wanted {
            match self.open(path) {
                Err(error) if error.kind() == StorageErrorKind::Missing => has_all = false,
                source => self.file(source?)?,
            }
        }
        Ok(has_all)
    }

    fn open(&self, path: PathBuf) -> Result<Source<V::File>, StorageError> {
        let opened = self.top.vfs.open_to_read(&path);
        match opened.and_then(|mut file| Ok((file.len_bytes()?, file))) {
            Ok((len_bytes, file)) => Ok(Source {
                path,
                file,
                len_bytes,
            }),
            Err(error) => Err(StorageError::io("read", &path, error)),
        }
    }

    fn file(&mut self, mut source: Source<V::File>) -> Result<(), E> {
        let not_read = |error| StorageError::io("read", &source.path, error);
        let mut piece = Vec::new();
        for offset in (0..source.len_bytes.max(1)).step_by(BACKUP_PIECE_BYTES_MAX) {
            let left_bytes = source.len_bytes - offset;
            piece.resize(left_bytes.min(BACKUP_PIECE_BYTES_MAX as u64) as usize, 0);
            if source.file.read_at(offset, &mut piece).map_err(not_read)? < piece.len() {
                let cause = "the node restarted and truncated the file while it was being copied";
                return Err(not_read(io::Error::other(cause)).into());
            }
            self.pass(&source.path, &piece)?;
        }
        Ok(())
    }

    fn pass(&mut self, file: &Path, piece: &[u8]) -> Result<(), E> {
        (self.take)(file.strip_prefix(&self.top.dir).unwrap_or(file), piece)
    }
}
