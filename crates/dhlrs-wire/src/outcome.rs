//! The outcome of an accepted write.

use std::fmt;

use dhlrs_codec::bounded_vec;
use serde::{Deserialize, Serialize};

use crate::intent::FIRST_SKIPPED_MAX;
use crate::note::{NOTES_MAX, Note};
use crate::refusal::Refusal;
use crate::revision::Revision;

/// The maximum number of refused paths that the answer to a forward names, and that a forward retries.
pub const REFUSED_PATHS_MAX: usize = 256;

/// All that is known about an accepted write.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct WriteOutcome {
    /// The revision that the write created, or the current revision if it left the tree unchanged.
    pub revision: Revision,
    /// Whether the write has changed the tree or a TTL, or has written an event. `None`: the answer is that of a retry
    /// with an idempotency key, the store no longer has the answer, or the write was saved as a draft.
    pub changed: Option<bool>,
    /// The result that is kept for the retries of a write with an idempotency key: a label, a sum as JSON, or an empty
    /// string. `None`: the write has no key.
    pub receipt: Option<String>,
    /// The number of bag nodes that a batch has skipped.
    pub skipped: u64,
    /// The reasons for the first [`FIRST_SKIPPED_MAX`] skipped bag nodes.
    #[serde(deserialize_with = "bounded_vec::<_, _, FIRST_SKIPPED_MAX>")]
    pub refusals: Vec<Refusal>,
    /// The first [`FIRST_SKIPPED_MAX`] bags that a value has replaced.
    #[serde(deserialize_with = "bounded_vec::<_, _, FIRST_SKIPPED_MAX>")]
    pub replaced: Vec<ReplacedBag>,
    /// Likely mistakes, at most one of each kind.
    #[serde(deserialize_with = "bounded_vec::<_, _, NOTES_MAX>")]
    pub notes: Vec<Note>,
    /// For a forward, the paths at and below which edits were skipped. Empty: they are unknown, or there are none.
    #[doc(hidden)]
    #[serde(deserialize_with = "bounded_vec::<_, _, REFUSED_PATHS_MAX>")]
    pub refused: Vec<String>,
    /// For a forward, the number of records that its archive has moved for it. 0: all such moves are dismissed.
    #[doc(hidden)]
    pub moves: u64,
}

/// A bag that has lost its content to a value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ReplacedBag {
    /// The path of the bag.
    pub path: String,
    /// The number of bag nodes that were in the bag. 0: the answer is that of a retry, and the number was not stored.
    pub nodes: u64,
}

impl WriteOutcome {
    /// An outcome of which only the revision is known.
    #[doc(hidden)]
    #[must_use]
    pub const fn at(revision: Revision) -> Self {
        Self {
            revision,
            changed: None,
            receipt: None,
            skipped: 0,
            moves: 0,
            refusals: Vec::new(),
            replaced: Vec::new(),
            notes: Vec::new(),
            refused: Vec::new(),
        }
    }
}

impl ReplacedBag {
    #[doc(hidden)]
    #[must_use]
    pub const fn new(path: String, nodes: u64) -> Self {
        Self { path, nodes }
    }
}

impl fmt::Display for ReplacedBag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = &self.path;
        match self.nodes {
            0 => f.write_str(path),
            1 => write!(f, "{path} was a bag: the value replaced 1 node in it"),
            nodes => write!(
                f,
                "{path} was a bag: the value replaced {nodes} nodes in it"
            ),
        }
    }
}
