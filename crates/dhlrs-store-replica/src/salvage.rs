//! Salvage: makes a new log for a replica from the intact parts of a damaged one.
//!
//! Only events are indispensable, and other replicas have them too. Intact events are kept, and the remaining events
//! are fetched from other replicas. Sessions, revisions and forwards belong to this replica alone. They are discarded,
//! and a new incarnation tells clients about the loss.
//!
//! Repairing the log in place would need a rule for the loss of each kind of record.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_feed::{
    CloseProof, EventId, FeedEnd, FeedId, FeedLimits, OwnRecord, Run, RunLimits, RunWriter,
    SignedRecord, StoreId,
};
use dhlrs_identity::PublicKey;
use dhlrs_store_core::config::Replication;
use dhlrs_store_core::durable::draft::{Draft, DraftId};
use dhlrs_store_core::durable::image::{Part, parts};
use dhlrs_store_core::durable::record::{Left, Merged, OwnChange, Record};
use dhlrs_store_core::durable::replica::{LocalFact, ReplicaHead, ReplicaPart};
use dhlrs_store_core::durable::stored_run::StoredRun;
use dhlrs_wire::{DraftCause, Incarnation};

use crate::parts::drafts::drafts_of;
use crate::parts::feeds::empty_set;
use crate::parts::own_feeds::OwnFeed;
use crate::replica::Replica;

/// A log record is closed once it contains this many bytes of event batches. The last batch may exceed this size.
const RECORD_RUNS_BYTES: usize = 1 << 20;

/// Collects the intact parts of a replica's damaged log.
#[derive(Debug)]
pub struct Salvage {
    id: StoreId,
    replication: Replication,
    /// The author of own events at this point of the log.
    author: PublicKey,
    is_replica: bool,
    /// The latest wall-clock time at which events were applied to the tree, in ms.
    now_ms: u64,
    own: Option<OwnFeed>,
    /// Our last feed, and the end position given by that feed's last log record. `None`: there is no such feed, or the
    /// log has no record of the feed.
    last_own: Option<(FeedId, Option<FeedEnd>)>,
    /// Decodes local events after a gap in our feed. `None`: those events cannot be decoded.
    behind: Option<RunWriter>,
    /// Whether a checkpoint was read. A checkpoint contains all information about our feed from the records that
    /// precede it.
    has_image: bool,
    runs: BTreeMap<FeedId, BTreeMap<u64, StoredRun>>,
    proofs: Vec<CloseProof>,
    drafts: BTreeMap<DraftId, Draft>,
    /// The key that decides which authors may write. `None`: the store has no root key.
    root: Option<PublicKey>,
    /// The control records, keyed by number. The flag is set if this process has written the record.
    records: BTreeMap<u64, (SignedRecord, bool)>,
}

impl Salvage {
    /// Creates an empty salvage for the store with this id.
    #[must_use]
    pub fn new(id: StoreId, replication: Replication) -> Self {
        Self {
            root: replication.root,
            author: replication.first_author(),
            records: BTreeMap::new(),
            id,
            replication,
            is_replica: false,
            now_ms: 0,
            own: None,
            last_own: None,
            behind: None,
            has_image: false,
            runs: BTreeMap::new(),
            proofs: Vec::new(),
            drafts: BTreeMap::new(),
        }
    }

    /// Starts with a whole replica of a store without a root key.
    pub(crate) fn of_replica(replica: Replica) -> Self {
        Self {
            author: replica.key(),
            is_replica: true,
            now_ms: replica.reducer.greatest_stamp().wall_ms(),
            own: replica.own.current,
            runs: replica.runs.by_feed,
            proofs: replica.feeds.set().proofs().cloned().collect(),
            drafts: replica.drafts.pending,
            ..Self::new(replica.id, replica.replication)
        }
    }

