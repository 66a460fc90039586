//! The store's extended port: inputs and outputs that were added after [`Input`] and [`Output`] were released.

use dhlrs_bag::GuardedEdit;
use dhlrs_feed::FeedLinkId;
use dhlrs_path::{StoreAddress, StoreName};
use dhlrs_wire::{ExtendedReply, ExtendedRequest, Extra};

use crate::compat::plain::{Input, Output};
use crate::durable::standing::UpToDate;
use crate::port::Source;
use crate::port::strong::{StrongInput, StrongOutput};
use crate::port::work::{Work, Worked};
use crate::request::{Caller, ErrandId, RequestId};

/// An input of [`Store::handle_extended`](crate::Store::handle_extended).
#[derive(Debug)]
#[non_exhaustive]
pub enum ExtendedInput {
    /// An input that [`Store::handle`](crate::Store::handle) takes too.
    Plain(Input),
    /// A request. Unless it is cancelled first, it gets exactly one [`Output::Answer`] or [`ExtendedOutput::Reply`].
    Request {
        /// The name under which the answer comes back.
        id: RequestId,
        /// The process that makes the request.
        caller: Caller,
        /// The time that the caller waits for the answer, in ms.
        timeout_ms: u64,
        /// The request itself.
        request: ExtendedRequest,
    },
    /// The link that [`Gossip::Opened`](crate::Gossip::Opened) has just named is slow. A replica then waits minutes for
    /// answers, and sends its periodic beacons at least 12 hours apart.
    SlowLink(FeedLinkId),
    /// The answer to an [`ExtendedOutput::Errand`], if [`Input::ErrandDone`] cannot hold it.
    ErrandReply {
        /// The name of the request.
        errand: ErrandId,
        /// The reply.
        reply: ExtendedReply,
    },
    /// Like [`Input::Source`], for a store that has an age.
    AgedSource(Box<Source>, UpToDate),
    /// The result of an [`ExtendedOutput::Work`].
    Worked(Worked),
    /// A message of the Raft group. Only a [strong](crate::Store::strong) store takes it.
    #[doc(hidden)]
    Strong(StrongInput),
}

/// An output of [`Store::handle_extended`](crate::Store::handle_extended).
#[derive(Debug)]
#[non_exhaustive]
pub enum ExtendedOutput {
    /// An output that [`Store::handle`](crate::Store::handle) gives too.
    Plain(Output),
    /// The answer to an [`ExtendedInput::Request`], if [`Output::Answer`] cannot hold it.
    Reply {
        /// The name of the request.
        id: RequestId,
        /// The reply.
        reply: ExtendedReply,
    },
    /// Like [`Output::Errand`]. It gets exactly one [`Input::ErrandDone`] or [`ExtendedInput::ErrandReply`].
    Errand {
        /// The name under which the answer comes back.
        errand: ErrandId,
        /// The store that gets the request.
        target: StoreAddress,
        /// The request itself.
        request: ExtendedRequest,
        /// The time to wait for the answer, in ms.
        timeout_ms: u64,
    },
    /// Like [`Output::Shown`], for a store that has an age.
    AgedSource(Box<Source>, UpToDate),
    /// Run this in another thread, and pass its result to [`ExtendedInput::Worked`]. The plain port runs it in place.
    Work(Work),
    /// A write of records to a strong store of this process. It gets exactly one [`Input::ErrandDone`].
    #[doc(hidden)]
    Records {
        /// The name under which the answer comes back.
        errand: ErrandId,
        /// The strong store.
        store: StoreName,
        /// The edits, of which each may fail alone.
        edits: Vec<GuardedEdit>,
        /// The condition of the whole write. `None`: this write is the fence.
        fence: Option<Extra>,
    },
    /// A message to the Raft group of a [strong](crate::Store::strong) store.
    #[doc(hidden)]
    Strong(StrongOutput),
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

impl From<StrongOutput> for ExtendedOutput {
    fn from(output: StrongOutput) -> Self {
        Self::Strong(output)
    }
}
