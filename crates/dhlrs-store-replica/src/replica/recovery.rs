//! Takes a snapshot of a replica for a checkpoint, and rebuilds a replica from a checkpoint and the log after it.

use std::collections::BTreeMap;

use dhlrs_bag::{Bag, Change, Changes, Meta, NodeId};
use dhlrs_feed::{AntiEntropy, Capability, FeedId, FeedSet, OwnRecord, SignedRecord};
use dhlrs_identity::PublicKey;
use dhlrs_reducer::ReducerReader;
use dhlrs_store_core::config::Replication;
use dhlrs_store_core::durable::compaction_checkpoint;
use dhlrs_store_core::durable::image::Part;
use dhlrs_store_core::durable::record::{Merged, OwnChange, Record};
use dhlrs_store_core::durable::replica::{LocalFact, ReplicaHead, ReplicaPart};
use dhlrs_store_core::durable::replica_image::ReplicaImage;
use dhlrs_store_core::durable::stored_run::StoredRun;
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::kinds::image::KindReader;
use dhlrs_store_core::state::head::Head;
use dhlrs_trigger::Lost;

use crate::migrate;
use crate::parts::drafts::DraftSet;
use crate::parts::feeds::Feeds;
use crate::parts::own_feeds::OwnFeed;
use crate::replica::Replica;
use crate::replica::merging::Incoming;

impl Replica {
    /// Takes a snapshot. This copies the reducer's data for bag nodes, and 40 bytes and a pointer for each signed event
    /// batch.
    pub fn image(&self) -> ReplicaImage {
        let own = self.own.current.as_ref();
        ReplicaImage {
            head: ReplicaHead {
                id: self.id,
                root: self.feeds.root(),
                left: self.own.left,
                last_ask: self.own.last_ask,
                unused_ms: 0,
                is_unheard: self.own.unheard.is_some(),
                own: own.map(|own| {
                    let (end, stamp) = own.signed;
                    (own.writer.feed().epoch, end, stamp)
                }),
            },
            named: self.own.deps.clone(),
            written: self.own.written.clone(),
            unsigned: own.map(|own| own.records.clone()).unwrap_or_default(),
            drafts: self.drafts.pending.clone(),
            decided: self.drafts.decided.clone(),
            runs: self.runs.by_feed.clone(),
            proofs: self.feeds.set().proofs().cloned().collect(),
            feeds: self.feeds.set().image(),
            reducer: self.reducer.image(),
            promised: self.grants.promised.clone(),
            arriving: self.arriving.clone(),
            merged_by: self.shares.merged_by.clone(),
            facts: self.facts.to_vec(),
        }
    }

    /// Applies a log record with events.
    pub fn replay(
        &mut self,
        head: &mut Head,
        record: Record,
    ) -> Result<Option<(Changes, Lost)>, StoreError> {
        let replaced = match &record {
            Record::Replacing(_, bags) => bags.clone(),
            _ => Vec::new(),
        };
        let bag = &mut head.bag;
        let reason = record.reason().map(Into::into);
        let (meta, list, transaction, lost) = match record {
            Record::Own(change) | Record::Replacing(change, _) => {
                let (list, lost) = self.replay_own(&change, replaced, bag)?;
                head.note_write(change.materialised, change.answer, 0);
                (change.meta, list, change.transaction, lost)
            }
            Record::Merged {
                revision,
                now_ms,
                parts,
                ..
            } => {
                let (list, lost) = self.replay_merged(parts, now_ms, bag, revision)?;
                let meta = Meta {
                    revision,
                    reason,
                    ..Meta::default()
                };
                (meta, list, false, lost)
            }
            Record::Sealed(record) => return self.replay_seal(&record).map(|()| None),
            Record::DraftsDropped => {
                self.drafts.forget_all(&self.reducer);
                return Ok(None);
            }
            Record::Fact(fact) => {
                self.take_fact(fact);
                return Ok(None);
            }
            record => return head.replay(record),
        };
        head.revision = meta.revision;
        let changes = Changes {
            meta,
            list,
            transaction,
        };
        // If the tree shows no change, there is nothing to report.
        Ok((!changes.list.is_empty()).then_some((changes, lost)))
    }

    /// Applies local events from the log.
    fn replay_own(
        &mut self,
        change: &OwnChange,
        replaced: Vec<NodeId>,
        bag: &mut Bag,
    ) -> Result<(Vec<Change>, Lost), StoreError> {
        if let Some(epoch) = change.begins {
            self.begin_feed(epoch);
        }
        for written in &change.written {
            if let Some(record) = &written.sealed {
                self.replay_seal(record)?;
            }
            let own = self.own.current.as_mut();
            let own = own.ok_or_else(|| misplaced("a local event"))?;
            let replayed = own.writer.replay(&written.record);
            let replayed = replayed.map_err(|error| {
                let what = match change.begins {
                    Some(_) => {
                        "the events of this process were written with another key: restore the file `identity` that \
                         belongs to these stores"
                    }
                    None => "local events",
                };
                corrupt(what, error)
            })?;
            self.own.note_written(written.record.clone(), &replayed);
            self.reduce_own(replayed.into(), change.now_ms);
        }
        self.drafts.forget(&self.reducer, &change.applies);
        Ok(self.show_own(change.now_ms, replaced, bag, change.meta.revision))
    }