    /// Adds a chunk of a checkpoint. All chunks come before the records. The last chunks may be missing.
    pub fn chunk(&mut self, chunk: &[u8]) {
        // Damaged parts are skipped.
        for part in parts(chunk) {
            let Ok(Part::Replica(part)) = part else {
                continue;
            };
            let part = *part;
            match part {
                ReplicaPart::Head(head) => self.head(&head),
                ReplicaPart::Unsigned(record) => self.own_record(&record),
                ReplicaPart::Draft(id, draft) => {
                    self.drafts.insert(id, draft);
                }
                ReplicaPart::Run { feed, after, bytes } => {
                    let run = StoredRun {
                        prev: after.id,
                        bytes: bytes.into(),
                    };
                    self.runs.entry(feed).or_default().insert(after.seq, run);
                }
                ReplicaPart::Proof(proof) => self.proofs.push(*proof),
                ReplicaPart::Fact(LocalFact::Author(key)) => self.change_author(key),
                ReplicaPart::Named(..)
                | ReplicaPart::Written(..)
                | ReplicaPart::Decided(..)
                | ReplicaPart::Feeds(_)
                | ReplicaPart::Reducer(_)
                | ReplicaPart::Promised(..)
                | ReplicaPart::Policies(_)
                | ReplicaPart::Fact(_)
                | ReplicaPart::Arriving(_) => {}
            }
        }
    }

    fn head(&mut self, head: &ReplicaHead) {
        self.is_replica = true;
        self.has_image = true;
        self.root = head.root;
        self.own = OwnFeed::of_image(head, self.id, self.author);
        let own = self.own.as_ref().map(|own| &own.writer);
        self.last_own = own.map(|writer| (*writer.feed(), Some(writer.head())));
    }

    /// A checkpoint names its author after its head, whose feed then belongs to that author.
    fn change_author(&mut self, key: PublicKey) {
        self.author = key;
        if let Some(own) = self.own.take() {
            let (feed, (end, stamp)) = (FeedId::new(key, own.writer.feed().epoch), own.signed);
            let writer = RunWriter::resume(self.id, feed, RunLimits::default(), end, stamp);
            self.own = Some(OwnFeed::resumed(writer, stamp));
            self.last_own = Some((feed, Some(end)));
        }
    }

    /// Adds a record of the log. Records before it may be missing. `is_covered` tells whether the checkpoint that was read
    /// covers the record.
    pub fn record(&mut self, bytes: &[u8], is_covered: bool) {
        let is_in_image = is_covered && self.has_image;
        match Record::decode(bytes) {
            Ok(Record::Replica { root, .. }) => {
                self.is_replica = true;
                self.root = root;
            }
            Ok(Record::Own(change) | Record::Replacing(change, _)) if !is_in_image => {
                self.own_change(*change)
            }
            Ok(Record::Sealed(record)) if !is_in_image => self.seal(&record),
            Ok(Record::Fact(LocalFact::Author(key))) if !is_in_image => self.author = key,
            Ok(Record::DraftsDropped) if !is_in_image => self.drafts.clear(),
            Ok(Record::Merged { now_ms, parts, .. }) => self.merged(now_ms, parts, is_in_image),
            _ => {}
        }
    }

    fn own_change(&mut self, change: OwnChange) {
        self.is_replica = true;
        self.now_ms = self.now_ms.max(change.now_ms);
        if let Some(epoch) = change.begins {
            let feed = FeedId::new(self.author, epoch);
            self.leave();
            self.last_own = Some((feed, None));
            self.behind = None;
            let writer = RunWriter::new(self.id, feed, RunLimits::default());
            self.own = Some(OwnFeed::new(writer));
        }
        for id in &change.applies {
            self.drafts.remove(id);
        }
        for written in change.written {
            if let Some(record) = &written.sealed {
                self.seal(record);
            }
            self.own_record(&written.record);
        }
    }

    fn own_record(&mut self, record: &OwnRecord) {
        let before = (self.last_own.as_mut()).and_then(|(_, end)| end.replace(record.end()));
        if let Some(own) = &mut self.own {
            match own.writer.replay(record) {
                Ok(events) => return own.take(record.clone(), &events),
                // An earlier record is missing. The unsigned events before the gap become drafts.
                Err(_) => self.leave(),
            }
        }
        self.read_behind(record, before);
    }

