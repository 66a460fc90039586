//! Refusals: the only error type that is sent between processes.

use std::fmt::Display;

use dhlrs_codec::bounded_string;
use serde::{Deserialize, Serialize};

use crate::revision::Revision;

/// The maximum length of a refusal's message, in bytes. Longer messages are truncated.
pub const REFUSAL_BYTES_MAX: usize = 1_024;

/// The kind of a [`Refusal`]. Each kind calls for a different remedy from the caller.
// Sessions store the position of a variant, so add new ones at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum RefusalKind {
    /// There is no route to the target process. Connect to it, or wait until it is reachable. The request had no
    /// effect.
    NoRoute,
    /// The process has no such store. The message lists the stores that exist.
    NoStore,
    /// The request timed out. A read had no effect, but a write was sent and may have been applied.
    Timeout,
    /// The caller lacks permission. Retrying cannot help until permission is granted.
    Denied,
    /// A size limit was exceeded. Send less data.
    TooLarge,
    /// `if_missing`, `if_present` or `if_revision` did not hold. Nothing changed.
    PreconditionFailed,
    /// The target node, or another node that the edit refers to, does not exist.
    Missing,
    /// A bag node already exists at the path.
    Exists,
    /// The move would put a node inside itself.
    Cycle,
    /// An ancestor on the path is a scalar. Set `overwrite` to replace that scalar.
    ThroughScalar,
    /// The position refers to a sibling or an index that does not exist.
    BadPosition,
    /// A path, a pattern or an argument is invalid, regardless of the store's state.
    Invalid,
    /// The node's value comes from a resolver. Replace or remove the resolver in the same call.
    ResolverGuard,
    /// The node is below a resolved value. Call `materialise` on that value first.
    UnderOverlay,
    /// The resolver failed or does not exist.
    Resolver,
    /// Temporarily unavailable: the store is opening or fenced, or the process is stopping. The request had no effect.
    Unavailable,
    /// The store does not know the session (any more). Nothing was done.
    UnknownSession,
    /// The write's counter is not the next one that the session expects. The request had no effect.
    OutOfOrder {
        /// The counter that the session expects.
        expected: u64,
    },
    /// The intent was applied before and its answer is no longer kept.
    AlreadyApplied {
        /// A revision that already includes the intent.
        revision: Revision,
    },
    /// The read's snapshot is gone. Read again.
    SnapshotExpired,
    /// The changes asked for are no longer kept.
    Compacted {
        /// The oldest revision that can be asked for.
        oldest: Revision,
    },
    /// The message exceeded the hop limit.
    HopLimit,
    /// The write forms a loop: it returned to a subscriber in its own causal chain.
    Loop,
    /// The process is overloaded. Wait, then retry. The request had no effect.
    Overloaded,
    /// The store or the process does not support this request.
    Unsupported,
    /// The memory of the node or the disks of a cluster have room only for removals. Or a replicated store has reached
    /// its feed limit, and this process has no feed there yet. The message has the remedy.
    StoreFull,
    /// The timestamps that the store has seen are too far ahead of the clock. Correct the clock, or wait.
    ClockAhead {
        /// The wall-clock time at which writes become possible, in milliseconds since 1970.
        until_ms: u64,
    },
    /// No reachable process has the complete blob. Connect a process that has it, then retry.
    NoBlob,
    /// The store's blobs have reached their size limit. Delete some, or raise the limit.
    BlobsFull,
    /// The root key of the store does not permit this process to make the write or control request. The holder of the root
    /// key can grant permission.
    NotGranted,
}

