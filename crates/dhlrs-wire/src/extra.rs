//! Extras: the optional preconditions and options of a write.

use dhlrs_bag::Value;
use dhlrs_path::Path;
use serde::{Deserialize, Serialize};

use crate::revision::{Revision, RevisionFrom};
use crate::text;

/// The maximum number of extras in one write.
pub const EXTRAS_MAX: usize = 256;

/// A precondition or an option of an [`Intent`](crate::Intent).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Extra {
    /// A precondition, checked before the edits. It holds if the bag node exists, and nothing at or below it has changed
    /// after the revision. Otherwise the whole write is refused with `PreconditionFailed`.
    Unchanged {
        /// The bag node.
        #[serde(with = "text")]
        path: Path<'static>,
        /// The revision that the writer has read.
        revision: RevisionFrom,
    },
    /// In a replicated store, each set becomes an event even if the replica already has that value, so that the set
    /// wins over earlier concurrent writes. This option has no effect in other stores.
    Confirm,
    /// Adds an amount to the number at a path, after the edits of the write. A missing bag node and null count as 0.
    Add {
        /// The bag node.
        #[serde(with = "text::marked")]
        path: Path<'static>,
        /// An int or a decimal.
        amount: Value,
    },
    /// A precondition: the strong store is still in this leadership term. The next leader refuses the write.
    Lead(u64),
    /// An idempotency key. The store applies only the first write with this key, and answers each retry with that
    /// write's receipt.
    Once(Once),
    /// Sets the TTL of a bag node, after the edits of an atomic write.
    Expire {
        #[serde(with = "text")]
        path: Path<'static>,
        /// The new TTL. `None`: the bag node never expires.
        ttl: Option<Ttl>,
    },
    /// A precondition that a lock is still held: the claim at this path must be the lock's first. A write that only
    /// removes the lock, or only sets its TTL, applies to this claim instead.
    Locked(#[serde(with = "text")] Path<'static>),
    /// Closes the conflict of a removed record on all replicas. This option has no effect in other stores.
    Settle {
        #[serde(with = "text")]
        path: Path<'static>,
        /// Whether all such conflicts at and below the path are closed, and not only the newest one at the path.
        is_all: bool,
    },
    /// The place of the write's [idempotency key](Self::Once) in a series.
    Series(KeySeries),
    /// A precondition that the previous command of a topic was executed: the store's position in the topic must be this one.
    Consumed { topic: String, position: String },
    /// The forward has sent changes up to this revision of its source. The target keeps the revision for the next
    /// [`ForwardProbe`](crate::ForwardProbe).
    Forwarded {
        forward: [u8; 8],
        revision: Revision,
    },
    /// The writer has computed its plain edits from a tree, so the store applies them as they are: a number is a label,
    /// and the rules for lists do not apply.
    Literal,
    /// The writer has stated no types, as on a command line. A single value that replaces a decimal, a time or bytes
    /// keeps that type, if it can. So does a number or a boolean over a text that looks like one. In a plain edit, bytes
    /// are the spelling of a number.
    Untyped,
    /// A replica writes the new content at this path whole, so that it does not merge with concurrent writes.
    Whole(#[serde(with = "text")] Path<'static>),
    /// The write stores a message of a topic, whose sender gets no answer.
    FromTopic,
    /// The write is a message to an archive. This is its last extra.
    Archived(Box<crate::ArchivedRecords>),
    /// A scope of the writer's key. The write may refer only to files that are in these scopes, or that the writer has
    /// delivered. The key's neighbour adds this to a write that refers to files.
    FileScope(#[serde(with = "text")] Path<'static>),
    /// The forward has skipped files, and lists a gap. The store drops the references that a `FileScope` would refuse.
    SkippedFiles,
}

/// The time to live (TTL) of a bag node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ttl {
    pub ms: u64,
    /// Whether a running process keeps renewing the TTL, as for a lock. A restore does not modify such a bag node.
    pub is_held: bool,
}

impl Ttl {
    /// 100 years.
    pub const MS_MAX: u64 = 36_525 * 24 * 3_600_000;

    #[must_use]
    pub fn new(time: std::time::Duration, is_held: bool) -> Self {
        Self {
            ms: time
                .as_nanos()
                .div_ceil(1_000_000)
                .try_into()
                .unwrap_or(u64::MAX),
            is_held,
        }
    }
}

/// The idempotency key of a write that its caller may retry, even through another process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Once {
    pub key: [u8; 16],
    /// The hash of the caller's request. The edits are not suitable for hashing, because a retry recomputes them and
    /// may get different edits.
    pub request: [u8; 16],
    pub receipt: Receipt,
}

/// The place of an idempotency key in a series. Its caller sends the next key only after the previous write was answered,
/// so a store needs to keep only the end of the series.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeySeries {
    pub id: [u8; 16],
    /// Rises with each key, and may skip values.
    pub number: u64,
}

/// A write's result, stored so that retries of the write get the same answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Receipt {
    Nothing,
    /// The last label in the path of the last edit.
    Label,
    /// The value at the path of the last add, as JSON.
    Sum,
}

impl Extra {
    /// The paths of all [`Whole`](Self::Whole) options.
    pub fn whole_paths(extras: &[Self]) -> impl Iterator<Item = &Path<'static>> {
        extras.iter().filter_map(|extra| match extra {
            Self::Whole(path) => Some(path),
            _ => None,
        })
    }

    /// The path and the amount of each add among these extras.
    pub fn adds(extras: &[Self]) -> impl Iterator<Item = (&Path<'static>, &Value)> {
        extras.iter().filter_map(|extra| match extra {
            Self::Add { path, amount } => Some((path, amount)),
            _ => None,
        })
    }

    /// Returns the path and the TTL of each `Expire` among these extras.
    pub fn ttls(extras: &[Self]) -> impl Iterator<Item = (&Path<'static>, Option<Ttl>)> {
        extras.iter().filter_map(|extra| match extra {
            Self::Expire { path, ttl } => Some((path, *ttl)),
            _ => None,
        })
    }

    /// Whether this extra changes the store even if the write has no edits.
    #[must_use]
    pub const fn has_effect(&self) -> bool {
        matches!(
            self,
            Self::Add { .. } | Self::Expire { .. } | Self::Settle { .. }
        )
    }
}
