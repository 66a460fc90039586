//! The errors of refused checkpoints, images and intents.

use core::fmt;

use dhlrs_bag::{EditError, EditErrorKind, Label};
use dhlrs_feed::{RunError, TRANSACTION_EVENTS_MAX};
use dhlrs_path::{DEPTH_MAX, Path};
use dhlrs_policy::{PolicyError, PolicyErrorKind};

use crate::TRANSACTION_BYTES_MAX;
use crate::edits::positions::SORT_BYTES_MAX;

use dhlrs_codec::{DecodeError, EncodeError};

/// Why a checkpoint or an image was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CheckpointErrorKind {
    /// The checkpoint is longer than [`CHECKPOINT_BYTES_MAX`](crate::CHECKPOINT_BYTES_MAX), or one of its bag nodes is
    /// too large.
    TooLarge,
    /// The bytes are not a valid checkpoint or image.
    Malformed,
    /// The checkpoint's compaction point has already been applied.
    Passed,
    /// The checkpoint would be incomplete, because events covered by its compaction point depend on events that are not
    /// covered.
    Open,
}

/// A checkpoint or an image was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckpointError {
    reason: Reason,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Reason {
    Encode(EncodeError),
    Decode(DecodeError),
    Tree,
    Image(&'static str),
    Event(RunError),
    Passed,
    Open,
}

impl CheckpointError {
    pub(crate) const fn encode(source: EncodeError) -> Self {
        Self {
            reason: Reason::Encode(source),
        }
    }

    pub(crate) const fn decode(source: DecodeError) -> Self {
        Self {
            reason: Reason::Decode(source),
        }
    }

    pub(crate) const fn tree() -> Self {
        Self {
            reason: Reason::Tree,
        }
    }

    pub(crate) const fn open() -> Self {
        Self {
            reason: Reason::Open,
        }
    }

    pub(crate) const fn passed() -> Self {
        Self {
            reason: Reason::Passed,
        }
    }

    pub(crate) const fn event(source: RunError) -> Self {
        Self {
            reason: Reason::Event(source),
        }
    }

    pub(crate) const fn image(what: &'static str) -> Self {
        Self {
            reason: Reason::Image(what),
        }
    }

    /// The kind of the error.
    #[must_use]
    pub const fn kind(&self) -> CheckpointErrorKind {
        match self.reason {
            Reason::Encode(_) => CheckpointErrorKind::TooLarge,
            Reason::Decode(_) | Reason::Tree | Reason::Image(_) | Reason::Event(_) => {
                CheckpointErrorKind::Malformed
            }
            Reason::Passed => CheckpointErrorKind::Passed,
            Reason::Open => CheckpointErrorKind::Open,
        }
    }
}

impl fmt::Display for CheckpointError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.reason {
            Reason::Encode(_) => f.write_str("cannot encode the checkpoint"),
            Reason::Decode(_) => f.write_str("invalid checkpoint"),
            Reason::Tree => f.write_str("invalid checkpoint: a bag node is outside the tree"),
            Reason::Event(_) => f.write_str("invalid reducer image: a stored event is malformed"),
            Reason::Passed => {
                f.write_str("the checkpoint is for a compaction point that was already applied")
            }
            Reason::Open => f.write_str(
                "the checkpoint would include events without the events that they depend on",
            ),
            Reason::Image(what) => write!(f, "invalid reducer image: {what}"),
        }
    }
}

impl core::error::Error for CheckpointError {
    fn source(&self) -> Option<&(dyn core::error::Error + 'static)> {
        match &self.reason {
            Reason::Encode(source) => Some(source),
            Reason::Decode(source) => Some(source),
            Reason::Event(source) => Some(source),
            Reason::Tree | Reason::Image(_) | Reason::Passed | Reason::Open => None,
        }
    }
}

/// Why an intent was refused. Nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum IntentErrorKind {
    /// The edit itself is invalid, regardless of the kind of store.
    Edit(EditErrorKind),
    /// The edit needs more events or bytes than one transaction holds (write it in parts), or it sorts too many
    /// children.
    TooLarge,
    /// The creation path of a bag node would be too deep. The limit does not apply to the visible path.
    TooDeep,
    /// A label ends in `~` and an id. These labels are reserved for displaced bag nodes.
    Reserved,
    /// Replicated stores cannot store resolvers: bind the resolver in the process that runs it.
    Resolver,
    /// The bag is not the one that `Reducer::show` keeps up to date.
    Stale,
    /// The bag node has a merge policy, so it does not accept adds.
    Policy,
    /// The edit removes a record, and the table of removed records with open conflicts is full.
    ConflictsFull,
}