impl RefusalKind {
    /// The kind's name, as programs see it in JSON, such as `no_route`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::NoRoute => "no_route",
            Self::NoStore => "no_store",
            Self::Timeout => "timeout",
            Self::Denied => "denied",
            Self::TooLarge => "too_large",
            Self::PreconditionFailed => "precondition_failed",
            Self::Missing => "missing",
            Self::Exists => "exists",
            Self::Cycle => "cycle",
            Self::ThroughScalar => "through_scalar",
            Self::BadPosition => "bad_position",
            Self::Invalid => "invalid",
            Self::ResolverGuard => "resolver_guard",
            Self::UnderOverlay => "under_overlay",
            Self::Resolver => "resolver",
            Self::Unavailable => "unavailable",
            Self::UnknownSession => "unknown_session",
            Self::OutOfOrder { .. } => "out_of_order",
            Self::AlreadyApplied { .. } => "already_applied",
            Self::SnapshotExpired => "snapshot_expired",
            Self::Compacted { .. } => "compacted",
            Self::HopLimit => "hop_limit",
            Self::Loop => "loop",
            Self::Overloaded => "overloaded",
            Self::Unsupported => "unsupported",
            Self::StoreFull => "store_full",
            Self::ClockAhead { .. } => "clock_ahead",
            Self::NoBlob => "no_blob",
            Self::BlobsFull => "blobs_full",
            Self::NotGranted => "not_granted",
        }
    }
}

/// A cause that is more specific than the [`RefusalKind`].
// Sessions store the position of a variant, so add new ones at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RefusalCause {
    /// The bag node is missing, and no resolver is bound to its path.
    NoNode,
    /// The process has no view of this name.
    NoReducer,
    NoRoot,
    NotReplicated,
    /// The root-key node does not write until its control log is adopted.
    AwaitsAdoption,
    /// A process on the route cannot decode the message.
    CannotDecode,
    /// The write would replace a non-empty bag, but is not allowed to do so.
    BagWithNodes,
    ReadOnlyCopy,
    AddToFloat,
    AddToText,
    AddUnderPolicy,
    /// A changed record fails a check of the store.
    FailedCheck,
    /// A new replica cannot tell yet whether a bag node is missing.
    NotCaughtUp,
    /// The process is a browser, which takes no writes from its neighbours.
    BrowserReplica,
}

/// Why a request was refused. A refusal from another process carries no underlying source error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    kind: RefusalKind,
    /// Begins with `edit N: ` if `edit` is set.
    #[serde(deserialize_with = "bounded_string::<_, REFUSAL_BYTES_MAX>")]
    message: String,
    outcome_unknown: bool,
    cause: Option<RefusalCause>,
    edit: Option<u16>,
}

impl Refusal {
    /// Creates a refusal for a request that had no effect. A long message is truncated to [`REFUSAL_BYTES_MAX`].
    #[must_use]
    pub fn new(kind: RefusalKind, message: impl Display) -> Self {
        let mut message = message.to_string();
        if message.len() > REFUSAL_BYTES_MAX {
            let end = message.floor_char_boundary(REFUSAL_BYTES_MAX);
            message.truncate(end);
        }
        Self {
            kind,
            message,
            outcome_unknown: false,
            cause: None,
            edit: None,
        }
    }

    /// Marks the outcome as unknown: the write was sent and may have been applied.
    #[must_use]
    pub fn with_unknown_outcome(mut self) -> Self {
        self.outcome_unknown = true;
        self
    }

    /// The kind of the error.
    #[must_use]
    pub fn kind(&self) -> RefusalKind {
        self.kind
    }

    /// Returns the human-readable reason.
    #[must_use]
    pub fn message(&self) -> &str {
        &self.message
    }

    /// The index of the refused edit of a transaction, counted from 0. `None`: the refusal concerns the whole request.
    #[must_use]
    pub fn edit(&self) -> Option<usize> {
        self.edit.map(usize::from)
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn specific_cause(&self) -> Option<RefusalCause> {
        self.cause
    }

    /// Whether the write may have been applied despite the refusal.
    #[must_use]
    pub fn outcome_unknown(&self) -> bool {
        self.outcome_unknown
    }
}

#[doc(hidden)]
impl Refusal {
    /// Adds the index, counted from 0, of the transaction's refused edit.
    #[must_use]
    pub fn of_edit(self, index: usize) -> Self {
        Self {
            edit: index.try_into().ok(),
            ..Self::new(self.kind, format_args!("edit {index}: {self}")).with_cause(self.cause)
        }
    }

