//! Requests and replies that were added after [`Request`](crate::Request) and [`Reply`](crate::Reply) were released.
//!
//! They travel in the places of those two, with variant numbers from 64 on. A process that cannot decode one passes it on by
//! its header ([`Opaque`](crate::Opaque)).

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

/// The most extras of one write.
pub const EXTRAS_MAX: usize = 256;

/// The most writes of one [`ExtendedRequest::Writes`]. Their longest answers fit one message.
pub const WRITES_MAX: usize = 64;
/// The most blobs that one [`PrunedBlobs`] lists.
pub const PRUNED_LISTED_MAX: usize = 4_096;
/// The most keys of one [`ExtendedRequest::Names`], and the most names that a process remembers.
pub const NAMES_MAX: usize = 4_096;

/// A request of level 4, which [`Request`](crate::Request) has no variant for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ExtendedRequest {
    /// A write like [`Request::Write`](crate::Request::Write): it takes a counter of its session, is applied once, and is
    /// answered by [`Reply::Written`](crate::Reply::Written).
    Write {
        /// The edits and their envelope.
        intent: Box<Intent>,
        /// Further conditions and options, at most [`EXTRAS_MAX`].
        #[serde(deserialize_with = "bounded_vec::<_, _, EXTRAS_MAX>")]
        extras: Vec<Extra>,
    },
    /// Deletes the blobs of a store that nothing in it names, at the process that gets the request. Answered by
    /// [`ExtendedReply::PrunedBlobs`].
    PruneBlobs {
        /// Whether the blobs are only listed.
        dry_run: bool,
    },
    /// Asks a process for the names under which these keys were its neighbours. Answered by [`ExtendedReply::Names`].
    Names {
        /// At most [`NAMES_MAX`] keys.
        #[serde(deserialize_with = "bounded_vec::<_, _, NAMES_MAX>")]
        keys: Vec<PublicKey>,
    },
    /// A mirror's question. If no later revision touches the path, it waits up to 2 s for one. Answered by
    /// [`ExtendedReply::Changes`] or [`ExtendedReply::NoChangesYet`].
    Changes {
        /// The part of the tree that the mirror has. It consists of labels.
        #[serde(with = "text")]
        path: Path<'static>,
        /// The revision that the mirror has. `None`: it wants a full copy.
        since: Option<Revision>,
    },
    /// Asks for a further page of such an answer. Answered by [`ExtendedReply::ChangesPage`].
    NextChanges(PageCursor),
    /// Writes without extras, in the order of their counters. Each one is judged as if it had come alone. Answered by
    /// [`ExtendedReply::Written`]. A refusal of the request holds for all of them.
    Writes(#[serde(deserialize_with = "bounded_vec::<_, _, WRITES_MAX>")] Vec<Intent>),
}

/// A condition or an option of a write that [`Intent`] has no field for. New variants go to the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Extra {
    /// A guard, judged before the edits. It holds if the bag node exists, and nothing at or below it has changed after the
    /// revision. Otherwise the whole write is refused with [`RefusalKind::PreconditionFailed`].
    Unchanged {
        /// The bag node.
        #[serde(with = "text")]
        path: Path<'static>,
        /// The revision that the writer has read.
        revision: RevisionFrom,
    },
    /// In a replicated store, the sets of the write become events also if the replica shows their values already. So they
    /// win over earlier concurrent writes. It has no effect in other stores.
    Confirm,
    /// Adds an amount to the number at a path, after the edits of the write. A missing bag node and null count as 0.
    Add {
        /// The bag node.
        #[serde(with = "text")]
        path: Path<'static>,
        /// An int or a decimal.
        amount: Value,
    },
    /// A guard. It holds while a strong store is led under this lead, so the next leader refuses the write.
    #[doc(hidden)]
    Lead(u64),
    /// The store applies one write with this key, and gives each repetition the [receipt](Written::receipt) of the first.
    #[doc(hidden)]
    Once(Once),
    /// Sets the deadline of a bag node, after the edits of an atomic write.
    #[doc(hidden)]
    Expire {
        #[serde(with = "text")]
        path: Path<'static>,
        /// `None`: it never expires.
        ttl: Option<Ttl>,
    },
    /// A guard. It holds while this bag node exists, which is the child of a lock that names its holder.
    #[doc(hidden)]
    Locked(#[serde(with = "text")] Path<'static>),
}

/// The time for which a bag node lives.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ttl {
    pub ms: u64,
    /// Whether a running process renews it, as for a lock. A restore leaves such a bag node alone.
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

