//! A replica: the state that is rebuilt from a replicated store's log, apart from sessions and forwards.
//!
//! `dhlrs-reducer` turns events into a tree, and `dhlrs-feed` exchanges them with peers. This module decides the order:
//! events are logged, then the reducer turns them into changes, then the changes are applied to the tree. The order is
//! the same when the log is read again.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_bag::{Bag, Change, Changes, Meta, NodeId, marks};
use dhlrs_clock::{Dot, HybridClock, Stamp, Time, WALL_MS_MAX};
use dhlrs_feed::{
    AntiEntropy, Capability, Cell, ControlLog, Dep, Epoch, Event, EventId, FeedEnd, FeedId,
    FeedLinkId, FeedSet, OwnRecord, Payload, RunLimits, RunWriter, SignedRecord, StoreId, TreeOp,
    WrittenEvents,
};
use dhlrs_identity::PublicKey;
use dhlrs_policy::{Policies, ShareWriter};
use dhlrs_reducer::{Reducer, ViewChanges};
use dhlrs_store_core::config::{Config, Replication};
use dhlrs_store_core::durable::draft::{Draft, DraftId};
use dhlrs_store_core::durable::mark_checkpoint;
use dhlrs_store_core::durable::record::{Merged, OwnChange, Record};
use dhlrs_store_core::durable::replica::ReplicaHead;
use dhlrs_store_core::durable::stored_run::StoredRun;
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::state::head::Head;
use dhlrs_trigger::Lost;
use dhlrs_wire::{DraftCause, HistoryCursor};

use crate::control::callers::CallerBytes;
use crate::local_facts::LocalFacts;
use crate::merging::Incoming;

/// One process's replica of a replicated store.
///
/// All signed batches stay in memory in wire format, about 12 bytes for a small event. The reducer's data for each
/// event needs additional memory. In a store with a root key, only the history after the second-newest compaction point
/// is kept. Without a root key, nothing is compacted.
#[derive(Debug)]
pub struct Replica {
    pub id: StoreId,
    pub replication: Replication,
    pub(crate) feeds: Feeds,
    pub reducer: Reducer,
    pub clock: HybridClock,
    /// The feed that this process writes. `None`: it has no feed yet. Without a root key, the first write creates the
    /// feed.
    pub(crate) own: Option<OwnFeed>,
    /// The feed of an earlier process that this process continues with its first write. `None`: the first write begins
    /// a new feed.
    pub(crate) continued: Option<FeedId>,
    /// The first and the last local event that were written since this field was cleared.
    pub appended: Option<(HistoryCursor, HistoryCursor)>,
    /// The last event of each other feed that our feed has listed as a dependency.
    pub(crate) named: BTreeMap<FeedId, u64>,
    /// Whether other feeds may have events that our feed has not yet listed as dependencies.
    pub(crate) has_unnamed: bool,
    pub runs: BTreeMap<FeedId, BTreeMap<u64, StoredRun>>,
    /// Bytes of all stored signed event batches.
    pub run_bytes: usize,
    /// The estimated memory of all stored events.
    pub(crate) history_memory_bytes: usize,
    pub(crate) drafts: BTreeMap<DraftId, Draft>,
    /// Drafts that were applied or dropped, with the id of their first event. An entry is kept as long as that event is
    /// stored, so that the event does not become a draft again.
    pub(crate) decided: BTreeMap<DraftId, EventId>,
    /// Identifies the first locally signed batch of events that no neighbour knows about, as (feed, sequence number of
    /// the first event). If the log is restored from a backup, sending this batch would fork the feed. Used only in a
    /// store with a root key. `None`: neighbours know about all local batches.
    pub(crate) unheard: Option<(FeedId, u64)>,
    /// Feeds with a gap in the log: a logged batch of events does not follow the last stored batch. Neighbours resend
    /// the missing batches.
    pub(crate) broken: BTreeSet<FeedId>,
    /// The last feed that this replica has abandoned, if any, and the reason.
    pub(crate) left: Option<(FeedId, DraftCause)>,
    /// For each feed, the last event that this log records as written locally.
    pub(crate) written: BTreeMap<FeedId, u64>,
    /// The last event of each of our feeds that a peer had acknowledged when a link closed. Not persisted.
    pub(crate) confirmed: BTreeMap<FeedId, u64>,
    /// In a store with a root key: the nonce of the last request for a feed. `None`: this process has made no request.
    pub(crate) last_ask: Option<u64>,
    /// At the root-key node: the capability that an author gets with its next feed. An author without an entry gets the
    /// remainder of its previous capability.
    pub(crate) promised: BTreeMap<PublicKey, Capability>,
    pub(crate) caller_bytes: CallerBytes,
    /// The sequence number of the control record that our last event references. The event may still wait to be applied
    /// to the tree.
    pub(crate) named_control: u64,
    /// The part of a compaction point's checkpoint that has arrived so far.
    pub(crate) arriving: Vec<u8>,
    /// Events that are stored but not yet applied to the tree. The next [steps](Merged::Step) apply them. The queue is
    /// empty at the end of each commit group.
    pub(crate) unreduced: VecDeque<(Event, EventId)>,
    /// The step that the last merge has applied. `None`: it has applied all events that were ready.
    pub(crate) last_step: Option<dhlrs_reducer::DeliveryStep>,
    /// This process's state for writing shares. `None`: the next write generates a new tag.
    pub(crate) share_writer: Option<ShareWriter>,
    /// The names of the program's merge functions that were in use when readers last saw merged values. `None`: readers
    /// have seen no merged values.
    pub(crate) merged_by: Option<Vec<String>>,
    pub(crate) facts: LocalFacts,
    /// The number of local events that have attached a file since the log was last read from a checkpoint.
    pub(crate) own_files_version: u64,
}