    fn replay_seal(&mut self, record: &dhlrs_feed::SealRecord) -> Result<(), StoreError> {
        let own = self.own.current.as_mut();
        let own = own.ok_or_else(|| misplaced("a signature"))?;
        let what = "a signature of this node's own events is invalid";
        let run = own.writer.replay_seal(record);
        let run = run.map_err(|error| corrupt(what, error))?;
        own.sign(run.claim().end());
        self.runs.insert_own(&mut self.reducer, &run);
        if let Feeds::Reading(set) = &mut self.feeds
            && !set.restore_own(&run)
            && set.control().is_none()
        {
            // With a root key, the signed event batch may exceed the grant of its feed. Such a batch becomes drafts
            // once the log is read.
            self.broken.insert(*run.feed());
        }
        Ok(())
    }

    /// Applies data from the log that came from other replicas.
    fn replay_merged(
        &mut self,
        parts: Vec<Merged>,
        now_ms: u64,
        bag: &mut Bag,
        revision: u64,
    ) -> Result<(Vec<Change>, Lost), StoreError> {
        let mut incoming = Incoming::default();
        for part in parts {
            self.replay_part(part, &mut incoming)?;
        }
        Ok(self.take_in(incoming, now_ms, bag, revision))
    }

    fn replay_part(&mut self, part: Merged, incoming: &mut Incoming) -> Result<(), StoreError> {
        let Feeds::Reading(set) = &mut self.feeds else {
            return Err(misplaced("events of other replicas"));
        };
        let control = |error| corrupt("the control log is invalid", error);
        match part {
            Merged::Run { feed, bytes } => match set.restore(&feed, &bytes) {
                Ok(accepted) => incoming.take(accepted),
                Err(_) => _ = self.broken.insert(feed),
            },
            Merged::Proof(proof) => incoming.take(set.restore_proof(&proof)),
            Merged::Left(left) => {
                // The feed set contains all event batches that we signed, because neighbours may know about them. Drop
                // the invalidated batches now. Any batches later in the log were received from other replicas.
                set.forget(&left.feed, left.void_from.saturating_sub(1));
                incoming.left = Some(left);
            }
            Merged::Draft { id, draft } => _ = self.drafts.pending.insert(id, *draft),
            Merged::Unheard(first) => self.own.unheard = migrate::unheard_if_rooted(first, set),
            Merged::Control { bytes, is_own } => {
                let record = SignedRecord::decode(&bytes).map_err(control)?;
                incoming.take(set.restore_record(&record, is_own).map_err(control)?);
                incoming.records.push(record);
            }
            Merged::Asked(ask) => {
                self.own.last_ask = Some(ask.nonce);
                set.restore_ask(&ask).map_err(control)?;
            }
            Merged::DraftsArrived(ids) => self.drafts.forget(&self.reducer, &ids),
            Merged::AsksAnew(nonce) => self.own.last_ask = Some(nonce),
            Merged::ControlFork(proof) => set.restore_control_fork(&proof).map_err(control)?,
            Merged::Adopted(None) => set.await_adoption(),
            Merged::Adopted(Some((number, id))) => set.adopt(number, &id).map_err(control)?,
            Merged::Promised { author, capability } => {
                self.grants.promised.insert(author, capability);
            }
            Merged::Step { events } => incoming.step = Some(events),
            Merged::Restore => {}
            Merged::Stepwise { single_from_ms } => incoming.single_from_ms = Some(single_from_ms),
            Merged::Policies { names, shows_again } => {
                incoming.policies = Some((names, shows_again))
            }
            Merged::StaleShares { names } => incoming.stale_under = Some(names),
            Merged::Piece { index, bytes } => self.take_piece(index, &bytes),
            Merged::Mark(bytes) => {
                let mark = SignedRecord::decode(&bytes).map_err(control)?;
                let arrived = std::mem::take(&mut self.arriving);
                let parts = compaction_checkpoint::part(&arrived);
                let (feeds, reducer) = parts.ok_or_else(|| misplaced("a Mark"))?;
                let verifier = &*self.replication.keys.verifier;
                incoming.take(set.begin_at(&mark, feeds, verifier).map_err(control)?);
                incoming.checkpoint = Some(reducer.to_vec());
            }
        }
        Ok(())
    }

    /// Continues this data directory's last feed, if the program requests that or no new feed may be started. Returns
    /// whether the feed is continued.
    pub(crate) fn continue_last_feed(&mut self, is_wanted: bool) -> bool {
        let (set, key) = (self.feeds.set(), self.key());
        if self.is_rooted() || self.own.current.is_some() || set.may_begin(&key) && !is_wanted {
            return false;
        }
        self.own.continued = (set.feeds_of(&key).rev())
            .find(|feed| !set.is_closed(feed))
            .copied();
        self.own.continued.is_some()
    }