    /// The inverse of [`of_edit`](Self::of_edit).
    #[must_use]
    pub fn without_edit(&self) -> Self {
        let start = self.edit.map_or(0, |index| format!("edit {index}: ").len());
        let reason = self.message.get(start..);
        Self::new(self.kind, reason.unwrap_or(&self.message)).with_cause(self.cause)
    }

    #[must_use]
    pub fn with_cause(mut self, cause: impl Into<Option<RefusalCause>>) -> Self {
        self.cause = cause.into();
        self
    }

    /// The kind is `Invalid`, because callers repeat a write after `PreconditionFailed`.
    #[must_use]
    pub fn failed_check(
        record: impl Display,
        check: impl Display,
        mismatch: Option<String>,
    ) -> Self {
        let why = mismatch.map(|why| format!(": {why}")).unwrap_or_default();
        Self::new(
            RefusalKind::Invalid,
            format_args!("{record} fails the check `{check}`{why}"),
        )
        .with_cause(RefusalCause::FailedCheck)
    }

    #[must_use]
    pub fn no_node(path: impl Display) -> Self {
        Self::new(
            RefusalKind::Missing,
            format_args!("there is no node {path}"),
        )
        .with_cause(RefusalCause::NoNode)
    }

    #[must_use]
    pub fn no_reducer(name: impl Display, present: &[&str]) -> Self {
        let message = format!("no reducer {name} here; there are: {}", present.join(", "));
        Self::new(RefusalKind::Unsupported, message).with_cause(RefusalCause::NoReducer)
    }

    /// Returns the refusal for a request that needs a root key, sent to a store that has none.
    #[must_use]
    pub fn no_root() -> Self {
        let message = "the store has no root, so every connected node can write to it: export it into a replicated store with a root key";
        Self::new(RefusalKind::Unsupported, message).with_cause(RefusalCause::NoRoot)
    }

    /// The refusal of a message whose header is valid, and whose body is not.
    #[must_use]
    pub fn cannot_decode(node: impl Display, what: &str, why: impl Display) -> Self {
        let message = format!("{node} cannot decode {what}: {why}");
        Self::new(RefusalKind::Unsupported, message).with_cause(RefusalCause::CannotDecode)
    }

    #[must_use]
    pub fn bag_with_nodes(path: impl Display) -> Self {
        Self::new(
            RefusalKind::PreconditionFailed,
            format_args!("{path} is a bag with nodes in it"),
        )
        .with_cause(RefusalCause::BagWithNodes)
    }

    #[must_use]
    pub fn read_only_copy(store: impl Display) -> Self {
        Self::new(
            RefusalKind::NotGranted,
            format_args!("{store} is a copy that this node may only read"),
        )
        .with_cause(RefusalCause::ReadOnlyCopy)
    }
}

impl From<dhlrs_document::PlanError> for Refusal {
    fn from(error: dhlrs_document::PlanError) -> Self {
        use dhlrs_document::PlanErrorKind as Kind;

        let kind = match error.kind {
            Kind::Invalid | Kind::WrongType => RefusalKind::Invalid,
            Kind::Missing => RefusalKind::Missing,
            Kind::NoBlob => RefusalKind::NoBlob,
            Kind::BadPosition => RefusalKind::BadPosition,
            Kind::TooLarge => RefusalKind::TooLarge,
            Kind::PreconditionFailed => RefusalKind::PreconditionFailed,
            Kind::ResolverGuard => RefusalKind::ResolverGuard,
            Kind::Exists => RefusalKind::Exists,
            Kind::Unfinished => RefusalKind::Overloaded,
            Kind::HasChildren => return Self::bag_with_nodes(error.message),
        };
        Self::new(kind, error.message)
    }
}