/// The identity of a write that its caller may repeat, also through another process.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Once {
    pub key: [u8; 16],
    /// The hash of the caller's request. The edits of a repetition can differ, because they are planned again.
    pub request: [u8; 16],
    pub receipt: Receipt,
}

/// The fact about a write that its repetitions need.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Receipt {
    Nothing,
    /// The last label in the path of the last edit.
    Label,
    /// The value at the last add, as JSON.
    Sum,
}

/// A reply that [`Reply`](crate::Reply) has no variant for. Only an [`ExtendedRequest`] gets one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ExtendedReply {
    /// The blobs that were deleted.
    PrunedBlobs(PrunedBlobs),
    /// The names that the process knows, at most [`NAMES_MAX`].
    Names(#[serde(deserialize_with = "bounded_vec::<_, _, NAMES_MAX>")] Vec<KnownName>),
    /// The changes for a mirror.
    Changes(Box<ChangesAnswer>),
    /// A further page of them.
    ChangesPage(ChangesPage),
    /// The original is unavailable for mirrors. Unlike a refusal, this tells a mirror that it waits for itself.
    NoChangesYet {
        /// The reason, for people.
        why: String,
        /// Whether the original lacks the revision of the question.
        is_behind: bool,
        /// The addresses of the mirrors that the original is or depends on, at most [`MIRRORS_MAX`].
        #[serde(deserialize_with = "bounded_vec::<_, _, MIRRORS_MAX>")]
        mirrors: Vec<String>,
    },
    /// The outcome of each write of an [`ExtendedRequest::Writes`], in their order.
    Written(
        #[serde(deserialize_with = "bounded_vec::<_, _, WRITES_MAX>")]
        Vec<Result<Written, Refusal>>,
    ),
}

/// The blobs that nothing in a store names. They were deleted, unless it was a dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PrunedBlobs {
    /// Their number.
    pub blobs: u64,
    /// Their size in bytes.
    pub bytes: u64,
    /// The first [`PRUNED_LISTED_MAX`] of them, in the order of their hashes.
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
    /// The first level that can decode this request.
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

    /// Whether the request changes something, so that its loss leaves an unknown outcome.
    #[must_use]
    pub const fn is_write(&self) -> bool {
        match self {
            Self::Write { .. } | Self::Writes(_) => true,
            Self::PruneBlobs { dry_run } => !*dry_run,
            Self::Names { .. } | Self::Changes { .. } | Self::NextChanges(_) => false,
        }
    }

    /// The body of an [`Opaque::Request`](crate::Opaque::Request). `O(size)`.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](crate::WireErrorKind::TooLarge) over [`MESSAGE_BYTES_MAX`](crate::MESSAGE_BYTES_MAX).
    pub fn encode(&self) -> Result<Vec<u8>, WireError> {
        encode_variant(self)
    }

    /// Reads the body of an [`Opaque::Request`](crate::Opaque::Request). `None`: it is invalid, or of a later build.
    #[must_use]
    pub fn decode(body: Vec<u8>) -> Option<Self> {
        decode_variant(body)
    }
}

impl ExtendedReply {
    /// The body of an [`Opaque::Reply`](crate::Opaque::Reply). `O(size)`.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](crate::WireErrorKind::TooLarge) over [`MESSAGE_BYTES_MAX`](crate::MESSAGE_BYTES_MAX).
    pub fn encode(&self) -> Result<Vec<u8>, WireError> {
        encode_reply(self)
    }

    /// Reads the body of an [`Opaque::Reply`](crate::Opaque::Reply). `None`: it is invalid, or of a later build.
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

    /// The path and the time of each deadline among these extras.
    #[doc(hidden)]
    pub fn ttls(extras: &[Self]) -> impl Iterator<Item = (&Path<'static>, Option<Ttl>)> {
        extras.iter().filter_map(|extra| match extra {
            Self::Expire { path, ttl } => Some((path, *ttl)),
            _ => None,
        })
    }

    /// Whether it changes the store also without an edit.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_effect(&self) -> bool {
        matches!(self, Self::Add { .. } | Self::Expire { .. })
    }

    /// Refuses more extras than a process can decode.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](RefusalKind::TooLarge), with the limit.
    pub fn check_count(extras: &[Self]) -> Result<(), Refusal> {
        let found = extras.len();
        if found <= EXTRAS_MAX {
            return Ok(());
        }
        let message = format!("{found} guards, adds and options in one write, limit {EXTRAS_MAX}");
        Err(Refusal::new(RefusalKind::TooLarge, message))
    }
}
