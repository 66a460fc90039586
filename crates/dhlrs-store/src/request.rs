//! Request ids and callers.

use dhlrs_feed::FeedId;
use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;
use dhlrs_wire::{
    AttributionsWanted, ControlRequest, DraftsRequest, HistoryCursor, HistoryRequest, Read,
};

/// Identifies a request within the process. The process chooses the id when it submits the request, and never reuses
/// it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// Identifies a request that the store itself has made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ErrandId(pub u64);

/// The process that makes a request, and how its request reached this process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The name of the process that makes the request.
    pub source: NodeName,
    /// The key of the neighbour over which the request came, which vouches for `source`. `None`: the request comes from
    /// within this process and needs no session.
    pub neighbour: Option<PublicKey>,
    /// Whether the neighbour itself makes the request, rather than relaying another process's request.
    pub is_neighbour: bool,
    /// Whether the caller is an admin of the node.
    pub is_here: bool,
}

impl Caller {
    /// Returns the caller for requests that this process itself makes.
    #[must_use]
    pub const fn own(source: NodeName) -> Self {
        Self {
            source,
            neighbour: None,
            is_neighbour: false,
            is_here: true,
        }
    }
}

/// A request whose answer depends on the kind of the store.
#[derive(Debug)]
pub(crate) enum KindRequest {
    /// A read of a tree other than the current tree.
    Read(Box<Read>),
    Feeds {
        after: Option<FeedId>,
    },
    Drafts(DraftsRequest),
    History(Box<HistoryRequest>),
    Attributions(Vec<HistoryCursor>),
    SignedAttributions(AttributionsWanted),
    Control(Box<ControlRequest>),
    MarkCheckpoint {
        mark: u64,
        piece: Option<u32>,
    },
}
