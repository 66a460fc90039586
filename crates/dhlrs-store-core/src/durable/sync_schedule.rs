//! Which commit groups are released before their sync, and when that sync is due.

use dhlrs_bag::Snapshot;

/// A sync starts early by 1/N of the promised interval, because the sync itself takes time.
const EARLY_SHARE: u64 = 10;

/// How a commit group reaches the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Durability {
    /// The commit group has no records, or only records that are safe to lose.
    #[default]
    Needless,
    /// The commit group is released once it is written, and synced later.
    Deferred,
    /// The commit group is released once it and all earlier groups are synced.
    Synced,
}

/// The released commit groups that are not synced yet.
#[derive(Debug)]
pub struct Unsynced {
    /// The sequence number of the last synced commit group. The unsynced groups follow it.
    pub after_group: u64,
    /// The published revision before the unsynced groups.
    pub after_revision: u64,
    /// The published tree before the unsynced groups.
    pub after_tree: Snapshot,
    /// Monotonic time in ms at which the first unsynced group was released.
    pub since_ms: u64,
}

impl Unsynced {
    /// Returns the monotonic time in ms at which a sync must start in order to finish within `within_ms` of the first
    /// release.
    pub(crate) const fn due_ms(&self, within_ms: u64) -> u64 {
        self.since_ms
            .saturating_add(within_ms - within_ms / EARLY_SHARE)
    }
}
