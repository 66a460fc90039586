//! Unreadable data at the end of a log, with no evidence that the data was ever confirmed as durable.
//!
//! After a power loss, a file may have its new length but contain stale disk content. This is indistinguishable from a
//! confirmed batch that was corrupted, so opening a log never truncates such a tail. An operator must inspect it and request
//! its removal.

use std::path::{Path, PathBuf};

use crate::error::StorageError;
use crate::log::cut_file;
use crate::reader::{Found, SegmentReader};
use crate::salvage::{Salvaged, aside, salvage_batches};
use crate::segment::{Publisher, list, read_segment_header, seed, segment_path};
use crate::vfs::Vfs;

const TAIL_SUFFIX: &str = "tail";

/// The bytes after the last readable batch of a log, if no later batch or checkpoint shows that they were confirmed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LooseTail {
    /// The last file of the log.
    pub path: PathBuf,
    /// The file offset at which the tail begins.
    pub offset: u64,
    /// The number of bytes from `offset` to the end of the file.
    pub bytes: u64,
    /// The number of readable records in the tail that exist nowhere else in the log.
    pub records: usize,
}

/// Returns the loose tail of the log in `dir`; `None` if the log opens, or if the damaged data was confirmed.
pub(crate) fn find<V: Vfs>(vfs: &V, dir: &Path) -> Result<Option<LooseTail>, StorageError> {
    let listing = list(vfs, dir)?;
    let Some(last) = listing.segments.last() else {
        return Ok(None);
    };
    let (id, segment) = match read_segment_header(vfs, dir, *last) {
        Err(error) if error.is_damage() => return Ok(None),
        header => header?,
    };
    let path = segment_path(dir, *last);
    let mut reader = SegmentReader::open(vfs, path.clone(), seed(&id), segment.first)?;
    let mut durable = segment.durable;
    loop {
        match reader.next() {
            Ok(Found::Frame(header)) => durable = durable.max(header.durable),
            Ok(Found::End | Found::Torn) => return Ok(None),
            Err(error) if error.is_damage() => break,
            Err(error) => return Err(error),
        }
    }
    let (end, offset) = (reader.expected() - 1, reader.offset());
    let is_covered = listing
        .checkpoints
        .last()
        .is_some_and(|covers| *covers > end);
    if durable > end || is_covered || reader.vouched_for(offset)? {
        return Ok(None);
    }
    let mut tail = Vec::new();
    reader.copy(offset, reader.len_bytes(), |bytes| {
        tail.extend_from_slice(bytes);
        Ok(())
    })?;
    let mut records = 0;
    salvage_batches(&tail, &[id], end, &mut |piece| {
        let is_new = matches!(piece, Salvaged::Record { is_covered, .. } if !is_covered);
        records += usize::from(is_new);
    });
    let bytes = tail.len() as u64;
    Ok(Some(LooseTail {
        path,
        offset,
        bytes,
        records,
    }))
}

/// Removes the loose tail of the log in `dir`, and returns the file in which the removed bytes are saved.
pub(crate) fn cut<V: Vfs>(vfs: &V, dir: &Path) -> Result<Option<PathBuf>, StorageError> {
    let Some(LooseTail { path, offset, .. }) = find(vfs, dir)? else {
        return Ok(None);
    };
    let names = vfs.list(dir);
    let names = names.map_err(|error| StorageError::io("list", dir, error))?;
    let kept = aside(&path, TAIL_SUFFIX, |name| {
        names.iter().any(|entry| entry.name == name)
    });
    let mut reader = SegmentReader::open(vfs, path.clone(), 0, 0)?;
    let mut publisher = Publisher::create(vfs, &kept)?;
    let end = reader.len_bytes();
    reader.copy(offset, end, |bytes| publisher.append(bytes))?;
    publisher.finish()?;
    cut_file::<V>(&mut reader.into_file(), &path, offset)?;
    Ok(Some(kept))
}
