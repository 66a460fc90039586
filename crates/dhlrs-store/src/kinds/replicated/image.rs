//! The part of a checkpoint that has the replica: everything that was not compacted.

use std::collections::BTreeMap;

use dhlrs_clock::Stamp;
use dhlrs_codec::bounded_bytes;
use dhlrs_feed::{
    Capability, CloseProof, Epoch, EventId, FeedEnd, FeedId, FeedSet, OwnRecord, RunLimits,
    RunWriter, StoreId,
};
use dhlrs_identity::PublicKey;
use dhlrs_reducer::{ReducerImage, ReducerReader};
use dhlrs_wire::DraftCause;
use serde::{Deserialize, Serialize};

use crate::config::Replication;
use crate::durable::image::CHUNK_BYTES_MAX;
use crate::error::{StoreError, StoreErrorKind};
use crate::kinds::keys;
use crate::kinds::replicated::drafts::{Draft, DraftId};
use crate::kinds::replicated::replica::{Feeds, OwnFeed, Replica, StoredRun};

/// The most bytes in one piece of the feed set's image.
const FEEDS_PIECE_BYTES_MAX: usize = 1 << 20;

/// The state of a replica after one ticket.
#[derive(Debug)]
pub(crate) struct ReplicaImage {
    head: ReplicaHead,
    named: BTreeMap<FeedId, u64>,
    written: BTreeMap<FeedId, u64>,
    unsigned: Vec<OwnRecord>,
    drafts: BTreeMap<DraftId, Draft>,
    decided: BTreeMap<DraftId, EventId>,
    runs: BTreeMap<FeedId, BTreeMap<u64, StoredRun>>,
    proofs: Vec<CloseProof>,
    feeds: Result<Vec<u8>, dhlrs_feed::EventError>,
    reducer: ReducerImage,
    promised: BTreeMap<PublicKey, Capability>,
    arriving: Vec<u8>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReplicaHead {
    id: StoreId,
    root: Option<PublicKey>,
    left: Option<(FeedId, DraftCause)>,
    last_ask: Option<u64>,
    /// Always 0. Older versions kept the time that other clocks had given.
    unused_ms: u64,
    /// Whether there are own runs that no neighbour has heard of. They are not in the feed set either.
    is_unheard: bool,
    /// The own feed, the end of its signed events, and the last stamp up to there. `None`: there is no own feed.
    own: Option<(Epoch, FeedEnd, Option<Stamp>)>,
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
    /// The proof that a feed has ended. The feed set has it too, but a damaged checkpoint may lack the set.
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
    /// A piece of a Mark's checkpoint that is being fetched.
    Arriving(
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "bounded_bytes::<_, CHUNK_BYTES_MAX>"
        )]
        Vec<u8>,
    ),
    /// The last event that the log has as an own one, for this feed.
    Written(FeedId, u64),
}

impl ReplicaHead {
    /// The key that decides which authors may write. `None`: the store has no root.
    pub(crate) const fn root(&self) -> Option<PublicKey> {
        self.root
    }

    /// The own feed without its unsigned events. `None`: there is no own feed.
    pub(crate) fn own_feed(&self, id: StoreId, replication: &Replication) -> Option<OwnFeed> {
        let (epoch, end, stamp) = self.own?;
        let feed = FeedId::new(replication.keys.signer.public_key(), epoch);
        let writer = RunWriter::resume(id, feed, RunLimits::default(), end, stamp);
        Some(OwnFeed::resumed(writer, stamp))
    }
}

impl Replica {
    /// Takes an image. This copies the reducer's data for bag nodes, and 40 bytes and a pointer for each run.
    pub(crate) fn image(&self) -> ReplicaImage {
        let own = self.own.as_ref();
        ReplicaImage {
            head: ReplicaHead {
                id: self.id,
                root: self.feeds.set().control().map(|log| *log.root()),
                left: self.left,
                last_ask: self.last_ask,
                unused_ms: 0,
                is_unheard: self.unheard.is_some(),
                own: own.map(|own| {
                    let (end, stamp) = own.signed;
                    (own.writer.feed().epoch, end, stamp)
                }),
            },
            named: self.named.clone(),
            written: self.written.clone(),
            unsigned: own.map(|own| own.records.clone()).unwrap_or_default(),
            drafts: self.drafts.clone(),
            decided: self.decided.clone(),
            runs: self.runs.clone(),
            proofs: self.feeds.set().proofs().cloned().collect(),
            feeds: self.feeds.set().image(),
            reducer: self.reducer.image(),
            promised: self.promised.clone(),
            arriving: self.arriving.clone(),
        }
    }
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
            .map(Ok)
            .chain(feeds)
            .chain(reducer)
    }
}

