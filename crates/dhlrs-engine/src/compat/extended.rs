//! The engine's extended port: inputs and outputs that were added after [`Input`] and [`Output`] were released.

use std::collections::BTreeSet;

use dhlrs_bag::SubscriberId;
use dhlrs_blob::BlobHash;
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_store::{Work, Worked};
use dhlrs_wire::{ExtendedReply, ExtendedRequest, Extra, KnownName, PrunedBlobs, Refusal};

use crate::compat::plain::{Input, Output};
use crate::port::member::{MemberInput, MemberOutput};
use crate::port::{CallId, Write};

/// An input of [`Engine::handle_extended`](crate::Engine::handle_extended).
///
/// Unless it is cancelled first, each call gets exactly one [`Output::Answer`] or [`ExtendedOutput::Reply`].
#[derive(Debug)]
#[non_exhaustive]
pub enum ExtendedInput {
    /// An input that [`Engine::handle`](crate::Engine::handle) takes too.
    Plain(Input),
    /// Like [`Local::Request`](crate::Local::Request), for an extended request.
    Request {
        /// The call.
        call: CallId,
        /// The process that gets the request.
        node: NodeName,
        /// The store that gets the request. `None`: the process itself.
        store: Option<StoreName>,
        /// The request. Use [`ExtendedInput::Write`] for writes.
        request: ExtendedRequest,
        /// How long the caller waits, in ms.
        timeout_ms: u64,
    },
    /// Like [`Local::WriteFor`](crate::Local::WriteFor), with extras. It keeps its place among the plain writes.
    Write {
        /// The call.
        call: CallId,
        /// The store.
        target: StoreAddress,
        /// The edits and their options.
        write: Write,
        /// Further conditions and options. Without any, the write travels as a plain one.
        extras: Vec<Extra>,
        /// The subscribers that led to this write, oldest first, at most [`CAUSE_MAX`](dhlrs_wire::CAUSE_MAX).
        cause: Vec<SubscriberId>,
        /// How long the caller waits, in ms. The write may still be applied after that.
        timeout_ms: u64,
    },
    /// The result of an [`ExtendedOutput::PruneBlobs`].
    PrunedBlobs {
        /// The number of the job.
        job: u64,
        /// The blobs that nothing names.
        result: Result<PrunedBlobs, Refusal>,
    },
    /// The result of an [`ExtendedOutput::Work`].
    Worked {
        /// The store.
        store: StoreName,
        /// The result.
        worked: Worked,
    },
    /// A message of the Raft group of a strong store.
    #[doc(hidden)]
    Member {
        /// The store.
        store: StoreName,
        /// The message.
        input: MemberInput,
    },
}

/// An output of [`Engine::handle_extended`](crate::Engine::handle_extended).
#[derive(Debug)]
#[non_exhaustive]
pub enum ExtendedOutput {
    /// An output that [`Engine::handle`](crate::Engine::handle) gives too.
    Plain(Output),
    /// The answer to an [`ExtendedInput::Request`], if [`Output::Answer`] cannot hold it.
    Reply {
        /// The call.
        call: CallId,
        /// The reply.
        reply: ExtendedReply,
    },
    /// Delete the whole blobs of a store, except for the named ones. Do it after all earlier [`Output::Blob`] jobs and before
    /// all later ones, and answer with [`ExtendedInput::PrunedBlobs`].
    PruneBlobs {
        /// The store.
        store: StoreName,
        /// The number of the job.
        job: u64,
        /// The blobs to keep.
        named: BTreeSet<BlobHash>,
        /// Whether the blobs are only listed.
        dry_run: bool,
    },
    /// Run this in another thread, and pass its result to [`ExtendedInput::Worked`].
    Work {
        /// The store.
        store: StoreName,
        /// The computation.
        work: Work,
    },
    /// The remembered names of neighbours have changed, the oldest first. A driver may keep them for the next start.
    #[doc(hidden)]
    Names(Vec<KnownName>),
    /// A message to the Raft group of a strong store.
    #[doc(hidden)]
    Member {
        /// The store.
        store: StoreName,
        /// The message.
        output: MemberOutput,
    },
}

impl From<Input> for ExtendedInput {
    fn from(input: Input) -> Self {
        Self::Plain(input)
    }
}

impl From<Output> for ExtendedOutput {
    fn from(output: Output) -> Self {
        Self::Plain(output)
    }
}
