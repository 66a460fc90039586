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
    /// An input that [`Engine::handle`](crate::Engine::handle) also accepts.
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
    /// Like [`Local::WriteFor`](crate::Local::WriteFor), with extras. Extended and plain writes are applied in call
    /// order.
    Write {
        /// The call.
        call: CallId,
        /// The store.
        target: StoreAddress,
        /// The edits and their options.
        write: Write,
        /// Additional preconditions and options. If the list is empty, the write is sent as a plain write.
        extras: Vec<Extra>,
        /// The subscribers that led to this write, oldest first, at most [`CAUSE_MAX`](dhlrs_wire::CAUSE_MAX).
        cause: Vec<SubscriberId>,
        /// How long the caller waits, in ms. The write may still be applied after the timeout.
        timeout_ms: u64,
    },
    /// The result of an [`ExtendedOutput::PruneBlobs`].
    PrunedBlobs {
        /// The id of the job.
        job: u64,
        /// The unreferenced blobs.
        result: Result<PrunedBlobs, Refusal>,
    },
    /// The result of an [`ExtendedOutput::Work`].
    Worked {
        /// The store.
        store: StoreName,
        /// The result.
        worked: Worked,
    },
    /// A message from the Raft group of a strong store.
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
    /// An output that [`Engine::handle`](crate::Engine::handle) also produces.
    Plain(Output),
    /// The answer to an [`ExtendedInput::Request`], if [`Output::Answer`] cannot represent that answer.
    Reply {
        /// The call.
        call: CallId,
        /// The reply.
        reply: ExtendedReply,
    },
    /// Delete all complete blobs of a store that are not in `named`. Do this after all earlier [`Output::Blob`] jobs
    /// and before all later jobs, and answer with [`ExtendedInput::PrunedBlobs`].
    PruneBlobs {
        /// The store.
        store: StoreName,
        /// The id of the job.
        job: u64,
        /// The blobs to keep.
        named: BTreeSet<BlobHash>,
        /// Whether the unreferenced blobs are only listed, and not deleted.
        dry_run: bool,
    },
    /// Run this job in another thread, and pass its result to [`ExtendedInput::Worked`].
    Work {
        /// The store.
        store: StoreName,
        /// The computation.
        work: Work,
    },
    /// The updated list of remembered neighbour names, oldest first. A driver may store the list for the next start.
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
