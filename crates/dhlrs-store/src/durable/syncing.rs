//! Which tickets are released before their sync, and when that sync is due.

use dhlrs_bag::Snapshot;

/// A sync begins one part in so many before the promised time, because it takes time itself.
const EARLY_SHARE: u64 = 10;

/// How a ticket reaches the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Durability {
    /// It has no records, or only such whose loss does no harm.
    #[default]
    Needless,
    /// It is released when it is written, and synced later.
    Deferred,
    /// It is released when it is synced, with all tickets before it.
    Synced,
}

/// The released tickets that are not synced yet.
#[derive(Debug)]
pub(crate) struct Unsynced {
    /// The number of the last ticket before them.
    pub(crate) after_ticket: u64,
    /// The published revision before them.
    pub(crate) after_revision: u64,
    /// The published tree before them.
    pub(crate) after_tree: Snapshot,
    /// Monotonic time in ms at which the first one was released.
    pub(crate) since_ms: u64,
}

impl Unsynced {
    /// Monotonic time in ms at which a sync begins that is to end `within_ms` after the first release.
    pub(crate) const fn due_ms(&self, within_ms: u64) -> u64 {
        self.since_ms
            .saturating_add(within_ms - within_ms / EARLY_SHARE)
    }
}