/// An intent was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IntentError {
    refusal: Refusal,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Refusal {
    Edit(EditError),
    TooLarge { events: usize, bytes: usize },
    TooManyNodes(usize),
    Sort { children: usize, bytes: usize },
    TooDeep(Path<'static>),
    Reserved(Path<'static>, Label),
    Resolver(Path<'static>),
    Stale(Path<'static>),
    Policy(Path<'static>, PolicyError),
    ConflictsFull(Path<'static>),
}

impl IntentError {
    pub(crate) const fn edit(source: EditError) -> Self {
        Self {
            refusal: Refusal::Edit(source),
        }
    }

    pub(crate) const fn too_large(events: usize, bytes: usize) -> Self {
        Self {
            refusal: Refusal::TooLarge { events, bytes },
        }
    }

    pub(crate) const fn too_many_nodes(nodes: usize) -> Self {
        Self {
            refusal: Refusal::TooManyNodes(nodes),
        }
    }

    pub(crate) const fn sort(children: usize, bytes: usize) -> Self {
        Self {
            refusal: Refusal::Sort { children, bytes },
        }
    }

    pub(crate) const fn too_deep(bag: Path<'static>) -> Self {
        Self {
            refusal: Refusal::TooDeep(bag),
        }
    }

    pub(crate) const fn reserved(at: Path<'static>, label: Label) -> Self {
        Self {
            refusal: Refusal::Reserved(at, label),
        }
    }

    pub(crate) const fn resolver(at: Path<'static>) -> Self {
        Self {
            refusal: Refusal::Resolver(at),
        }
    }

    pub(crate) const fn stale(at: Path<'static>) -> Self {
        Self {
            refusal: Refusal::Stale(at),
        }
    }

    pub(crate) const fn conflicts_full(at: Path<'static>) -> Self {
        Self {
            refusal: Refusal::ConflictsFull(at),
        }
    }

    /// The error of a counter or a merge policy, if that is the cause.
    #[must_use]
    pub const fn as_policy(&self) -> Option<&PolicyError> {
        match &self.refusal {
            Refusal::Policy(_, source) => Some(source),
            _ => None,
        }
    }

    pub(crate) const fn policy(at: Path<'static>, source: PolicyError) -> Self {
        Self {
            refusal: Refusal::Policy(at, source),
        }
    }

    /// The kind of the error.
    #[must_use]
    pub const fn kind(&self) -> IntentErrorKind {
        match &self.refusal {
            Refusal::Edit(source) => IntentErrorKind::Edit(source.kind()),
            Refusal::TooLarge { .. } | Refusal::TooManyNodes(_) | Refusal::Sort { .. } => {
                IntentErrorKind::TooLarge
            }
            Refusal::TooDeep(_) => IntentErrorKind::TooDeep,
            Refusal::Reserved(..) => IntentErrorKind::Reserved,
            Refusal::Resolver(_) => IntentErrorKind::Resolver,
            Refusal::Stale(_) => IntentErrorKind::Stale,
            Refusal::ConflictsFull(_) => IntentErrorKind::ConflictsFull,
            Refusal::Policy(_, source) => match source.kind() {
                PolicyErrorKind::TooManyShares | PolicyErrorKind::TooLarge => {
                    IntentErrorKind::TooLarge
                }
                _ => IntentErrorKind::Policy,
            },
        }
    }

    /// The error of the edit itself; `None` if the intent was refused for another reason.
    #[must_use]
    pub const fn as_edit(&self) -> Option<&EditError> {
        match &self.refusal {
            Refusal::Edit(source) => Some(source),
            _ => None,
        }
    }
}

impl fmt::Display for IntentError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.refusal {
            Refusal::Edit(source) => source.fmt(f),
            Refusal::TooLarge { events, bytes } => write!(
                f,
                "transaction too large: {events} events and {bytes} bytes, limits {TRANSACTION_EVENTS_MAX} events and \
                 {TRANSACTION_BYTES_MAX} bytes"
            ),
            Refusal::TooManyNodes(nodes) => write!(
                f,
                "transaction too large: {nodes} new bag nodes, limit {TRANSACTION_EVENTS_MAX} events; write it in parts, or \
                 import it"
            ),
            Refusal::Sort { children, bytes } => write!(
                f,
                "too much to sort: reordering {children} children would write {bytes} bytes, limit {SORT_BYTES_MAX}"
            ),
            Refusal::TooDeep(bag) => write!(
                f,
                "cannot create bag nodes in {bag}: counted from where that bag was first created, their paths would \
                 exceed {DEPTH_MAX} steps"
            ),
            Refusal::Reserved(at, label) => write!(
                f,
                "label {label:?} at {at} is reserved: labels that end in `~` and an id are given to bag nodes that lost \
                 their label in a conflict"
            ),
            Refusal::Resolver(at) => {
                write!(
                    f,
                    "cannot store a resolver in a replicated store: {at}; bind a resolver instead"
                )
            }
            Refusal::Stale(at) => write!(f, "the tree is out of date at {at}"),
            Refusal::ConflictsFull(at) => write!(
                f,
                "cannot remove the record {at}: the table of removed records with open conflicts is full; restore or \
                 dismiss them, and the next compaction frees their space"
            ),
            Refusal::Policy(at, source) => write!(f, "{at}: {source}"),
        }
    }
}

impl core::error::Error for IntentError {
    fn source(&self) -> Option<&(dyn core::error::Error + 'static)> {
        match &self.refusal {
            // `Display` prints the error of the edit itself, so the next source is its cause.
            Refusal::Edit(source) => source.source(),
            _ => None,
        }
    }
}
