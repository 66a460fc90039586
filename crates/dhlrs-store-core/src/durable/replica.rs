//! The state of a replica that records and checkpoints hold: everything that was not compacted.

use dhlrs_bag::{NodeId, Value};
use dhlrs_clock::Stamp;
use dhlrs_codec::bounded_bytes;
use dhlrs_feed::{Capability, CloseProof, Epoch, EventId, FeedEnd, FeedId, OwnRecord, StoreId};
use dhlrs_identity::PublicKey;
use dhlrs_wire::DraftCause;
use serde::{Deserialize, Serialize};

use crate::durable::draft::{Draft, DraftId};
use crate::durable::image::CHUNK_BYTES_MAX;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReplicaHead {
    pub id: StoreId,
    pub root: Option<PublicKey>,
    pub left: Option<(FeedId, DraftCause)>,
    pub last_ask: Option<u64>,
    /// Always 0. Older versions kept the time reported by other clocks.
    pub unused_ms: u64,
    /// Whether any locally signed batch of events is unknown to all neighbours. Such batches are not in the feed set
    /// either.
    pub is_unheard: bool,
    /// The feed that this replica writes, as (epoch, position of the last signed event, timestamp of that event).
    /// `None`: this replica has no feed.
    pub own: Option<(Epoch, FeedEnd, Option<Stamp>)>,
}

/// One part of a replica's image.
#[derive(Serialize, Deserialize)]
pub enum ReplicaPart {
    Head(ReplicaHead),
    Named(FeedId, u64),
    Unsigned(OwnRecord),
    Draft(DraftId, Draft),
    Decided(DraftId, EventId),
    Run {
        feed: FeedId,
        after: FeedEnd,
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "bounded_bytes::<_, CHUNK_BYTES_MAX>"
        )]
        bytes: Vec<u8>,
    },
    /// The proof that a feed has ended. The feed set also contains the proof, but a damaged checkpoint may lack the
    /// set.
    Proof(Box<CloseProof>),
    Feeds(
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "bounded_bytes::<_, CHUNK_BYTES_MAX>"
        )]
        Vec<u8>,
    ),
    Reducer(
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "bounded_bytes::<_, CHUNK_BYTES_MAX>"
        )]
        Vec<u8>,
    ),
    Promised(PublicKey, Capability),
    /// A piece of a compaction point's checkpoint that is being fetched.
    Arriving(
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "bounded_bytes::<_, CHUNK_BYTES_MAX>"
        )]
        Vec<u8>,
    ),
    /// The last event of this feed that the log records as written by this replica.
    Written(FeedId, u64),
    /// The names of the program's functions by which shares were merged. A replica that never had a share lacks this part.
    Policies(Vec<String>),
    Fact(LocalFact),
}

/// A fact that a replica keeps for itself. It is no event, and other replicas never learn it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum LocalFact {
    /// Whether the replica has ever had all events of a peer.
    CaughtUp(bool),
    /// At this time, a caller has set a bag node to the value that it had.
    Repeated {
        node: NodeId,
        stamp: Stamp,
        value: Value,
    },
    /// At the root-key node: this author is a browser.
    Browser(PublicKey),
    /// The replica writes with this key from now on, because it was restored without its former one.
    Author(PublicKey),
}
