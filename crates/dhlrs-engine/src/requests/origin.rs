//! The origins of requests. Each origin carries the data that its part of the engine needs to handle the answer.

use std::sync::Arc;

use dhlrs_blob::BlobId;
use dhlrs_link::Peer;
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_resolver::FlightId;
use dhlrs_store::OutgoingId;

use crate::access::Sight;
use crate::port::CallId;

/// The origin of a request, which gets the answer.
#[derive(Clone, Debug)]
pub(crate) enum Origin {
    /// A neighbour. `id` is the neighbour's number for the request.
    Link {
        peer: Arc<Peer>,
        id: u64,
        /// The filter for the answers. `None`: the neighbour's key is not limited.
        sight: Option<Arc<Sight>>,
    },
    /// A call by this process's own code.
    Call(CallId),
    /// A local store that sends a request to another store.
    Store {
        store: StoreName,
        outgoing: OutgoingId,
    },
    /// A write by a rule. If the write is lost, the rule retries it as long as its conditions hold.
    Rule {
        store: StoreName,
        outgoing: OutgoingId,
    },
    /// A write by a trigger of this store. A refusal becomes a warning.
    Trigger(StoreName),
    /// A part of the engine that uses the router.
    Part(Requester),
}

#[derive(Clone, Debug)]
pub(crate) enum Requester {
    /// A watch by this process's own code.
    Watch {
        call: CallId,
        /// Whether the caller has already received its answer, in which case this request resumes the stream.
        resumes: bool,
    },
    Outbox(Attempt),
    /// A resolver that reads a remote node.
    Resolver {
        store: StoreName,
        flight: FlightId,
    },
    Download(Box<BlobQuery>),
    /// A request for the root key of a neighbour's store.
    #[cfg(feature = "replicated")]
    Root(StoreAddress),
}

/// A request of the outbox.
#[derive(Clone, Debug)]
pub(crate) struct Attempt {
    pub(crate) target: StoreAddress,
    /// The sequence number of the outbox session. An answer to an earlier session is ignored.
    pub(crate) generation: u64,
    pub(crate) kind: AttemptKind,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum AttemptKind {
    Open,
    /// Writes with consecutive counters, from `first` on.
    Writes {
        first: u64,
        count: usize,
    },
    Close,
}

/// A request to another process about a blob that is being downloaded.
#[derive(Clone, Debug)]
pub(crate) struct BlobQuery {
    pub(crate) key: (StoreName, BlobId),
    /// The id of the download.
    pub(crate) number: u64,
    pub(crate) from: NodeName,
    pub(crate) kind: QueryKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueryKind {
    Find,
    Outline,
    Piece(u32),
}

impl Origin {
    /// Returns the call by which this process's own code can cancel the request.
    pub(crate) const fn call(&self) -> Option<CallId> {
        match self {
            Self::Call(call) | Self::Part(Requester::Watch { call, .. }) => Some(*call),
            _ => None,
        }
    }

    /// Whether a caller relies on the router to answer at the timeout. The outbox answers its callers by itself, and a
    /// neighbour cancels its request.
    pub(super) const fn has_deadline(&self) -> bool {
        matches!(
            self,
            Self::Call(_)
                | Self::Part(Requester::Resolver { .. } | Requester::Watch { resumes: false, .. })
        )
    }
}

impl From<Requester> for Origin {
    fn from(requester: Requester) -> Self {
        Self::Part(requester)
    }
}