    /// Reads local events after a gap. They are no longer part of the feed, and become drafts. A draft is dropped if
    /// another replica has its events. Events can be read from the first run that begins after the gap.
    fn read_behind(&mut self, record: &OwnRecord, before: Option<FeedEnd>) {
        let Some((feed, _)) = self.last_own else {
            return;
        };
        if record.begins_run() {
            let before = before.filter(|end| end.seq == record.before());
            let limits = RunLimits::default();
            self.behind = before.map(|end| RunWriter::resume(self.id, feed, limits, end, None));
        }
        let read = self.behind.as_mut().map(|behind| behind.replay(record));
        match read {
            Some(Ok(events)) => {
                let drafts = drafts_of(&feed, DraftCause::Restored, None, &events);
                self.drafts.extend(drafts);
            }
            _ => self.behind = None,
        }
    }

    fn seal(&mut self, record: &dhlrs_feed::SealRecord) {
        self.is_replica = true;
        let Some(own) = &mut self.own else {
            if let Some(behind) = &mut self.behind
                && behind.replay_seal(record).is_err()
            {
                self.behind = None;
            }
            return;
        };
        match own.writer.replay_seal(record) {
            Ok(run) => {
                own.sign(run.claim().end());
                self.keep(&run);
            }
            Err(_) => self.leave(),
        }
    }

    /// Turns the unsigned events of this replica's feed into drafts. The record of their signature may be lost, and
    /// other replicas may have the events. If so, the events are received again. Otherwise, they survive only as
    /// drafts.
    fn leave(&mut self) {
        if let Some(own) = self.own.take() {
            let feed = *own.writer.feed();
            let drafts = drafts_of(&feed, DraftCause::Restored, None, &own.unsigned(self.id));
            self.drafts.extend(drafts);
        }
    }

    /// Handles the record that the replica abandoned a feed: the events that this invalidated become drafts.
    fn left(&mut self, left: Left) {
        let feed = left.feed;
        let runs = self.runs.get_mut(&feed);
        let void = runs.map(|runs| runs.split_off(&left.void_from.saturating_sub(1)));
        for (_, run) in void.into_iter().flatten() {
            if let Ok((_, events)) = run.read(&self.id, &feed) {
                self.drafts
                    .extend(drafts_of(&feed, left.why, None, &events));
            }
        }
        if (self.own.as_ref()).is_some_and(|own| *own.writer.feed() == feed) {
            self.leave();
        }
    }

    fn keep(&mut self, run: &Run) {
        let runs = self.runs.entry(*run.feed()).or_default();
        runs.insert(run.claim().header.first - 1, StoredRun::of(run));
    }

    fn merged(&mut self, now_ms: u64, parts: Vec<Merged>, is_in_image: bool) {
        self.is_replica = true;
        self.now_ms = self.now_ms.max(now_ms);
        for part in parts {
            match part {
                Merged::Run { feed, bytes } => {
                    let Ok(header) = dhlrs_feed::RunHeader::peek(&bytes) else {
                        continue;
                    };
                    // The id of the preceding event is unknown until the earlier event batches have been read.
                    let run = StoredRun {
                        prev: EventId::NONE,
                        bytes: bytes.into(),
                    };
                    let runs = self.runs.entry(feed).or_default();
                    runs.entry(header.first.saturating_sub(1)).or_insert(run);
                }
                Merged::Proof(proof) => self.proofs.push(*proof),
                Merged::Draft { id, draft } => {
                    self.drafts.insert(id, *draft);
                }
                Merged::DraftsArrived(ids) => ids.iter().for_each(|id| _ = self.drafts.remove(id)),
                Merged::Left(_) if is_in_image => {}
                Merged::Left(left) => self.left(left),
                Merged::Control { bytes, is_own } => {
                    if let Ok(record) = SignedRecord::decode(&bytes) {
                        self.records.insert(record.number(), (record, is_own));
                    }
                }
                // The replica negotiates all of this with the root-key node again.
                Merged::Unheard(_)
                | Merged::Asked(_)
                | Merged::AsksAnew(_)
                | Merged::ControlFork(_)
                | Merged::Adopted(_)
                | Merged::Promised { .. }
                | Merged::Piece { .. }
                | Merged::Step { .. }
                | Merged::Restore
                | Merged::Stepwise { .. }
                | Merged::Policies { .. }
                | Merged::StaleShares { .. }
                | Merged::Mark(_) => {}
            }
        }
    }

