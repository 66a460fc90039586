//! The feed that this process writes, and the replica's knowledge about its earlier feeds.

use std::collections::BTreeMap;

use dhlrs_bag::marks;
use dhlrs_clock::Stamp;
use dhlrs_feed::{
    Cell, Dep, Event, EventId, FeedEnd, FeedId, OwnRecord, Payload, RunLimits, RunWriter, StoreId,
    TreeOp,
};
use dhlrs_identity::PublicKey;
use dhlrs_reducer::Reducer;
use dhlrs_store_core::durable::draft::DraftId;
use dhlrs_store_core::durable::replica::ReplicaHead;
use dhlrs_wire::{DraftCause, HistoryCursor};

use crate::parts::drafts::{dep_on, is_saved};
use crate::parts::feeds::Feeds;

/// This replica as an author.
#[derive(Debug, Default)]
pub(crate) struct OwnFeeds {
    /// The feed that this process writes. `None`: it has no feed yet. Without a root key, the first write creates the
    /// feed.
    pub(crate) current: Option<OwnFeed>,
    /// The feed of an earlier process that this process continues with its first write. `None`: the first write begins
    /// a new feed.
    pub(crate) continued: Option<FeedId>,
    /// The first and the last local event that were written since this field was cleared.
    pub(crate) appended: Option<(HistoryCursor, HistoryCursor)>,
    /// The last event of each other feed that our feed has listed as a dependency.
    pub(crate) deps: BTreeMap<FeedId, u64>,
    /// Whether other feeds may have events that our feed has not yet listed as dependencies.
    pub(crate) may_miss_deps: bool,
    /// The sequence number of the control record that our last event references. The event may still wait to be applied
    /// to the tree.
    pub(crate) referenced_control: u64,
    /// Identifies the first locally signed batch of events that no neighbour knows about, as (feed, sequence number of
    /// the first event). If the log is restored from a backup, sending this batch would fork the feed. Used only in a
    /// store with a root key. `None`: neighbours know about all local batches.
    pub(crate) unheard: Option<(FeedId, u64)>,
    /// The last feed that this replica has abandoned, if any, and the reason.
    pub(crate) left: Option<(FeedId, DraftCause)>,
    /// For each feed, the last event that this log records as written locally.
    pub(crate) written: BTreeMap<FeedId, u64>,
    /// The last event of each of our feeds that a peer had acknowledged when a link closed. Not persisted.
    pub(crate) confirmed: BTreeMap<FeedId, u64>,
    /// In a store with a root key: the nonce of the last request for a feed. `None`: this process has made no request.
    pub(crate) last_ask: Option<u64>,
    /// The number of local events that have attached a file since the log was last read from a checkpoint.
    pub(crate) files_version: u64,
}

impl OwnFeeds {
    /// Returns the feed that this process writes, and the end of its signed events.
    pub(crate) fn signed_end(&self) -> Option<(FeedId, FeedEnd)> {
        let own = self.current.as_ref()?;
        Some((*own.writer.feed(), own.signed.0))
    }

    pub(crate) fn feed(&self) -> Option<FeedId> {
        self.current.as_ref().map(|own| *own.writer.feed())
    }

    /// Returns the feed that this process writes, if its id is `feed`.
    pub(crate) fn written_to(&self, feed: &FeedId) -> Option<&OwnFeed> {
        let current = self.current.as_ref();
        current.filter(|own| own.writer.feed() == feed)
    }

    /// Whether this log recorded the draft's events as written locally. Another process with the same key may have
    /// written them instead.
    pub(crate) fn wrote(&self, (feed, seq): &DraftId) -> bool {
        is_saved(&(*feed, *seq)) || self.written.get(feed).is_some_and(|last| seq <= last)
    }

    /// Records newly written local events and their dependencies.
    pub(crate) fn note_written(&mut self, record: OwnRecord, events: &[(Event, EventId)]) {
        if let Some((event, _)) = events.last() {
            self.referenced_control = event.control;
            self.written.insert(event.dot.feed, event.dot.seq);
        }
        for dep in events.iter().flat_map(|(event, _)| &event.deps) {
            self.deps.insert(dep.dot.feed, dep.dot.seq);
        }
        let attaching = events.iter().filter(|(event, _)| attaches_file(event));
        self.files_version += attaching.count() as u64;
        if let Some(own) = &mut self.current {
            own.take(record, events);
        }
    }

