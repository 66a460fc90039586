//! Requests and replies that were added after [`Request`](crate::Request) and [`Reply`](crate::Reply) were released.
//!
//! These messages are sent in place of a `Request` or a `Reply`, with variant numbers from 64 on. A process that cannot
//! decode such a message relays it using only its header ([`Opaque`](crate::Opaque)).

use dhlrs_bag::Value;
use dhlrs_blob::BlobId;
use dhlrs_codec::bounded_vec;
use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, Path};
use serde::{Deserialize, Serialize};

use crate::Written;
use crate::error::WireError;
use crate::intent::Intent;
use crate::mirror::{ChangesAnswer, ChangesPage, MIRRORS_MAX};
use crate::opaque::{decode_reply, decode_variant, encode_reply, encode_variant};
use crate::read::PageCursor;
use crate::refusal::{Refusal, RefusalKind};
use crate::revision::{Revision, RevisionFrom};
use crate::text;

/// The maximum number of extras in one write.
pub const EXTRAS_MAX: usize = 256;

/// The maximum number of writes in one [`ExtendedRequest::Writes`]. Chosen so that even the longest answers fit in one
/// message.
pub const WRITES_MAX: usize = 64;
/// The maximum number of blobs that one [`PrunedBlobs`] lists.
pub const PRUNED_LISTED_MAX: usize = 4_096;
/// The maximum number of keys in one [`ExtendedRequest::Names`]. Also the maximum number of node names that a process
/// remembers.
pub const NAMES_MAX: usize = 4_096;

/// A request added in protocol level 4, which [`Request`](crate::Request) has no variant for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ExtendedRequest {
    /// A write like [`Request::Write`](crate::Request::Write), with extras. It uses its session's next counter value,
    /// is applied exactly once, and is answered by [`Reply::Written`](crate::Reply::Written).
    Write {
        /// The edits and their envelope.
        intent: Box<Intent>,
        /// Further conditions and options, at most [`EXTRAS_MAX`].
        #[serde(deserialize_with = "bounded_vec::<_, _, EXTRAS_MAX>")]
        extras: Vec<Extra>,
    },
    /// Deletes a store's unreferenced blobs at the process that receives the request. Answered by
    /// [`ExtendedReply::PrunedBlobs`].
    PruneBlobs {
        /// Whether to list the blobs without deleting them.
        dry_run: bool,
    },
    /// Asks a process for the node names of the peers that connected with these keys. Answered by
    /// [`ExtendedReply::Names`].
    Names {
        /// At most [`NAMES_MAX`] keys.
        #[serde(deserialize_with = "bounded_vec::<_, _, NAMES_MAX>")]
        keys: Vec<PublicKey>,
    },
    /// A mirror's long poll for changes. If no later revision touches the path, the source waits up to 2 s for such a
    /// revision. Answered by [`ExtendedReply::Changes`] or [`ExtendedReply::NoChangesYet`].
    Changes {
        /// The path of the mirrored subtree. It consists only of labels.
        #[serde(with = "text")]
        path: Path<'static>,
        /// The revision that the mirror has. `None`: the mirror requests a full copy.
        since: Option<Revision>,
    },
    /// Asks for the next page of the answer to `Changes`. Answered by [`ExtendedReply::ChangesPage`].
    NextChanges(PageCursor),
    /// A batch of writes without extras, in the order of their counters. Each write is validated separately. Answered
    /// by [`ExtendedReply::Written`]. A refusal of the request applies to all writes.
    Writes(#[serde(deserialize_with = "bounded_vec::<_, _, WRITES_MAX>")] Vec<Intent>),
}

