//! Access to the state of a replica: its events, how far they were applied to the tree, and its drafts.

use std::collections::BTreeMap;

use dhlrs_clock::Time;
use dhlrs_feed::{
    ControlLog, ControlRecord, Event, FeedEnd, FeedId, FeedLinkId, FeedSet, FeedState,
    SignedRecord, TopicReplica,
};
use dhlrs_reducer::Stored;

use crate::durable::mark_checkpoint::outline;
use crate::kinds::replicated::replica::Feeds;
use crate::machine::Store;

impl Store {
    /// Whether a replica has counters, or values that were written under a policy.
    #[must_use]
    pub fn has_shares(&self) -> bool {
        (self.kind.replica()).is_some_and(|replica| replica.reducer.has_shares())
    }

    /// Returns the position of the last stored signed event in each feed. Empty for an owned store. `O(feeds)`.
    pub fn feeds_held(&self) -> impl Iterator<Item = (FeedId, FeedState)> + '_ {
        let replica = self.kind.replica().into_iter();
        replica.flat_map(|replica| replica.feeds.set().frontier())
    }

    /// Returns the number of events by which this replica and the neighbour on `link` differ. `None`: the neighbour has
    /// not reported its state, or the store is not replicated. `O(feeds in which they differ)`.
    #[must_use]
    pub fn events_apart(&self, link: FeedLinkId) -> Option<u64> {
        let replica = self.kind.replica()?;
        let Feeds::Gossiping(machine) = &replica.feeds else {
            return None;
        };
        let lag = machine.lag_of(link).filter(|lag| lag.is_known)?;
        // Local events that are not signed yet are in no feed.
        let unsigned = replica.own.as_ref().map_or(0, |own| {
            let signed = replica.feeds.set().head(own.writer.feed());
            own.writer.head().seq.saturating_sub(signed.seq)
        });
        Some(lag.ahead + lag.behind + unsigned)
    }

    /// Creates a replica that uses a topic as its log, and acts as a neighbour of this replica. `None`: the store is
    /// not replicated.
    #[must_use]
    pub fn topic_replica(&self, now: Time) -> Option<TopicReplica> {
        let replica = self.kind.replica()?;
        let limits = replica.replication.limits;
        let set = match replica.feeds.set().control() {
            Some(log) => FeedSet::with_root(ControlLog::new(replica.id, *log.root()), limits),
            None => FeedSet::new(replica.id, limits),
        };
        let verifier = Box::new(replica.replication.keys.verifier.clone());
        Some(TopicReplica::new(set, verifier, now))
    }

    /// Whether this process compacts the store's history. If so, it may drop the compacted history from a topic.
    #[must_use]
    pub fn compacts(&self) -> bool {
        let replica = self.kind.replica();
        let log = replica.and_then(|replica| replica.feeds.set().control());
        log.is_some_and(ControlLog::may_append)
            && replica.is_some_and(|replica| replica.replication.keeper.is_some())
    }

    /// Returns a compaction point and the bytes of its checkpoint. `None`: this replica does not have the checkpoint.
    /// This call encodes all bag nodes.
    #[must_use]
    pub fn checkpoint_of(&self, mark: u64) -> Option<(SignedRecord, Vec<u8>)> {
        let replica = self.kind.replica()?;
        let record = replica.feeds.set().control()?.record(mark)?.clone();
        Some((record, replica.checkpoint_of(mark)?))
    }

    /// Returns the feeds that have ended, with the sequence number of the last event of each. Empty for an owned store.
    pub fn feeds_closed(&self) -> impl Iterator<Item = (FeedId, u64)> + '_ {
        let replica = self.kind.replica().into_iter();
        replica.flat_map(|replica| replica.feeds.set().closed())
    }

    /// Returns the control log. `None`: the store has no root key.
    #[must_use]
    pub fn control_log(&self) -> Option<&ControlLog> {
        self.kind.replica()?.feeds.set().control()
    }

    /// Whether the root-key node knows this key as that of a browser.
    #[must_use]
    pub fn is_browser(&self, key: &dhlrs_identity::PublicKey) -> bool {
        let replica = self.kind.replica();
        replica.is_some_and(|own| own.facts.browsers.contains(key))
    }

    /// Whether the store's root key has revoked this key, as far as this replica knows.
    #[must_use]
    pub fn is_revoked(&self, key: &dhlrs_identity::PublicKey) -> bool {
        self.kind.replica().is_some_and(|own| own.is_revoked(key))
    }

    /// Returns the present grant of this key, with the rest of its quota. `None`: the key never had a grant, is revoked,
    /// or has a new grant that this replica does not know yet.
    #[must_use]
    pub fn grant_of(&self, key: &dhlrs_identity::PublicKey) -> Option<dhlrs_feed::Capability> {
        self.kind.replica()?.grant_of(key)
    }

    /// Whether the newest grant of this key covers nothing outside of these paths.
    #[must_use]
    pub fn is_granted_within(
        &self,
        key: &dhlrs_identity::PublicKey,
        paths: &[dhlrs_path::Path<'_>],
    ) -> bool {
        self.kind
            .replica()
            .is_some_and(|own| own.is_granted_within(key, paths))
    }

    /// Returns the sequence number of the newest control record that was applied. 0: no record was applied, or the
    /// store has no root key.
    #[must_use]
    pub fn reduced_control(&self) -> u64 {
        let replica = self.kind.replica();
        replica.map_or(0, |replica| replica.reducer.control_number())
    }

    /// Returns this replica's newest compaction point, and a flag. The flag is true if the local compaction result
    /// matches the result that the root key has signed. `None`: there is no compaction point yet, or this replica keeps
    /// the whole history. This call encodes all bag nodes.
    #[must_use]
    pub fn agrees_with_mark(&self) -> Option<(u64, bool)> {
        let replica = self.kind.replica()?;
        let mark = replica.reducer.mark();
        let record = replica.feeds.set().control()?.record(mark)?;
        let ControlRecord::Mark { hash, .. } = record.record() else {
            return None;
        };
        let own = outline(&replica.checkpoint_of(mark)?)?;
        Some((mark, own.hash().as_bytes() == hash))
    }

    /// Returns the size of the stored signed event batches in bytes. An empty replica would have to receive this many
    /// bytes.
    #[must_use]
    pub fn run_bytes(&self) -> u64 {
        let replica = self.kind.replica();
        replica.map_or(0, |replica| replica.run_bytes as u64)
    }

    /// Returns the end up to which each feed was applied to the tree. These are the events that
    /// [`state_hash`](Self::state_hash) covers. `O(feeds)`.
    #[must_use]
    pub fn reduced(&self) -> BTreeMap<FeedId, FeedEnd> {
        let replica = self.kind.replica();
        replica.map_or_else(BTreeMap::new, |replica| replica.reducer.frontier())
    }

    /// Returns the stored events of a feed in their order, each with its verdict.
    pub fn events_of<'a>(&'a self, feed: &'a FeedId) -> impl Iterator<Item = Stored<'a>> {
        let replica = self.kind.replica().into_iter();
        replica.flat_map(move |replica| replica.reducer.events_of(feed, 0))
    }

    /// Returns the events of all drafts that have not been reapplied or dropped. These are local events that were
    /// acknowledged, but later became invalid.
    pub fn draft_events(&self) -> impl Iterator<Item = &Event> {
        let replica = self.kind.replica().into_iter();
        let drafts = replica.flat_map(|replica| replica.drafts.values());
        drafts.flat_map(|draft| &draft.events)
    }
}