    pub(crate) fn begin_gossip(&mut self) {
        // The last local events may still wait to be applied to the tree. The next timestamp must be later than their
        // timestamps anyway.
        if let Some(last) = self.own.current.as_ref().and_then(|own| own.last) {
            self.clock.raise(last);
        }
        // Drop the history before the newest compaction point. No peer could join from the second-newest point, because
        // that point's checkpoint was lost when the previous process ended.
        self.drop_below(self.reducer.mark());
        let none = FeedSet::new(self.id, self.replication.limits);
        match std::mem::replace(&mut self.feeds, Feeds::Reading(Box::new(none))) {
            Feeds::Reading(set) => {
                let verifier = Box::new(self.replication.keys.verifier.clone());
                let mut anti_entropy = AntiEntropy::new(*set, Some(self.key()), verifier);
                let held = match self.own.continued {
                    // All copies of the disk have the feed's first signed batch, so that batch can be announced at
                    // once. A replica at its feed limit must announce the feed, because peers send such a replica only
                    // the feeds that it announces.
                    Some(feed) => {
                        let ends = anti_entropy.feeds().ends(&feed);
                        ends.first().map(|end| (feed, end.seq))
                    }
                    None => self.own.unheard.map(|(feed, first)| (feed, first - 1)),
                };
                if let Some((feed, above)) = held {
                    let runs = self.runs.read_above(&feed, above).map(|(run, _)| run);
                    anti_entropy.continue_feed(feed, above, runs);
                }
                self.feeds = Feeds::Gossiping(Box::new(anti_entropy));
            }
            running => self.feeds = running,
        }
    }
}

/// Restores a replica from the parts of its image.
#[derive(Debug, Default)]
pub struct ReplicaReader {
    head: Option<ReplicaHead>,
    deps: BTreeMap<FeedId, u64>,
    written: BTreeMap<FeedId, u64>,
    unsigned: Vec<OwnRecord>,
    drafts: DraftSet,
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
            ReplicaPart::Named(feed, seq) => _ = self.deps.insert(feed, seq),
            ReplicaPart::Written(feed, seq) => _ = self.written.insert(feed, seq),
            ReplicaPart::Unsigned(record) => self.unsigned.push(record),
            ReplicaPart::Draft(id, draft) => _ = self.drafts.pending.insert(id, draft),
            ReplicaPart::Decided(id, event) => _ = self.drafts.decided.insert(id, event),
            ReplicaPart::Run { feed, after, bytes } => {
                let run = StoredRun {
                    prev: after.id,
                    bytes: bytes.into(),
                };
                self.runs.entry(feed).or_default().insert(after.seq, run);
            }
            ReplicaPart::Proof(_) => {}
            ReplicaPart::Feeds(piece) => self.feeds.extend(piece),
            ReplicaPart::Promised(author, next) => _ = self.promised.insert(author, next),
            ReplicaPart::Arriving(piece) => self.arriving.extend(piece),
            ReplicaPart::Policies(names) => self.merged_by = Some(names),
            ReplicaPart::Fact(fact) => self.facts.push(fact),
            ReplicaPart::Reducer(chunk) => {
                let pushed = self.reducer.push(&chunk);
                pushed.map_err(|error| corrupt("the reducer", error))?;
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
                if head.is_unheard && head.root.is_some() && replica.own.unheard.is_none() {
                    replica.own.unheard = Some((*feed, run.claim().header.first));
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
        for (feed, runs) in &self.runs {
            for run in runs.values().filter_map(|run| run.shared(&head.id, *feed)) {
                replica.reducer.share_run(run);
            }
        }
        replica.runs.by_feed = self.runs;
        replica.runs.recount();
        if let Some(mut own) = OwnFeed::of_image(&head, head.id, key) {
            for record in self.unsigned {
                let events = own.writer.replay(&record);
                let events = events.map_err(|error| corrupt("local events", error))?;
                own.take(record, &events);
            }
            replica.own.current = Some(own);
        }
        replica.own.deps = self.deps;
        replica.own.written = self.written;
        migrate::count_written_events(&mut replica);
        replica.own.left = head.left;
        replica.own.last_ask = head.last_ask;
        replica.grants.promised = self.promised;
        replica.arriving = self.arriving;
        replica.shares.merged_by = self.merged_by;
        Ok(Some(replica))
    }
}

fn corrupt(what: &str, error: impl std::error::Error + Send + Sync + 'static) -> StoreError {
    StoreError::with_source(StoreErrorKind::Corrupt, what, error)
}

fn misplaced(what: &str) -> StoreError {
    let message = format!("{what} at an unexpected position");
    StoreError::new(StoreErrorKind::Corrupt, message)
}
