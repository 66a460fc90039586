//! Why a call of a cluster has failed, and whether it was applied.

use std::error::Error;
use std::fmt;
use std::sync::Arc;

use dhlrs_bag::TypedError;
use dhlrs_document::{PlanError, PlanErrorKind};
use dhlrs_node::{ErrorKind, NodeError, NodeErrorKind, WatchEvent};
use dhlrs_path::ParsePathError;
use dhlrs_raft::{RaftError, RaftErrorKind};
use dhlrs_resolver::{ResolveError, ResolveErrorKind};
use dhlrs_wire::RefusalKind;
use serde::{Deserialize, Serialize};

/// The outcome of a call that has failed, and its remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ClusterErrorKind {
    /// Not applied: no leader was reached in time. Retry the call.
    NoLeader,
    /// Not applied: too many calls are queued, or the actor is busy. Retry the call.
    Overloaded,
    /// Not applied: no process could run the actor. Retry the call.
    NoHost,
    /// Not applied: a precondition failed. Read the value again before retrying.
    Conflict,
    /// Not applied: the caller no longer holds the lock or the item. Acquire the lock or take an item again.
    FenceLost,
    /// Not applied: the value exceeds a size limit. Or the memory or disks of the cluster are full: the error's
    /// source then has the refusal `StoreFull`, and the write works again after a removal.
    TooLarge,
    /// Not applied: the value cannot be represented as a tree, or the stored value cannot be converted to the type.
    BadValue,
    /// The call may have been applied, or may be applied later. Retry it only with a precondition.
    OutcomeUnknown,
    /// A subscriber has missed messages, because the store no longer keeps them.
    Lagged,
    /// Fatal: the configuration is invalid.
    Config,
    /// Fatal: the data directory cannot be used.
    Storage,
    /// Fatal: this process has left the cluster.
    Closed,
    /// Not applied: an actor has called itself, or has called an actor that is waiting for the caller.
    Cycle,
}

/// Why a call of a cluster has failed: a [kind](Self::kind) for code, and a message for people.
#[derive(Clone, Debug)]
pub struct ClusterError {
    kind: ClusterErrorKind,
    message: String,
    source: Option<Arc<dyn Error + Send + Sync>>,
}

/// The error of a [`DHashMap`](crate::DHashMap), and of every other call.
pub type DHashMapError = ClusterError;

impl ClusterError {
    pub(crate) fn new(kind: ClusterErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            source: None,
        }
    }

    pub(crate) fn caused_by(
        kind: ClusterErrorKind,
        source: impl Error + Send + Sync + 'static,
    ) -> Self {
        Self {
            kind,
            message: source.to_string(),
            source: Some(Arc::new(source)),
        }
    }

    pub(crate) fn config(message: impl Into<String>) -> Self {
        Self::new(ClusterErrorKind::Config, message)
    }

    pub(crate) fn bad_value(source: impl Error + Send + Sync + 'static) -> Self {
        Self::caused_by(ClusterErrorKind::BadValue, source)
    }

    pub(crate) fn closed() -> Self {
        Self::new(
            ClusterErrorKind::Closed,
            "this process has left the cluster",
        )
    }

    /// The kind of the error, which indicates the call's outcome and the remedy.
    #[must_use]
    pub fn kind(&self) -> ClusterErrorKind {
        self.kind
    }

    /// The error that this one wraps, for a downcast. [`source`](std::error::Error::source) skips it if the message repeats it.
    #[must_use]
    pub fn get_ref(&self) -> Option<&(dyn Error + 'static)> {
        self.source.as_deref().map(|source| source as _)
    }

    pub(crate) fn message(&self) -> &str {
        &self.message
    }

    /// Whether the call is safe to retry: it was not applied, and may succeed later.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        use ClusterErrorKind::{NoHost, NoLeader, Overloaded};
        matches!(self.kind, NoLeader | Overloaded | NoHost)
    }

    /// Whether retrying an idempotent call may succeed.
    pub(crate) fn may_pass(&self) -> bool {
        self.is_transient() || self.kind == ClusterErrorKind::OutcomeUnknown
    }
}

