//! The state of a replica in a checkpoint that is being written.

use std::collections::BTreeMap;

use dhlrs_feed::{Capability, CloseProof, EventId, FeedEnd, FeedId, OwnRecord};
use dhlrs_identity::PublicKey;
use dhlrs_reducer::ReducerImage;

use crate::durable::draft::{Draft, DraftId};
use crate::durable::replica::{LocalFact, ReplicaHead, ReplicaPart};
use crate::durable::stored_run::StoredRun;
use crate::error::{StoreError, StoreErrorKind};

/// The maximum size in bytes of one chunk of the feed set's image.
const FEEDS_PIECE_BYTES_MAX: usize = 1 << 20;

/// A snapshot of a replica after one commit group.
#[derive(Debug)]
pub struct ReplicaImage {
    pub head: ReplicaHead,
    pub named: BTreeMap<FeedId, u64>,
    pub written: BTreeMap<FeedId, u64>,
    pub unsigned: Vec<OwnRecord>,
    pub drafts: BTreeMap<DraftId, Draft>,
    pub decided: BTreeMap<DraftId, EventId>,
    pub runs: BTreeMap<FeedId, BTreeMap<u64, StoredRun>>,
    pub proofs: Vec<CloseProof>,
    pub feeds: Result<Vec<u8>, dhlrs_feed::EventError>,
    pub reducer: ReducerImage,
    pub promised: BTreeMap<PublicKey, Capability>,
    pub arriving: Vec<u8>,
    pub merged_by: Option<Vec<String>>,
    pub facts: Vec<LocalFact>,
}

impl ReplicaImage {
    pub fn parts(&self) -> impl Iterator<Item = Result<ReplicaPart, StoreError>> + '_ {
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