/// The feeds: a plain set while the log is read, and an exchange with peers afterwards.
#[derive(Debug)]
pub(crate) enum Feeds {
    Reading(Box<FeedSet>),
    Gossiping(Box<AntiEntropy>),
}

/// The feed that this replica writes.
#[derive(Debug)]
pub(crate) struct OwnFeed {
    pub(crate) writer: RunWriter,
    /// The position and the timestamp of the last signed event.
    pub(crate) signed: (FeedEnd, Option<Stamp>),
    /// The log records of the events that are not signed yet.
    pub(crate) records: Vec<OwnRecord>,
    /// The timestamp of the last event, signed or not.
    pub(crate) last: Option<Stamp>,
}

impl OwnFeed {
    pub(crate) fn new(writer: RunWriter) -> Self {
        Self {
            signed: (writer.head(), None),
            writer,
            records: Vec::new(),
            last: None,
        }
    }

    /// Continues a feed in which everything is signed. `last` is the timestamp of its last event.
    pub(crate) fn resumed(writer: RunWriter, last: Option<Stamp>) -> Self {
        Self {
            signed: (writer.head(), last),
            last,
            ..Self::new(writer)
        }
    }

    /// Returns the feed of a checkpoint, without its unsigned events. `None`: this replica has no feed.
    pub(crate) fn of_image(head: &ReplicaHead, id: StoreId, author: PublicKey) -> Option<Self> {
        let (epoch, end, stamp) = head.own?;
        let feed = FeedId::new(author, epoch);
        let writer = RunWriter::resume(id, feed, RunLimits::default(), end, stamp);
        Some(Self::resumed(writer, stamp))
    }

    /// Adds a transaction that was written.
    pub(crate) fn take(&mut self, record: OwnRecord, events: &[(Event, EventId)]) {
        self.last = events.last().map(|(event, _)| event.stamp).or(self.last);
        self.records.push(record);
    }

    /// Decodes the events that are not signed yet.
    pub(crate) fn unsigned(&self, store: StoreId) -> Vec<(Event, EventId)> {
        let (feed, (end, last)) = (*self.writer.feed(), self.signed);
        let mut reader = RunWriter::resume(store, feed, RunLimits::default(), end, last);
        // Each record was valid when it was added.
        let records = self.records.iter();
        let transactions = records.map_while(|record| reader.replay(record).ok());
        transactions.flatten().collect()
    }