/// A condition or an option of a write that [`Intent`] has no field for. Add new variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Extra {
    /// A precondition, checked before the edits. It holds if the bag node exists, and nothing at or below it has changed
    /// after the revision. Otherwise the whole write is refused with [`RefusalKind::PreconditionFailed`].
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
        #[serde(with = "text")]
        path: Path<'static>,
        /// An int or a decimal.
        amount: Value,
    },
    /// A precondition: the strong store is still in this leadership term. The next leader refuses the write.
    #[doc(hidden)]
    Lead(u64),
    /// An idempotency key. The store applies only the first write with this key, and answers each retry with that
    /// write's receipt.
    #[doc(hidden)]
    Once(Once),
    /// Sets the TTL of a bag node, after the edits of an atomic write.
    #[doc(hidden)]
    Expire {
        #[serde(with = "text")]
        path: Path<'static>,
        /// The new TTL. `None`: the bag node never expires.
        ttl: Option<Ttl>,
    },
    /// A precondition that a lock is still held: the child node that identifies the lock's holder must exist at this
    /// path.
    #[doc(hidden)]
    Locked(#[serde(with = "text")] Path<'static>),
    /// Closes the conflict of a removed record on all replicas. This option has no effect in other stores.
    #[doc(hidden)]
    Settle {
        #[serde(with = "text")]
        path: Path<'static>,
        /// Whether all such conflicts at and below the path are closed, and not only the newest one at the path.
        is_all: bool,
    },
    /// The place of the write's [idempotency key](Self::Once) in a series. A process may drop this extra: the key is then an
    /// ordinary one.
    #[doc(hidden)]
    Series(KeySeries),
    /// A precondition that the previous command of a topic was executed: the store's position in the topic must be this one.
    #[doc(hidden)]
    Consumed { topic: String, position: String },
}

/// The time to live (TTL) of a bag node.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ttl {
    pub ms: u64,
    /// Whether a running process keeps renewing the TTL, as for a lock. A restore does not modify such a bag node.
    pub is_held: bool,
}

impl Ttl {
    pub const MS_MAX: u64 = 365 * 24 * 3_600_000;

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
#[doc(hidden)]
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
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeySeries {
    pub id: [u8; 16],
    /// Rises with each key, and may skip values.
    pub number: u64,
}

/// A write's result, stored so that retries of the write get the same answer.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Receipt {
    Nothing,
    /// The last label in the path of the last edit.
    Label,
    /// The value at the path of the last add, as JSON.
    Sum,
}

/// A reply that [`Reply`](crate::Reply) has no variant for. Sent only in answer to an [`ExtendedRequest`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ExtendedReply {
    /// The blobs that were deleted.
    PrunedBlobs(PrunedBlobs),
    /// The names that the process knows, at most [`NAMES_MAX`].
    Names(#[serde(deserialize_with = "bounded_vec::<_, _, NAMES_MAX>")] Vec<KnownName>),
    /// The changes for a mirror.
    Changes(Box<ChangesAnswer>),
    /// A further page of changes for a mirror.
    ChangesPage(ChangesPage),
    /// The source cannot serve mirrors yet. Unlike a refusal, this reply lets a mirror detect a cycle of mirrors.
    NoChangesYet {
        /// The human-readable reason.
        why: String,
        /// Whether the source lacks the revision that the mirror sent in its request.
        is_behind: bool,
        /// The addresses of the mirrors upstream, including the source itself if it is a mirror. At most
        /// [`MIRRORS_MAX`] entries.
        #[serde(deserialize_with = "bounded_vec::<_, _, MIRRORS_MAX>")]
        mirrors: Vec<String>,
    },
    /// The outcome of each write of an [`ExtendedRequest::Writes`], in request order.
    Written(
        #[serde(deserialize_with = "bounded_vec::<_, _, WRITES_MAX>")]
        Vec<Result<Written, Refusal>>,
    ),
}

/// The unreferenced blobs of a store. They were deleted, unless this was a dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PrunedBlobs {
    /// The number of unreferenced blobs.
    pub blobs: u64,
    /// The total size of the blobs, in bytes.
    pub bytes: u64,
    /// The first [`PRUNED_LISTED_MAX`] blobs, sorted by hash.
    #[serde(deserialize_with = "bounded_vec::<_, _, PRUNED_LISTED_MAX>")]
    pub listed: Vec<BlobId>,
}

