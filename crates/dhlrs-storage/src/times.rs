//! The files with the times of batches that 0.1 has written. They leave with their log.
//!
//! `N.times` belongs to the segment that begins with batch N. An entry contains the batch number, the time in ms since
//! 1970 and a checksum: 8, 8 and 4 little-endian bytes. The files were never synced.

use std::io;

use crate::frame::{Fields, checksum};
use crate::vfs::VfsFile;

const ENTRY_BYTES: usize = 20;
const READ_ENTRIES: usize = 8 << 10;

/// Passes the batch number and the time of each valid entry to `take`.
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