    /// Returns the batches of a new log, and the number of events in them. `None`: the log had no intact part of a
    /// replica. `random` is the id of the new incarnation.
    #[must_use]
    pub fn finish(mut self, random: u64) -> Option<(Vec<Vec<Vec<u8>>>, u64)> {
        if !self.is_replica {
            return None;
        }
        self.leave();
        let mut batches = Batches::default();
        batches.push(&Record::Incarnation(Incarnation(random)));
        batches.push(&Record::Replica {
            id: self.id,
            root: self.root,
        });
        // Feeds that were accepted once are kept, even if there are more than the limit.
        let limits = FeedLimits {
            authors_max: usize::MAX,
            ..self.replication.limits
        };
        let mut set = empty_set(self.id, self.root, limits);
        let verifier = &*self.replication.keys.verifier;
        for (record, is_own) in self.records.into_values() {
            // Stop at a gap, or at a compaction point whose earlier history was not kept. Other replicas resend the
            // remaining control records.
            if set.accept_record(&record, verifier).is_err() {
                break;
            }
            let bytes = record.bytes().to_vec();
            batches.merged(vec![Merged::Control { bytes, is_own }], self.now_ms);
        }
        if self.root.is_some() {
            // The end of this replica's feed is unknown, so this process asks for a new feed.
            let anew = vec![Merged::AsksAnew(random), Merged::Adopted(None)];
            batches.merged(anew, self.now_ms);
        }
        let own = self.replication.keys.signer.public_key();
        let (mut open, mut bytes, mut events) = (Vec::new(), 0, 0);
        let mut came_back = BTreeSet::new();
        for (feed, runs) in self.runs {
            for run in runs.into_values() {
                // Signed event batches after a gap cannot be kept as part of the feed.
                let Ok(accepted) = set.accept(&feed, None, &run.bytes, verifier) else {
                    let read = run.read(&self.id, &feed);
                    if let (Some(_), Ok((_, events))) = (self.root, read)
                        && feed.author == own
                    {
                        let drafts = drafts_of(&feed, DraftCause::Restored, None, &events);
                        self.drafts.extend(drafts);
                        continue;
                    }
                    break;
                };
                for new in accepted.runs {
                    let names = new
                        .events
                        .iter()
                        .map(|(event, id)| ((feed, event.dot.seq), id));
                    let is_draft = |(name, id): &(DraftId, &EventId)| {
                        (self.drafts.get(name)).is_some_and(|draft| draft.id == **id)
                    };
                    came_back.extend(names.filter(is_draft).map(|(name, _)| name));
                    events += new.events.len() as u64;
                    bytes += new.run.bytes().len();
                    open.push(Merged::Run {
                        feed,
                        bytes: new.run.bytes().to_vec(),
                    });
                }
                if bytes > RECORD_RUNS_BYTES {
                    bytes = 0;
                    batches.merged(std::mem::take(&mut open), self.now_ms);
                }
            }
        }
        batches.merged(open, self.now_ms);
        for proof in self.proofs {
            if set
                .accept_proof(&proof, verifier)
                .is_ok_and(|accepted| accepted.proof.is_some())
            {
                batches.merged(vec![Merged::Proof(Box::new(proof))], self.now_ms);
            }
        }
        for (id, draft) in self.drafts {
            if !came_back.contains(&id) || set.is_closed(&id.0) {
                let draft = Box::new(draft);
                batches.merged(vec![Merged::Draft { id, draft }], self.now_ms);
            }
        }
        Some((batches.list, events))
    }
}

/// The records of a new log, each in a batch of its own.
#[derive(Default)]
struct Batches {
    list: Vec<Vec<Vec<u8>>>,
    revision: u64,
}

impl Batches {
    fn push(&mut self, record: &Record) {
        // This data was read from a record, so it fits into a record.
        self.list
            .extend(record.encode().ok().map(|bytes| vec![bytes]));
    }

    fn merged(&mut self, parts: Vec<Merged>, now_ms: u64) {
        if parts.is_empty() {
            return;
        }
        self.revision += 1;
        self.push(&Record::Merged {
            revision: self.revision,
            now_ms,
            unused_ms: 0,
            parts,
        });
    }
}
