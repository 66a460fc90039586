//! The options of a store's outlets: its forwards and publications.

use std::fmt;
use std::sync::Arc;

/// Default limit on the bytes of changes that may wait for one forward's target, or for one topic.
pub const BACKLOG_BYTES_MAX: u64 = 4 << 30;

/// How a forward treats the bag nodes that exist only in its target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum ForwardMode {
    /// The forward sends each removal, and replaces lists and records whole. It removes nothing else from the target.
    #[default]
    Plain,
    /// Like `Plain`, but the forward also makes the target equal to the source, when the forward begins and after a
    /// gap. An empty source clears the target only when a repair is requested, or the target was restored.
    Exact,
    /// The forward sends no removals, and therefore no expiries. An item of a replaced list replaces its namesake whole.
    Keep,
}

/// The options for `Store::configure_outlets`.
#[derive(Debug)]
pub struct OutletOptions {
    /// The size limit of each outlet's backlog, in bytes.
    pub backlog_bytes_max: u64,
    /// The mode of each forward.
    pub modes: Vec<ForwardMode>,
    /// For each forward that keeps removed data, the pattern of its records.
    pub records: Vec<Option<dhlrs_path::Pattern>>,
    /// The forwards that begin without the present values.
    pub starting_now: Vec<crate::config::Forward>,
    /// The number of forwards at the end of the list that collect changes, and send nothing.
    pub paused: usize,
    /// Whether a cursor of the log that belongs to no outlet is kept until the next checkpoint, with its backlog. The data
    /// directories of 0.1 do not say which outlets they have.
    pub spares_unknown: bool,
    /// The topic options of each publication.
    pub topics: Vec<TopicOptions>,
    /// On-disk storage for backlogs. `None`: the backlogs stay in memory.
    pub spool: Option<Arc<dyn Spool>>,
    /// The names of the files that are currently in the spool.
    pub spooled: Vec<String>,
    /// The current result of [`Spool::room_bytes`].
    pub room_bytes: Option<i64>,
}

/// The facts about a topic that only the driver knows.
#[derive(Debug)]
pub struct TopicOptions {
    /// The topic's display name, without secrets.
    pub shown: String,
    /// Whether the topic keeps all records of a key.
    pub keeps_history: bool,
}

/// A directory of immutable files. The store calls these methods only inside a [`Work`](crate::port::work::Work), one call at a
/// time.
pub trait Spool: fmt::Debug + Send + Sync {
    /// Writes a file atomically and durably.
    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), String>;
    /// Reads a file. Returns `None` if the file is missing or damaged. After an error, the store retries.
    fn read(&self, name: &str) -> Result<Option<Vec<u8>>, String>;
    /// Removes files durably. A missing file is not an error.
    fn remove(&self, names: &[String]) -> Result<(), String>;
    /// Returns the free disk space in bytes, minus a reserve for other files. `None`: the free space is unknown.
    fn room_bytes(&self) -> Option<i64>;
}