    /// Records that the events up to this end are signed.
    pub(crate) fn sign(&mut self, end: FeedEnd) {
        self.signed = (end, self.last);
        self.records.clear();
    }
}

impl Feeds {
    pub(crate) fn set(&self) -> &FeedSet {
        match self {
            Self::Reading(set) => set,
            Self::Gossiping(machine) => machine.feeds(),
        }
    }
}

impl Replica {
    /// Checks that the log belongs to the store with the configured name and root key.
    pub fn check_id(&self, config: &Config) -> Result<(), StoreError> {
        if self.id == config.store_id() {
            return Ok(());
        }
        let log = self.feeds.set().control();
        let what = match log.map(|log| log.root()) {
            Some(root) => format!(
                "the store was created with the root key {root}, or under another name: open it with root={root} and the \
                 name that it was created with"
            ),
            None => {
                "the store was created under another name, or without a root key: open it as it was created. To change \
                 either, export the store, delete its directory in stores/, and import it"
                    .to_owned()
            }
        };
        Err(StoreError::new(StoreErrorKind::Config, what))
    }

    /// Takes the process's merge functions, and writes their results to head.
    pub fn use_policies(&mut self, policies: &Policies, head: &mut Head) {
        self.reducer.set_policies(policies.clone());
        // `Replicated::opened` reports the differences.
        self.reducer.show_shares(&mut head.bag, head.revision);
    }

    pub fn new(id: StoreId, root: Option<PublicKey>, mut replication: Replication) -> Self {
        let limits = replication.limits;
        // A process may hold the root key of only some of its stores.
        let keeper = replication.keeper.take();
        replication.keeper = keeper.filter(|keeper| Some(keeper.signer.public_key()) == root);
        let set = match root {
            Some(root) => FeedSet::with_root(ControlLog::new(id, root), limits),
            None => FeedSet::new(id, limits),
        };
        let reducer = match root {
            Some(_) => Reducer::with_root(),
            None => Reducer::without_root(),
        };
        let reducer = match replication.retains_all {
            true => reducer.retaining_all(),
            false => reducer,
        };
        Self {
            id,
            replication,
            feeds: Feeds::Reading(Box::new(set)),
            reducer,
            clock: HybridClock::new(),
            own: None,
            continued: None,
            appended: None,
            written: BTreeMap::new(),
            confirmed: BTreeMap::new(),
            named: BTreeMap::new(),
            has_unnamed: true,
            runs: BTreeMap::new(),
            run_bytes: 0,
            history_memory_bytes: 0,
            drafts: BTreeMap::new(),
            decided: BTreeMap::new(),
            unheard: None,
            broken: BTreeSet::new(),
            left: None,
            last_ask: None,
            promised: BTreeMap::new(),
            caller_bytes: CallerBytes::default(),
            named_control: 0,
            arriving: Vec::new(),
            unreduced: VecDeque::new(),
            last_step: None,
            share_writer: None,
            merged_by: None,
            facts: LocalFacts::default(),
            own_files_version: 0,
        }
    }

    /// The author of own events. It differs from the key of the process only while the log is read.
    pub(crate) fn key(&self) -> PublicKey {
        let last = self.facts.authors.last().copied();
        last.unwrap_or_else(|| self.replication.first_author())
    }

    /// Returns the feed that this process writes, if its id is `feed`.
    pub(crate) fn written_to(&self, feed: &FeedId) -> Option<&OwnFeed> {
        self.own.as_ref().filter(|own| own.writer.feed() == feed)
    }

    /// Switches to writing our feed for `epoch`. It may be a new feed, or one that an earlier process has begun with
    /// the same data directory.
    pub(crate) fn begin_feed(&mut self, epoch: Epoch) {
        self.named_control = 0;
        let feed = FeedId::new(self.key(), epoch);
        let (end, last) = self.signed_end(&feed);
        let writer = RunWriter::resume(self.id, feed, RunLimits::default(), end, last);
        self.own = Some(OwnFeed::resumed(writer, last));
        let dot = Dot::new(feed, end.seq);
        let named = self.reducer.seen_by(&dot).into_iter();
        self.named = named.map(|dep| (dep.dot.feed, dep.dot.seq)).collect();
        self.has_unnamed = true;
    }

