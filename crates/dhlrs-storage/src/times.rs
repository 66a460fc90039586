//! Reads the times at which 0.1 has written the batches of a log. Today, the records have their times.
//!
//! `N.times` belongs to the segment that begins with batch N. An entry contains the batch number, the time in ms since
//! 1970 and a checksum: 8, 8 and 4 little-endian bytes. The files were never synced.

use std::io;
use std::path::Path;

use crate::frame::{Fields, checksum};
use crate::vfs::{Vfs, VfsFile};

const ENTRY_BYTES: usize = 20;
const READ_ENTRIES: usize = 8 << 10;

/// Removes the entries after a batch. After a power cut, the times of lost batches may still be in the file.
pub(crate) fn cut_after(vfs: &impl Vfs, path: &Path, batch: u64) -> io::Result<()> {
    let mut file = vfs.open(path)?;
    let mut len_bytes = file.len_bytes()? / ENTRY_BYTES as u64 * ENTRY_BYTES as u64;
    while let Some(offset) = len_bytes.checked_sub(ENTRY_BYTES as u64) {
        let mut number = [0; size_of::<u64>()];
        file.read_at(offset, &mut number)?;
        if (1..=batch).contains(&u64::from_le_bytes(number)) {
            break;
        }
        len_bytes = offset;
    }
    file.truncate(len_bytes)
}

/// Passes the batch number and the time of each valid entry to the callback.
pub(crate) fn read(
    file: &mut impl VfsFile,
    seed: u32,
    mut take: impl FnMut(u64, u64),
) -> io::Result<()> {
    let (mut buffer, mut offset) = (vec![0; READ_ENTRIES * ENTRY_BYTES], 0);
    loop {
        let read = file.read_at(offset, &mut buffer)?;
        for entry in buffer[..read].as_chunks::<ENTRY_BYTES>().0 {
            let mut fields = Fields(entry);
            if let (Some(batch), Some(wall_ms), Some(sum)) =
                (fields.take(), fields.take(), fields.take())
                && checksum(seed, &[&batch, &wall_ms]) == u32::from_le_bytes(sum)
            {
                take(u64::from_le_bytes(batch), u64::from_le_bytes(wall_ms));
            }
        }
        if read < buffer.len() {
            return Ok(());
        }
        offset += read as u64;
    }
}

/// Returns the files that end before `batch`. `firsts` lists the first batch of each file, in ascending order.
pub(crate) fn before(firsts: &[u64], batch: u64) -> &[u64] {
    &firsts[..firsts
        .partition_point(|first| *first <= batch)
        .saturating_sub(1)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory_vfs::MemoryVfs;

    #[test]
    fn the_times_of_lost_batches_and_zeroed_entries_are_cut_off() {
        let (vfs, path) = (MemoryVfs::new(), Path::new("1.times"));
        let mut file = vfs.create(path).unwrap();
        for batch in [1_u64, 2, 3, 0, 5] {
            file.append(&batch.to_le_bytes()).unwrap();
            file.append(&[0; 12]).unwrap();
        }
        cut_after(&vfs, path, 2).unwrap();
        assert_eq!(vfs.read(path).unwrap().len(), 2 * ENTRY_BYTES);
    }
}
