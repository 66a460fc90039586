//! The options of a store's outlets: its forwards and publications.

use std::fmt;
use std::sync::Arc;

/// Default for the bytes of changes that may wait for one forward's target, or for one topic.
pub const BACKLOG_BYTES_MAX: u64 = 4 << 30;

/// How a forward treats the bag nodes that only its target has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum ForwardMode {
    /// It sends each removal, and removes nothing else.
    #[default]
    Plain,
    /// It also makes the target equal to the source, at its beginning and after a gap. An empty source clears the target
    /// only when a repair is requested.
    Exact,
    /// It sends no removals, and so no expiries.
    Keep,
}

/// The options for [`Store::configure_outlets`](crate::Store::configure_outlets).
#[doc(hidden)]
#[derive(Debug)]
pub struct OutletOptions {
    /// The bound of each outlet's backlog.
    pub backlog_bytes_max: u64,
    /// One item for each forward.
    pub modes: Vec<ForwardMode>,
    /// One item for each publication.
    pub topics: Vec<TopicOptions>,
    /// `None`: the backlogs stay in memory.
    pub spool: Option<Arc<dyn Spool>>,
    /// The names of the files that the spool has now.
    pub spooled: Vec<String>,
    /// The present result of [`Spool::room_bytes`].
    pub room_bytes: Option<i64>,
}

/// The facts about a topic that only the driver knows.
#[doc(hidden)]
#[derive(Debug)]
pub struct TopicOptions {
    /// The topic's name for people, without secrets.
    pub shown: String,
    /// Whether its records show lists as JSON arrays.
    pub has_lists: bool,
}

/// A folder of immutable files. The store calls it only inside a [`Work`](crate::Work), one call at a time.
#[doc(hidden)]
pub trait Spool: fmt::Debug + Send + Sync {
    /// Makes a file durable, wholly or not at all.
    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), String>;
    /// `None`: the file is missing or damaged. After an error, the store tries again.
    fn read(&self, name: &str) -> Result<Option<Vec<u8>>, String>;
    /// Removes files durably. A missing file is no error.
    fn remove(&self, names: &[String]) -> Result<(), String>;
    /// The free bytes of the disk, less a reserve for other files. `None`: they are unknown.
    fn room_bytes(&self) -> Option<i64>;
}