/// Restores a replica from the parts of its image.
#[derive(Debug, Default)]
pub(crate) struct ReplicaReader {
    head: Option<ReplicaHead>,
    named: BTreeMap<FeedId, u64>,
    written: BTreeMap<FeedId, u64>,
    unsigned: Vec<OwnRecord>,
    drafts: BTreeMap<DraftId, Draft>,
    decided: BTreeMap<DraftId, EventId>,
    runs: BTreeMap<FeedId, BTreeMap<u64, StoredRun>>,
    feeds: Vec<u8>,
    reducer: ReducerReader,
    promised: BTreeMap<PublicKey, Capability>,
    arriving: Vec<u8>,
}

impl ReplicaReader {
    pub(crate) fn push(&mut self, part: ReplicaPart) -> Result<(), StoreError> {
        match part {
            ReplicaPart::Head(head) => self.head = Some(head),
            ReplicaPart::Named(feed, seq) => {
                self.named.insert(feed, seq);
            }
            ReplicaPart::Written(feed, seq) => {
                self.written.insert(feed, seq);
            }
            ReplicaPart::Unsigned(record) => self.unsigned.push(record),
            ReplicaPart::Draft(id, draft) => {
                self.drafts.insert(id, draft);
            }
            ReplicaPart::Decided(id, event) => {
                self.decided.insert(id, event);
            }
            ReplicaPart::Run { feed, after, bytes } => {
                let run = StoredRun {
                    prev: after.id,
                    bytes: bytes.into(),
                };
                self.runs.entry(feed).or_default().insert(after.seq, run);
            }
            ReplicaPart::Proof(_) => {}
            ReplicaPart::Feeds(piece) => self.feeds.extend(piece),
            ReplicaPart::Promised(author, capability) => {
                self.promised.insert(author, capability);
            }
            ReplicaPart::Arriving(piece) => self.arriving.extend(piece),
            ReplicaPart::Reducer(chunk) => {
                self.reducer
                    .push(&chunk)
                    .map_err(|error| corrupt("the reducer", error))?;
            }
        }
        Ok(())
    }

    /// The restored replica. `None`: the image had no replica.
    pub(crate) fn finish(
        self,
        replication: Option<&Replication>,
    ) -> Result<Option<Replica>, StoreError> {
        let Some(head) = self.head else {
            return Ok(None);
        };
        let replication = keys(replication)?;
        let mut replica = Replica::new(head.id, head.root, replication.clone());
        let limits = replication.limits;
        let mut set = match head.root {
            Some(root) => FeedSet::from_image_with_root(head.id, root, limits, &self.feeds)
                .map_err(|error| corrupt("the feeds", error))?,
            None => FeedSet::from_image(head.id, limits, &self.feeds)
                .map_err(|error| corrupt("the feeds", error))?,
        };
        let key = replica.key();
        // These runs had not joined the set when the image was taken.
        for (feed, runs) in self.runs.iter().filter(|(feed, _)| feed.author == key) {
            let held = set.head(feed).seq;
            for (_, run) in runs.range(held..) {
                let read = run.read(&head.id, feed);
                let (run, _) = read.map_err(|error| corrupt("an own run", error))?;
                if head.is_unheard && head.root.is_some() && replica.unheard.is_none() {
                    replica.unheard = Some((*feed, run.claim().header.first));
                }
                if !set.restore_own(&run) && head.root.is_none() {
                    replica.broken.insert(*feed);
                }
            }
        }
        replica.feeds = Feeds::Reading(Box::new(set));
        replica.reducer = (self.reducer.finish()).map_err(|error| corrupt("the reducer", error))?;
        replica.clock.raise(replica.reducer.greatest_stamp());
        replica.drafts = self.drafts;
        replica.decided = self.decided;
        let stored = self.runs.values().flat_map(BTreeMap::values);
        replica.run_bytes = stored.map(|run| run.bytes.len()).sum();
        replica.runs = self.runs;
        if let Some(mut own) = head.own_feed(head.id, replication) {
            for record in self.unsigned {
                let events = own.writer.replay(&record);
                let events = events.map_err(|error| corrupt("own events", error))?;
                own.take(record, &events);
            }
            replica.own = Some(own);
        }
        replica.named = self.named;
        replica.written = self.written;
        if let Some(own) = &replica.own {
            // Older versions did not keep this number.
            let (feed, end) = (*own.writer.feed(), own.writer.head());
            replica.written.entry(feed).or_insert(end.seq);
        }
        replica.left = head.left;
        replica.last_ask = head.last_ask;
        replica.promised = self.promised;
        replica.arriving = self.arriving;
        Ok(Some(replica))
    }
}

fn corrupt(what: &str, error: impl std::error::Error + Send + Sync + 'static) -> StoreError {
    StoreError::with_source(StoreErrorKind::Corrupt, what, error)
}
