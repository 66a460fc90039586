//! The sources of forwards, as their target knows them.

use dhlrs_codec::bounded_vec;
use serde::{Deserialize, Serialize};

use crate::intent::EDITS_MAX;
use crate::revision::Incarnation;

/// The maximum number of kinds of problems that a source reports to its target.
pub const SOURCE_PROBLEMS_MAX: usize = 8;

/// Identifies a forward at its target. It ends the forward's id in the cause of each message.
pub type SenderId = [u8; 6];

/// A forward into a store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SourceReport {
    /// The address of the source store, and the pattern of the forward.
    pub source: String,
    /// The address to which the forward writes.
    pub target: String,
    /// The time in ms since the last contact, by the clock of the target. It can be a minute too long.
    pub heard_age_ms: u64,
    /// Whether the source has had no contact for 25 minutes. An idle source makes contact every 10 minutes.
    pub is_silent: bool,
    /// Up to 8 kinds of problems of the source's node, as it has last reported them, such as `disk_low`.
    pub problems: Vec<String>,
}

/// The records of earlier sources that an archive has moved for one forward.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovedRecords {
    pub count: u64,
    /// The count at the last dismissal, at either end.
    pub dismissed: u64,
    /// The new paths of the latest records, the newest first, for people.
    pub latest: String,
}

/// The records that a message to an archive writes. They must not replace those of an earlier source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchivedRecords {
    pub sender: SenderId,
    /// The number of steps in the path to which the forward writes.
    pub depth: usize,
    /// The incarnation of the source.
    pub incarnation: Incarnation,
    /// Whether the target has answered a write of this forward before, and no first copy is pending.
    pub has_past: bool,
    /// The number of steps in the path of a record at the target.
    pub record_depth: usize,
    /// The index of each edit that changes a record.
    #[serde(deserialize_with = "bounded_vec::<_, _, EDITS_MAX>")]
    pub edits: Vec<usize>,
    /// The digest of the last edit's record in the source's tree, because the next message may continue that record. `None`:
    /// the source has removed it, or the message writes no record whole.
    pub last_digest: Option<u64>,
}
