//! The memory that a store uses, and the state of the memory of its process.

use serde::{Deserialize, Serialize};

/// The estimated memory of a store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Footprint {
    /// The tree, history, indexes, deadlines, facts of rules, and backlogs without files.
    pub data_bytes: u64,
    /// The memory that a replica or a rule store needs in addition while its data is removed or compacted.
    pub reserve_bytes: u64,
    /// The replay window, with the earlier trees that it keeps.
    pub window_bytes: u64,
}

/// How close a process is to its memory limit. Members of a cluster send this to each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemoryPressure {
    /// There is enough memory, or no limit.
    #[default]
    Normal,
    /// Memory is low, but all writes are accepted.
    Low,
    /// Writes that add data are refused.
    Full,
}

/// The state of the memory of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemoryState {
    /// How close the process is to its limit.
    pub pressure: MemoryPressure,
    /// Whether the data has used up the headroom too, so that it reaches the limit alone.
    pub is_exhausted: bool,
    /// The limit minus the data and reserves of the other stores. `None`: there is no limit.
    pub store_bytes_max: Option<u64>,
    /// The memory that the Raft log of each strong store may use. `None`: there is no limit.
    pub log_bytes_max: Option<u64>,
}