/// Converts the result of a subscription to an item of its stream, which ends when the member has left.
pub(crate) fn unless_closed<T>(result: Result<T, ClusterError>) -> Option<Result<T, ClusterError>> {
    Some(result)
        .filter(|result| !matches!(result, Err(error) if error.kind == ClusterErrorKind::Closed))
}

/// The error for a watch that has ended.
pub(crate) fn watch_ended(last: Option<WatchEvent>) -> ClusterError {
    match last {
        Some(WatchEvent::Ended(refusal)) => {
            ClusterError::new(ClusterErrorKind::Closed, refusal.message())
        }
        _ => ClusterError::closed(),
    }
}

impl From<dhlrs_node::Error> for ClusterError {
    fn from(error: dhlrs_node::Error) -> Self {
        use RefusalKind as Refused;
        let kind = match error.kind() {
            _ if error.outcome_unknown() => ClusterErrorKind::OutcomeUnknown,
            ErrorKind::Closed => return Self::closed(),
            // The write was applied, but its answer is no longer kept.
            ErrorKind::Unexpected => ClusterErrorKind::OutcomeUnknown,
            ErrorKind::Refused(kind) => match kind {
                Refused::Timeout | Refused::Unavailable | Refused::NoRoute => {
                    ClusterErrorKind::NoLeader
                }
                Refused::Overloaded => ClusterErrorKind::Overloaded,
                Refused::PreconditionFailed => ClusterErrorKind::Conflict,
                Refused::TooLarge | Refused::StoreFull => ClusterErrorKind::TooLarge,
                Refused::Compacted { .. } => ClusterErrorKind::Lagged,
                _ => ClusterErrorKind::BadValue,
            },
            _ => ClusterErrorKind::BadValue,
        };
        Self::caused_by(kind, error)
    }
}

impl From<NodeError> for ClusterError {
    fn from(error: NodeError) -> Self {
        use NodeErrorKind::{
            Closed, Corrupt, DiskFull, Locked, NotWritable, Storage, VersionTooNew,
        };
        let kind = match error.kind() {
            Locked | NotWritable | DiskFull | VersionTooNew | Corrupt | Storage => {
                ClusterErrorKind::Storage
            }
            Closed => ClusterErrorKind::Closed,
            _ => ClusterErrorKind::Config,
        };
        Self::caused_by(kind, error)
    }
}

impl From<RaftError> for ClusterError {
    fn from(error: RaftError) -> Self {
        let kind = match error.kind() {
            RaftErrorKind::Config | RaftErrorKind::Entropy => ClusterErrorKind::Config,
            RaftErrorKind::Closed => ClusterErrorKind::Closed,
            _ => ClusterErrorKind::Storage,
        };
        Self::caused_by(kind, error)
    }
}

impl From<ParsePathError> for ClusterError {
    fn from(error: ParsePathError) -> Self {
        Self::bad_value(error)
    }
}

impl From<TypedError> for ClusterError {
    fn from(error: TypedError) -> Self {
        Self::bad_value(error)
    }
}

/// Lets a resolver use `?` on the calls of a cluster.
impl From<PlanError> for ClusterError {
    fn from(error: PlanError) -> Self {
        let kind = match error.kind {
            PlanErrorKind::TooLarge => ClusterErrorKind::TooLarge,
            _ => ClusterErrorKind::BadValue,
        };
        Self::caused_by(kind, error)
    }
}

impl From<ClusterError> for ResolveError {
    fn from(error: ClusterError) -> Self {
        let kind = if error.is_transient() {
            ResolveErrorKind::Unavailable
        } else {
            ResolveErrorKind::Failed
        };
        Self::new(kind, &error.to_string())
    }
}

impl fmt::Display for ClusterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        match self.kind {
            ClusterErrorKind::OutcomeUnknown => f.write_str(" (the call may have been applied)"),
            _ => Ok(()),
        }
    }
}

impl Error for ClusterError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        // For a full store, programs read the refusal from the source.
        if self.kind == ClusterErrorKind::TooLarge {
            return self.get_ref();
        }
        dhlrs_node::unrepeated(&self.message, self.get_ref())
    }
}
