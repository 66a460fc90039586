//! The state of a replica that records and checkpoints hold: everything that was not compacted.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::{NodeId, Value};
use dhlrs_clock::Stamp;
use dhlrs_codec::bounded_bytes;
use dhlrs_feed::{
    Capability, CloseProof, Epoch, Event, EventId, FeedEnd, FeedId, OwnRecord, StoreId,
};
use dhlrs_identity::PublicKey;
use dhlrs_reducer::ReducerImage;
use dhlrs_wire::DraftCause;
use serde::{Deserialize, Serialize};

use crate::durable::image::CHUNK_BYTES_MAX;
use crate::error::{StoreError, StoreErrorKind};

/// The maximum size in bytes of one chunk of the feed set's image.
const FEEDS_PIECE_BYTES_MAX: usize = 1 << 20;

/// A snapshot of a replica after one commit group.
#[derive(Debug)]
pub(crate) struct ReplicaImage {
    pub(crate) head: ReplicaHead,
    pub(crate) named: BTreeMap<FeedId, u64>,
    pub(crate) written: BTreeMap<FeedId, u64>,
    pub(crate) unsigned: Vec<OwnRecord>,
    pub(crate) drafts: BTreeMap<DraftId, Draft>,
    pub(crate) decided: BTreeMap<DraftId, EventId>,
    pub(crate) runs: BTreeMap<FeedId, BTreeMap<u64, StoredRun>>,
    pub(crate) proofs: Vec<CloseProof>,
    pub(crate) feeds: Result<Vec<u8>, dhlrs_feed::EventError>,
    pub(crate) reducer: ReducerImage,
    pub(crate) promised: BTreeMap<PublicKey, Capability>,
    pub(crate) arriving: Vec<u8>,
    pub(crate) merged_by: Option<Vec<String>>,
    pub(crate) facts: Vec<LocalFact>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReplicaHead {
    pub(crate) id: StoreId,
    pub(crate) root: Option<PublicKey>,
    pub(crate) left: Option<(FeedId, DraftCause)>,
    pub(crate) last_ask: Option<u64>,
    /// Always 0. Older versions kept the time reported by other clocks.
    pub(crate) unused_ms: u64,
    /// Whether any locally signed batch of events is unknown to all neighbours. Such batches are not in the feed set
    /// either.
    pub(crate) is_unheard: bool,
    /// The feed that this replica writes, as (epoch, position of the last signed event, timestamp of that event).
    /// `None`: this replica has no feed.
    pub(crate) own: Option<(Epoch, FeedEnd, Option<Stamp>)>,
}

/// One part of a replica's image.
#[derive(Serialize, Deserialize)]
pub(crate) enum ReplicaPart {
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
pub(crate) enum LocalFact {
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

/// Identifies a draft by its feed and the sequence number of its first event.
pub(crate) type DraftId = (FeedId, u64);

/// One withdrawn transaction.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Draft {
    pub(crate) why: DraftCause,
    /// The id of the first event. [`EventId::NONE`]: it is uncertain whether a compaction point includes the
    /// transaction.
    pub(crate) id: EventId,
    /// The events of the transaction. The first event has extra dependencies: the event from which its feed continued,
    /// and the dependencies of any withdrawn events that had no content.
    pub(crate) events: Vec<Event>,
}

/// A signed batch of events (`Run`) in wire format. It is keyed by the sequence number of the event just before the
/// batch.
#[derive(Clone, Debug)]
pub(crate) struct StoredRun {
    pub(crate) prev: EventId,
    pub(crate) bytes: Arc<[u8]>,
}

impl ReplicaImage {
    pub(crate) fn parts(&self) -> impl Iterator<Item = Result<ReplicaPart, StoreError>> + '_ {
        let head = std::iter::once(ReplicaPart::Head(self.head.clone()));
        let named = self.named.iter();
        let named = named.map(|(feed, seq)| ReplicaPart::Named(*feed, *seq));
        let written = self.written.iter();
        let written = written.map(|(feed, seq)| ReplicaPart::Written(*feed, *seq));
        let unsigned = self.unsigned.iter().cloned().map(ReplicaPart::Unsigned);
        let drafts = self.drafts.iter();
        let drafts = drafts.map(|(id, draft)| ReplicaPart::Draft(*id, draft.clone()));
        let decided = self.decided.iter();
        let decided = decided.map(|(id, event)| ReplicaPart::Decided(*id, *event));
        let runs = self.runs.iter().flat_map(|(feed, runs)| {
            runs.iter().map(|(after, run)| ReplicaPart::Run {
                feed: *feed,
                after: FeedEnd {
                    seq: *after,
                    id: run.prev,
                },
                bytes: run.bytes.to_vec(),
            })
        });
        let proofs = self
            .proofs
            .iter()
            .cloned()
            .map(Box::new)
            .map(ReplicaPart::Proof);
        let promised = self.promised.iter();
        let promised =
            promised.map(|(author, capability)| ReplicaPart::Promised(*author, capability.clone()));
        let arriving = self.arriving.chunks(FEEDS_PIECE_BYTES_MAX);
        let arriving = arriving.map(|piece| ReplicaPart::Arriving(piece.to_vec()));
        let too_large =
            |error| StoreError::with_source(StoreErrorKind::TooLarge, "the feeds", error);
        let feeds: Vec<_> = match &self.feeds {
            Ok(bytes) => bytes
                .chunks(FEEDS_PIECE_BYTES_MAX)
                .map(|piece| Ok(ReplicaPart::Feeds(piece.to_vec())))
                .collect(),
            Err(error) => vec![Err(too_large(error.clone()))],
        };
        let reducer = self.reducer.chunks().map(|chunk| {
            chunk.map(ReplicaPart::Reducer).map_err(|error| {
                StoreError::with_source(StoreErrorKind::TooLarge, "the reducer", error)
            })
        });
        head.chain(named)
            .chain(written)
            .chain(unsigned)
            .chain(drafts)
            .chain(decided)
            .chain(runs)
            .chain(proofs)
            .chain(promised)
            .chain(arriving)
            .chain(self.merged_by.clone().map(ReplicaPart::Policies))
            .chain(self.facts.iter().cloned().map(ReplicaPart::Fact))
            .map(Ok)
            .chain(feeds)
            .chain(reducer)
    }
}
