//! The files with the times of batches that 0.1 has written. They leave with their log.
//!
//! `N.times` belongs to the segment that begins with batch N.

/// Returns the files that end before `batch`. `firsts` lists the first batch of each file, in ascending order.
pub(crate) fn before(firsts: &[u64], batch: u64) -> &[u64] {
    &firsts[..firsts
        .partition_point(|first| *first <= batch)
        .saturating_sub(1)]
}