    pub(crate) fn is_rooted(&self) -> bool {
        self.feeds.set().control().is_some()
    }

    /// Returns the end of the last stored signed batch of a feed, and the timestamp of its last event.
    fn signed_end(&self, feed: &FeedId) -> (FeedEnd, Option<Stamp>) {
        let last = self
            .runs
            .get(feed)
            .and_then(|runs| runs.values().next_back());
        let read = last.and_then(|run| run.read(&self.id, feed).ok());
        match read {
            Some((run, events)) => {
                let stamp = events.last().map(|(event, _)| event.stamp);
                (run.claim().end(), stamp)
            }
            None => (
                FeedEnd {
                    seq: 0,
                    id: EventId::NONE,
                },
                None,
            ),
        }
    }

    /// Whether one of these neighbours has reported that it has events which this replica lacks.
    pub fn lacks_events<'a>(&self, links: impl IntoIterator<Item = &'a FeedLinkId>) -> bool {
        let Feeds::Gossiping(machine) = &self.feeds else {
            return false;
        };
        // Neighbours without the store have no lag.
        let links = links.into_iter().filter_map(|link| machine.lag_of(*link));
        let mut known = links.filter(|lag| lag.is_known).peekable();
        let has_heard = known.peek().is_some();
        known.any(|lag| lag.ahead > 0) || has_heard && !machine.has_all_of_a_peer()
    }

    /// Returns the exchange of feeds with peers. `None`: the log is still being read.
    pub(crate) fn machine_mut(&mut self) -> Option<&mut AntiEntropy> {
        match &mut self.feeds {
            Feeds::Gossiping(machine) => Some(machine),
            Feeds::Reading(_) => None,
        }
    }

    /// Whether a neighbour is delivering old events, and has more of them.
    pub fn is_catching_up(&self) -> bool {
        matches!(&self.feeds, Feeds::Gossiping(machine) if machine.is_catching_up())
    }

    /// Whether a peer may have more events to deliver, old or new.
    pub(crate) fn awaits_events(&self) -> bool {
        matches!(&self.feeds, Feeds::Gossiping(machine) if machine.awaits_events())
    }

    /// Returns a hash of the replica's visible tree, and of the events that the replica has applied.
    pub fn state_hash(&mut self) -> [u8; 32] {
        *self.reducer.state_hash().as_bytes()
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
                self.drop_drafts();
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
            let own = self
                .own
                .as_mut()
                .ok_or_else(|| misplaced("a local event"))?;
            let replayed = own.writer.replay(&written.record);
            let replayed = replayed.map_err(|error| {
                let what = match change.begins {
                    Some(_) => {
                        "the events of this process were written with another key: restore the file `identity` that \
                         belongs to these stores"
                    }
                    None => "local events",
                };
                StoreError::with_source(StoreErrorKind::Corrupt, what, error)
            })?;
            self.note_own(written.record.clone(), &replayed);
            self.reduce_own(replayed.into(), change.now_ms);
        }
        self.forget_drafts(change.applies.iter().copied());
        Ok(self.show_own(change.now_ms, replaced, bag, change.meta.revision))
    }

    fn replay_seal(&mut self, record: &dhlrs_feed::SealRecord) -> Result<(), StoreError> {
        let own = self.own.as_mut();
        let own = own.ok_or_else(|| misplaced("a signature"))?;
        let run = own.writer.replay_seal(record).map_err(|error| {
            StoreError::with_source(
                StoreErrorKind::Corrupt,
                "a signature of this node's own events is invalid",
                error,
            )
        })?;
        own.sign(run.claim().end());
        self.store_own_run(&run);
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
        let control = |error| {
            StoreError::with_source(StoreErrorKind::Corrupt, "the control log is invalid", error)
        };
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
            Merged::Draft { id, draft } => {
                self.drafts.insert(id, *draft);
            }
            Merged::Unheard(first) => self.unheard = crate::migrate::unheard_if_rooted(first, set),
            Merged::Control { bytes, is_own } => {
                let record = SignedRecord::decode(&bytes).map_err(control)?;
                incoming.take(set.restore_record(&record, is_own).map_err(control)?);
                incoming.records.push(record);
            }
            Merged::Asked(ask) => {
                self.last_ask = Some(ask.nonce);
                set.restore_ask(&ask).map_err(control)?;
            }
            Merged::DraftsArrived(ids) => self.forget_drafts(ids),
            Merged::AsksAnew(nonce) => self.last_ask = Some(nonce),
            Merged::ControlFork(proof) => set.restore_control_fork(&proof).map_err(control)?,
            Merged::Adopted(None) => set.await_adoption(),
            Merged::Adopted(Some((number, id))) => set.adopt(number, &id).map_err(control)?,
            Merged::Promised { author, capability } => {
                self.promised.insert(author, capability);
            }
            Merged::Step { events } => incoming.step = Some(events),
            Merged::Restore => {}
            Merged::Stepwise { single_from_ms } => incoming.single_from_ms = Some(single_from_ms),
            Merged::Policies {
                names,
                shows_again: again,
            } => incoming.policies = Some((names, again)),
            Merged::StaleShares { names } => incoming.stale_under = Some(names),
            Merged::Piece { index, bytes } => self.take_piece(index, &bytes),
            Merged::Mark(bytes) => {
                let mark = SignedRecord::decode(&bytes).map_err(control)?;
                let arrived = std::mem::take(&mut self.arriving);
                let parts = mark_checkpoint::part(&arrived);
                let (feeds, reducer) = parts.ok_or_else(|| misplaced("a Mark"))?;
                let verifier = &*self.replication.keys.verifier;
                incoming.take(set.begin_at(&mark, feeds, verifier).map_err(control)?);
                incoming.checkpoint = Some(reducer.to_vec());
            }
        }
        Ok(())
    }

    /// Adds a chunk of a compaction point's checkpoint. Index 0 discards all earlier chunks.
    pub(crate) fn take_piece(&mut self, index: u32, bytes: &[u8]) {
        if index == 0 {
            self.arriving.clear();
        }
        self.arriving.extend_from_slice(bytes);
    }

    /// Records newly written local events and their dependencies.
    pub(crate) fn note_own(&mut self, record: OwnRecord, events: &[(Event, EventId)]) {
        if let Some((event, _)) = events.last() {
            self.named_control = event.control;
            self.written.insert(event.dot.feed, event.dot.seq);
        }
        for dep in events.iter().flat_map(|(event, _)| &event.deps) {
            self.named.insert(dep.dot.feed, dep.dot.seq);
        }
        self.own_files_version += events
            .iter()
            .filter(|(event, _)| attaches_file(event))
            .count() as u64;
        if let Some(own) = &mut self.own {
            own.take(record, events);
        }
    }

    /// Passes a transaction of local events to the reducer. [`Replica::show_own`] must follow before the tree is read.
    pub(crate) fn reduce_own(&mut self, events: WrittenEvents, now_ms: u64) {
        // Events that were delayed for having a future timestamp may be applied together with these events. Our feed
        // has not listed the delayed events as dependencies yet.
        self.has_unnamed |= self.reducer.held_until_ms().is_some();
        if let Some((last, _)) = events.last() {
            self.reducer.release(last.dot);
        }
        // A long transaction is signed as a separate batch.
        let is_long = events.len() > RunLimits::default().events_max;
        let own = self.own.as_ref().filter(|_| is_long);
        match own.and_then(|own| own.writer.open_run()) {
            Some(run) => self.reducer.take_in_run(run, events.into_vec(), now_ms),
            None => self.reducer.take_in(events, now_ms),
        }
    }

    /// Updates the tree with the local events that the reducer has processed since the last call. The changes in each
    /// `replaced` bag are reported as one change.
    pub(crate) fn show_own(
        &mut self,
        now_ms: u64,
        replaced: Vec<NodeId>,
        bag: &mut Bag,
        revision: u64,
    ) -> (Vec<Change>, Lost) {
        let mut changes = self.reducer.reduce([], [], now_ms);
        changes.replaced = replaced;
        self.clock.raise(self.reducer.greatest_stamp());
        let mut lost = Lost::default();
        let list = self.show(&changes, bag, revision, &mut lost);
        self.keep_void_as_drafts();
        (list, lost)
    }

    /// Applies the changes that the reducer has computed to the tree, and adds the removed descendants to `lost`.
    pub(crate) fn show(
        &self,
        changes: &ViewChanges,
        bag: &mut Bag,
        revision: u64,
        lost: &mut Lost,
    ) -> Vec<Change> {
        if changes.takes_away() || changes.has_several() {
            lost.note_before(bag);
        }
        for (id, (before, now)) in &changes.nodes {
            if let (Some(before), None) = (before, now) {
                lost.departed.push(*id, before.parent);
            }
        }
        let told = self.reducer.show(changes, bag, revision);
        lost.note_told(&told);
        told
    }

    /// Returns the last event of `feed` that our feed has listed as a dependency, or 0 if there is none.
    fn named_upto(&self, feed: &FeedId) -> u64 {
        self.named.get(feed).copied().unwrap_or(0)
    }

    /// Whether our feed already lists all applied events of other feeds as dependencies. Also `false` if there are more
    /// feeds than events in these transactions, because it is then cheaper to find each event's dependencies.
    fn has_named_all(&self, transactions: &[Vec<Payload>]) -> bool {
        let own = self.own.as_ref().map(|own| own.writer.feed());
        let is_named =
            |(feed, seq): (&FeedId, u64)| Some(feed) == own || seq <= self.named_upto(feed);
        let mut feeds = self.reducer.reduced_feeds();
        feeds.len() <= transactions.iter().map(Vec::len).sum() && feeds.all(is_named)
    }

    /// Returns the dependencies that our feed must list before it can write these transactions. With a root key, these
    /// are all feeds that have advanced. Without a root key, they are the heads, and the feeds whose values are
    /// replaced or removed ([`Reducer::acts_on`]).
    pub(crate) fn to_name(&self, transactions: &[Vec<Payload>]) -> Vec<Dep> {
        let mut ends: BTreeMap<FeedId, FeedEnd> = BTreeMap::new();
        if self.has_unnamed {
            match self.is_rooted() {
                true => ends.extend(self.reducer.frontier()),
                false => ends.extend(self.reducer.heads()),
            }
            // Every later event implicitly depends on the events that the newest compaction point lists.
            ends.retain(|feed, end| end.seq > self.named_upto(feed).max(self.reducer.marked(feed)));
        }
        if !self.is_rooted() && !self.has_named_all(transactions) {
            let ops = transactions
                .iter()
                .flatten()
                .filter_map(|payload| match payload {
                    Payload::Tree(op) => Some(op),
                    _ => None,
                });
            ends.extend(
                self.reducer
                    .ends_to_name(ops, |dot| dot.seq <= self.named_upto(&dot.feed)),
            );
        }
        if let Some(own) = &self.own {
            ends.remove(own.writer.feed());
        }
        let deps = ends.into_iter().map(|(feed, end)| Dep {
            dot: Dot::new(feed, end.seq),
            id: end.id,
        });
        deps.collect()
    }
}

fn attaches_file(event: &Event) -> bool {
    matches!(&event.payload, Payload::Tree(TreeOp::Write { cell: Cell::Attribute(name), .. }) if name.as_str() == marks::BLOB)
}

/// Returns the wall-clock time to use when applying events, in ms. It is clamped to `WALL_MS_MAX`, so that a wrong
/// clock cannot hold events back for ever.
pub(crate) fn reduced_at(now: Time) -> u64 {
    now.wall_ms.min(WALL_MS_MAX)
}

pub(crate) fn misplaced(what: &str) -> StoreError {
    StoreError::new(
        StoreErrorKind::Corrupt,
        format!("{what} at an unexpected position"),
    )
}
