//! Read access to a replica, for drivers: its feeds, its control log and its grants.

mod drafts;
pub(crate) mod peers;

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_clock::Time;
use dhlrs_feed::{
    ControlLog, ControlRecord, FeedEnd, FeedId, FeedState, SignedRecord, TopicReplica,
};
use dhlrs_identity::PublicKey;
use dhlrs_reducer::Stored;
use dhlrs_store_core::durable::compaction_checkpoint::outline;
use dhlrs_store_core::kinds::neighbours::Neighbours;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::attribution_files::ReplicaAttributions;

use crate::parts::feeds::empty_set;
use crate::queries::attributions::attributions;
use crate::replica::Replica;
use crate::replicated::Replicated;

/// A store as a replica. Another kind of store has no feeds, drafts or grants, so its answers are empty.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaView<'a> {
    own: Option<&'a Replicated>,
    state: &'a State,
    neighbours: &'a Neighbours,
}

impl<'a> ReplicaView<'a> {
    pub const fn new(
        own: Option<&'a Replicated>,
        state: &'a State,
        neighbours: &'a Neighbours,
    ) -> Self {
        Self {
            own,
            state,
            neighbours,
        }
    }

    fn replica(self) -> Option<&'a Replica> {
        self.own.map(|own| &own.replica)
    }

    /// Whether a replica has counters, or values that were written under a policy.
    #[must_use]
    pub fn has_shares(self) -> bool {
        (self.replica()).is_some_and(|replica| replica.reducer.has_shares())
    }

    /// Returns the position of the last stored signed event in each feed. Empty for an owned store. `O(feeds)`.
    pub fn feeds_held(self) -> impl Iterator<Item = (FeedId, FeedState)> + 'a {
        let replica = self.replica().into_iter();
        replica.flat_map(|replica| replica.feeds.set().frontier())
    }

    /// Creates a replica that uses a topic as its log, and acts as a neighbour of this replica. `None`: the store is
    /// not replicated.
    #[must_use]
    pub fn topic_replica(self, now: Time) -> Option<TopicReplica> {
        let replica = self.replica()?;
        let set = empty_set(replica.id, replica.feeds.root(), replica.replication.limits);
        let verifier = Box::new(replica.replication.keys.verifier.clone());
        Some(TopicReplica::new(set, verifier, now))
    }

    /// Whether this process compacts the store's history. If so, it may drop the compacted history from a topic.
    #[must_use]
    pub fn compacts(self) -> bool {
        self.has_root_key() && self.control_log().is_some_and(ControlLog::may_append)
    }

    /// Returns a compaction point and the bytes of its checkpoint. `None`: this replica does not have the checkpoint.
    /// This call encodes all bag nodes.
    #[must_use]
    pub fn checkpoint_of(self, mark: u64) -> Option<(SignedRecord, Vec<u8>)> {
        let replica = self.replica()?;
        let record = replica.feeds.control()?.record(mark)?.clone();
        Some((record, replica.ledger().checkpoint_of(mark)?))
    }

    /// Returns the feeds that have ended, with the sequence number of the last event of each. Empty for an owned store.
    pub fn feeds_closed(self) -> impl Iterator<Item = (FeedId, u64)> + 'a {
        let replica = self.replica().into_iter();
        replica.flat_map(|replica| replica.feeds.set().closed())
    }

    /// Returns the control log. `None`: the store has no root key.
    #[must_use]
    pub fn control_log(self) -> Option<&'a ControlLog> {
        self.replica()?.feeds.control()
    }

    /// Whether the root-key node knows this key as that of a browser.
    #[must_use]
    pub fn is_browser(self, key: &PublicKey) -> bool {
        let replica = self.replica();
        replica.is_some_and(|own| own.facts.browsers.contains(key))
    }

    /// Whether the store's root key has revoked this key, as far as this replica knows.
    #[must_use]
    pub fn is_revoked(self, key: &PublicKey) -> bool {
        self.replica().is_some_and(|own| own.feeds.is_revoked(key))
    }

    /// Returns the present grant of this key, with the rest of its quota. `None`: the key never had a grant, is revoked,
    /// or has a new grant that this replica does not know yet.
    #[must_use]
    pub fn grant_of(self, key: &PublicKey) -> Option<dhlrs_feed::Capability> {
        let replica = self.replica()?;
        replica.grants.of(&replica.feeds, key)
    }

    /// Whether the newest grant of this key covers nothing outside of these paths.
    #[must_use]
    pub fn is_granted_within(self, key: &PublicKey, paths: &[dhlrs_path::Path<'_>]) -> bool {
        self.replica()
            .is_some_and(|own| own.grants.is_within(&own.feeds, key, paths))
    }

    /// Returns the sequence number of the newest control record that was applied. 0: no record was applied, or the
    /// store has no root key.
    #[must_use]
    pub fn reduced_control(self) -> u64 {
        let replica = self.replica();
        replica.map_or(0, |replica| replica.reducer.control_number())
    }

    /// Returns this replica's newest compaction point, and a flag. The flag is true if the local compaction result
    /// matches the result that the root key has signed. `None`: there is no compaction point yet, or this replica keeps
    /// the whole history. This call encodes all bag nodes.
    #[must_use]
    pub fn agrees_with_compaction(self) -> Option<(u64, bool)> {
        let replica = self.replica()?;
        let mark = replica.reducer.mark();
        let record = replica.feeds.control()?.record(mark)?;
        let ControlRecord::Mark { hash, .. } = record.record() else {
            return None;
        };
        let own = outline(&replica.ledger().checkpoint_of(mark)?)?;
        Some((mark, own.hash().as_bytes() == hash))
    }

    /// Returns the size of the stored signed event batches in bytes. An empty replica would have to receive this many
    /// bytes.
    #[must_use]
    pub fn run_bytes(self) -> u64 {
        let replica = self.replica();
        replica.map_or(0, |replica| replica.runs.bytes as u64)
    }

    /// Returns the end up to which each feed was applied to the tree. These are the events that
    /// the state hash covers. `O(feeds)`.
    #[must_use]
    pub fn reduced(self) -> BTreeMap<FeedId, FeedEnd> {
        let replica = self.replica();
        replica.map_or_else(BTreeMap::new, |replica| replica.reducer.frontier())
    }

    /// Returns the stored events of a feed in their order, each with its verdict.
    pub fn events_of(self, feed: &'a FeedId) -> impl Iterator<Item = Stored<'a>> {
        let replica = self.replica().into_iter();
        replica.flat_map(move |replica| replica.reducer.events_of(feed, 0))
    }

    #[must_use]
    pub fn awaits_feed(self) -> bool {
        self.replica()
            .is_some_and(|own| own.membership().awaits_feed().is_some())
    }

    #[must_use]
    pub fn has_root_key(self) -> bool {
        self.replica()
            .is_some_and(|own| own.replication.keeper.is_some())
    }

    /// Returns the other authors for which the root-key node's next compaction waits. `O(feeds)`.
    #[must_use]
    pub fn delaying_compaction(self) -> Vec<PublicKey> {
        let Some(replica) = self
            .replica()
            .filter(|own| own.reducer.compaction().wants_compaction())
        else {
            return Vec::new();
        };
        let ledger = replica.ledger();
        let log = ledger.writable_log();
        let awaited = log.map(|(_, log, _)| ledger.blocking_feeds(&ledger.compaction_ends(log)));
        let authors = BTreeSet::from_iter(awaited.iter().flatten().map(|feed| feed.author));
        Vec::from_iter(authors.into_iter().filter(|author| *author != ledger.key))
    }

    /// Whether a replica accepts writes now, at least as drafts.
    #[must_use]
    pub fn accepts_writes(self) -> bool {
        let state = self.state;
        let Some(replica) = self.replica().filter(|_| state.is_open()) else {
            return false;
        };
        let membership = replica.membership();
        state.saves_drafts && self.awaits_feed()
            || (membership.may_write(&state.config.name, &state.head.bag, &[])).is_ok()
    }

    /// Whether this replica collects the attributions of other authors.
    #[must_use]
    pub fn collects_attributions(self) -> bool {
        let attributions = &self.state.attributions;
        attributions.is_shared && attributions.source.is_some() && self.replica().is_some()
    }

    /// Returns the attribution files, and the timestamp of each other author's newest event. `O(feeds)`. `None`: the
    /// store [collects](Self::collects_attributions) nothing.
    #[must_use]
    pub fn wanted_attributions(self) -> Option<(ReplicaAttributions, BTreeMap<PublicKey, u64>)> {
        let replica = self.replica().filter(|_| self.collects_attributions())?;
        let mut newest = BTreeMap::new();
        for feed in replica.reducer.frontier().keys() {
            let last = newest.entry(feed.author).or_default();
            *last = replica
                .reducer
                .history()
                .reduced_of(feed)
                .0
                .to_bits()
                .max(*last);
        }
        newest.remove(&replica.key());
        let source = self.state.attributions.source.clone()?;
        Some((attributions(replica, source), newest))
    }
}