    /// Returns the last event of `feed` that our feed has listed as a dependency, or 0 if there is none.
    fn dep_upto(&self, feed: &FeedId) -> u64 {
        self.deps.get(feed).copied().unwrap_or(0)
    }

    /// Whether our feed already lists all applied events of other feeds as dependencies. Also `false` if there are more
    /// feeds than events in these transactions, because it is then cheaper to find each event's dependencies.
    fn depends_on_all(&self, reducer: &Reducer, transactions: &[Vec<Payload>]) -> bool {
        let own = self.current.as_ref().map(|own| own.writer.feed());
        let is_dep = |(feed, seq): (&FeedId, u64)| Some(feed) == own || seq <= self.dep_upto(feed);
        let mut feeds = reducer.reduced_feeds();
        feeds.len() <= transactions.iter().map(Vec::len).sum() && feeds.all(is_dep)
    }

    /// Returns the dependencies that our feed must list before it can write these transactions. With a root key, these
    /// are all feeds that have advanced. Without a root key, they are the heads, and the feeds whose values are
    /// replaced or removed ([`Reducer::acts_on`]).
    pub(crate) fn missing_deps(
        &self,
        feeds: &Feeds,
        reducer: &Reducer,
        transactions: &[Vec<Payload>],
    ) -> Vec<Dep> {
        let mut ends: BTreeMap<FeedId, FeedEnd> = BTreeMap::new();
        if self.may_miss_deps {
            match feeds.is_rooted() {
                true => ends.extend(reducer.frontier()),
                false => ends.extend(reducer.heads()),
            }
            // Every later event implicitly depends on the events that the newest compaction point lists.
            ends.retain(|feed, end| {
                end.seq > self.dep_upto(feed).max(reducer.compaction().marked(feed))
            });
        }
        if !feeds.is_rooted() && !self.depends_on_all(reducer, transactions) {
            let payloads = transactions.iter().flatten();
            let ops = payloads.filter_map(|payload| match payload {
                Payload::Tree(op) => Some(op),
                _ => None,
            });
            ends.extend(reducer.ends_to_name(ops, |dot| dot.seq <= self.dep_upto(&dot.feed)));
        }
        if let Some(own) = self.feed() {
            ends.remove(&own);
        }
        ends.into_iter().map(dep_on).collect()
    }

    /// For each of this replica's feeds, returns the last event that a current or former peer of this process has
    /// acknowledged. 0: no event is acknowledged.
    pub(crate) fn confirmed_ends(&self, feeds: &Feeds) -> impl Iterator<Item = (FeedId, u64)> {
        self.written.keys().map(|feed| {
            let now = match feeds {
                Feeds::Gossiping(anti_entropy) => anti_entropy.acknowledged_upto(feed),
                Feeds::Reading(_) => 0,
            };
            let before = self.confirmed.get(feed).copied().unwrap_or(0);
            (*feed, now.max(before))
        })
    }

    /// Returns the number of local events that no peer of this process has acknowledged.
    pub(crate) fn unconfirmed(&self, feeds: &Feeds) -> u64 {
        let ends = self.confirmed_ends(feeds);
        ends.map(|(feed, end)| self.end_of(feeds, &feed).seq.saturating_sub(end))
            .sum()
    }

    /// Returns the end of a feed, including local events that are not signed yet or that no neighbour has heard of.
    pub(crate) fn end_of(&self, feeds: &Feeds, feed: &FeedId) -> FeedEnd {
        let own = self.written_to(feed);
        own.map_or_else(|| feeds.set().head(feed), |own| own.writer.head())
    }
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

fn attaches_file(event: &Event) -> bool {
    matches!(&event.payload, Payload::Tree(TreeOp::Write { cell: Cell::Attribute(name), .. }) if name.as_str() == marks::BLOB)
}