/// The name under which a key last connected.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownName {
    /// The key.
    pub key: PublicKey,
    /// The name.
    #[serde(with = "text")]
    pub node: NodeName,
}

impl ExtendedRequest {
    /// Returns the lowest protocol level that can decode this request.
    #[must_use]
    pub const fn level(&self) -> u16 {
        match self {
            Self::Write { .. }
            | Self::PruneBlobs { .. }
            | Self::Names { .. }
            | Self::Changes { .. }
            | Self::NextChanges(_)
            | Self::Writes(_) => 4,
        }
    }

    /// Whether the request modifies state, so that its outcome is unknown if no answer arrives.
    #[must_use]
    pub const fn is_write(&self) -> bool {
        match self {
            Self::Write { .. } | Self::Writes(_) => true,
            Self::PruneBlobs { dry_run } => !*dry_run,
            Self::Names { .. } | Self::Changes { .. } | Self::NextChanges(_) => false,
        }
    }

    /// Encodes the request as the body of an [`Opaque::Request`](crate::Opaque::Request). `O(size)`.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](crate::WireErrorKind::TooLarge) if the encoding exceeds
    /// [`MESSAGE_BYTES_MAX`](crate::MESSAGE_BYTES_MAX).
    pub fn encode(&self) -> Result<Vec<u8>, WireError> {
        encode_variant(self)
    }

    /// Decodes the body of an [`Opaque::Request`](crate::Opaque::Request). Returns `None` if the body is invalid or
    /// needs a newer version.
    #[must_use]
    pub fn decode(body: Vec<u8>) -> Option<Self> {
        decode_variant(body)
    }
}

impl ExtendedReply {
    /// Encodes the reply as the body of an [`Opaque::Reply`](crate::Opaque::Reply). `O(size)`.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](crate::WireErrorKind::TooLarge) if the encoding exceeds
    /// [`MESSAGE_BYTES_MAX`](crate::MESSAGE_BYTES_MAX).
    pub fn encode(&self) -> Result<Vec<u8>, WireError> {
        encode_reply(self)
    }

    /// Decodes the body of an [`Opaque::Reply`](crate::Opaque::Reply). Returns `None` if the body is invalid or needs a
    /// newer version.
    #[must_use]
    pub fn decode(body: &[u8]) -> Option<Self> {
        decode_reply(body)
    }
}

impl Extra {
    /// The path and the amount of each add among these extras.
    #[doc(hidden)]
    pub fn adds(extras: &[Self]) -> impl Iterator<Item = (&Path<'static>, &Value)> {
        extras.iter().filter_map(|extra| match extra {
            Self::Add { path, amount } => Some((path, amount)),
            _ => None,
        })
    }

    /// Returns the path and the TTL of each `Expire` among these extras.
    #[doc(hidden)]
    pub fn ttls(extras: &[Self]) -> impl Iterator<Item = (&Path<'static>, Option<Ttl>)> {
        extras.iter().filter_map(|extra| match extra {
            Self::Expire { path, ttl } => Some((path, *ttl)),
            _ => None,
        })
    }

    /// Whether this extra changes the store even if the write has no edits.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_effect(&self) -> bool {
        matches!(
            self,
            Self::Add { .. } | Self::Expire { .. } | Self::Settle { .. }
        )
    }

    /// Refuses more extras than a process can decode.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](RefusalKind::TooLarge) if there are too many extras. The message states the limit.
    pub fn check_count(extras: &[Self]) -> Result<(), Refusal> {
        let found = extras.len();
        if found <= EXTRAS_MAX {
            return Ok(());
        }
        let message =
            format!("{found} preconditions, adds and options in one write, limit {EXTRAS_MAX}");
        Err(Refusal::new(RefusalKind::TooLarge, message))
    }
}
