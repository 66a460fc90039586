//! Takes a snapshot of a replica for a checkpoint, and restores a replica from it.

use std::collections::BTreeMap;

use dhlrs_feed::{Capability, EventId, FeedId, FeedSet, OwnRecord};
use dhlrs_identity::PublicKey;
use dhlrs_reducer::ReducerReader;
use dhlrs_store_core::config::Replication;
use dhlrs_store_core::durable::draft::{Draft, DraftId};
use dhlrs_store_core::durable::image::Part;
use dhlrs_store_core::durable::replica::{LocalFact, ReplicaHead, ReplicaPart};
use dhlrs_store_core::durable::replica_image::ReplicaImage;
use dhlrs_store_core::durable::stored_run::StoredRun;
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::kinds::image::KindReader;

use crate::replica::{Feeds, OwnFeed, Replica};

impl Replica {
    /// Takes a snapshot. This copies the reducer's data for bag nodes, and 40 bytes and a pointer for each signed event
    /// batch.
    pub fn image(&self) -> ReplicaImage {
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
            merged_by: self.merged_by.clone(),
            facts: self.facts.to_vec(),
        }
    }
}

/// Restores a replica from the parts of its image.
#[derive(Debug, Default)]
pub struct ReplicaReader {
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
    merged_by: Option<Vec<String>>,
    facts: Vec<LocalFact>,
}

impl KindReader for ReplicaReader {
    /// `None`: the checkpoint has no replica.
    type Kind = Option<Replica>;

    fn push(&mut self, part: Part) -> Result<(), StoreError> {
        let Part::Replica(part) = part else {
            return Ok(());
        };
        match *part {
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
            ReplicaPart::Policies(names) => self.merged_by = Some(names),
            ReplicaPart::Fact(fact) => self.facts.push(fact),
            ReplicaPart::Reducer(chunk) => {
                self.reducer
                    .push(&chunk)
                    .map_err(|error| corrupt("the reducer", error))?;
            }
        }
        Ok(())
    }

    fn finish(self, replication: Option<&Replication>) -> Result<Option<Replica>, StoreError> {
        let Some(head) = self.head else {
            return Ok(None);
        };
        let replication = Replication::required(replication)?;
        let mut replica = Replica::new(head.id, head.root, replication.clone());
        for fact in self.facts {
            replica.take_fact(fact);
        }
        let limits = replication.limits;
        let mut set = match head.root {
            Some(root) => FeedSet::from_image_with_root(head.id, root, limits, &self.feeds)
                .map_err(|error| corrupt("the feeds", error))?,
            None => FeedSet::from_image(head.id, limits, &self.feeds)
                .map_err(|error| corrupt("the feeds", error))?,
        };
        let key = replica.key();
        // These signed event batches had not been added to the feed set when the snapshot was taken.
        for (feed, runs) in self.runs.iter().filter(|(feed, _)| feed.author == key) {
            let held = set.head(feed).seq;
            for (_, run) in runs.range(held..) {
                let read = run.read(&head.id, feed);
                let (run, _) = read.map_err(|error| corrupt("a local run", error))?;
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
        for (feed, runs) in &self.runs {
            for run in runs.values().filter_map(|run| run.shared(&head.id, *feed)) {
                replica.reducer.share_run(run);
            }
        }
        replica.runs = self.runs;
        replica.count_runs();
        if let Some(mut own) = OwnFeed::of_image(&head, head.id, key) {
            for record in self.unsigned {
                let events = own.writer.replay(&record);
                let events = events.map_err(|error| corrupt("local events", error))?;
                own.take(record, &events);
            }
            replica.own = Some(own);
        }
        replica.named = self.named;
        replica.written = self.written;
        crate::migrate::count_written_events(&mut replica);
        replica.left = head.left;
        replica.last_ask = head.last_ask;
        replica.promised = self.promised;
        replica.arriving = self.arriving;
        replica.merged_by = self.merged_by;
        Ok(Some(replica))
    }
}

fn corrupt(what: &str, error: impl std::error::Error + Send + Sync + 'static) -> StoreError {
    StoreError::with_source(StoreErrorKind::Corrupt, what, error)
}
