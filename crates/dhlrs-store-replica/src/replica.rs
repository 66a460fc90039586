//! A replica: the state that is rebuilt from a replicated store's log, apart from sessions and forwards.
//!
//! `dhlrs-reducer` turns events into a tree, and `dhlrs-feed` exchanges them with peers. This module decides the order:
//! events are logged, then the reducer turns them into changes, then the changes are applied to the tree. The order is
//! the same when the log is read again.

pub(crate) mod merging;
pub(crate) mod recovery;
pub(crate) mod writing;

use std::collections::{BTreeSet, VecDeque};

use dhlrs_bag::Bag;
use dhlrs_clock::{HybridClock, Time, WALL_MS_MAX};
use dhlrs_feed::{Event, EventId, FeedId, FeedLinkId, StoreId};
use dhlrs_identity::PublicKey;
use dhlrs_policy::Policies;
use dhlrs_reducer::Reducer;
use dhlrs_store_core::config::{Config, Replication};
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::durable::replica::LocalFact;
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::port::memory::Footprint;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::head::Head;
use dhlrs_wire::{HistoryCursor, Refusal};

use crate::ledger::Ledger;
use crate::membership::Membership;
use crate::parts::drafts::DraftSet;
use crate::parts::feeds::{Feeds, empty_set};
use crate::parts::grants::{CallerGrant, Grants};
use crate::parts::local_facts::LocalFacts;
use crate::parts::own_feeds::OwnFeeds;
use crate::parts::shares::Shares;
use crate::parts::stored_runs::StoredRuns;

/// One process's replica of a replicated store.
///
/// All signed batches stay in memory in wire format, about 12 bytes for a small event. The reducer's data for each
/// event needs additional memory. In a store with a root key, only the history after the second-newest compaction point
/// is kept. Without a root key, nothing is compacted.
#[derive(Debug)]
pub struct Replica {
    pub(crate) id: StoreId,
    pub(crate) replication: Replication,
    pub(crate) reducer: Reducer,
    pub(crate) clock: HybridClock,
    pub(crate) feeds: Feeds,
    pub(crate) own: OwnFeeds,
    pub(crate) runs: StoredRuns,
    pub(crate) drafts: DraftSet,
    pub(crate) grants: Grants,
    pub(crate) shares: Shares,
    pub(crate) facts: LocalFacts,
    /// Feeds with a gap in the log: a logged batch of events does not follow the last stored batch. Neighbours resend
    /// the missing batches.
    pub(crate) broken: BTreeSet<FeedId>,
    /// The part of a compaction point's checkpoint that has arrived so far.
    pub(crate) arriving: Vec<u8>,
    /// Events that are stored but not yet applied to the tree. The next
    /// [steps](dhlrs_store_core::durable::record::Merged::Step) apply them. The queue is empty at the end of each commit group.
    unreduced: VecDeque<(Event, EventId)>,
    /// The step that the last merge has applied. `None`: it has applied all events that were ready.
    pub(crate) last_step: Option<dhlrs_reducer::DeliveryStep>,
}

impl Replica {
    pub fn new(id: StoreId, root: Option<PublicKey>, mut replication: Replication) -> Self {
        // A process may hold the root key of only some of its stores.
        let keeper = replication.keeper.take();
        replication.keeper = keeper.filter(|keeper| Some(keeper.signer.public_key()) == root);
        let set = empty_set(id, root, replication.limits);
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
            own: OwnFeeds {
                may_miss_deps: true,
                ..OwnFeeds::default()
            },
            runs: StoredRuns::new(id),
            drafts: DraftSet::default(),
            grants: Grants::default(),
            shares: Shares::default(),
            facts: LocalFacts::default(),
            broken: BTreeSet::new(),
            arriving: Vec::new(),
            unreduced: VecDeque::new(),
            last_step: None,
        }
    }

    pub(crate) fn membership(&self) -> Membership<'_> {
        Membership {
            id: self.id,
            key: self.key(),
            replication: &self.replication,
            feeds: &self.feeds,
            reducer: &self.reducer,
            own: &self.own,
        }
    }

    pub(crate) fn ledger(&self) -> Ledger<'_> {
        Ledger {
            key: self.key(),
            keeper: self.replication.keeper.as_ref(),
            feeds: &self.feeds,
            reducer: &self.reducer,
            grants: &self.grants,
            facts: &self.facts,
        }
    }

    /// Checks that the log belongs to the store with the configured name and root key.
    pub fn check_id(&self, config: &Config) -> Result<(), StoreError> {
        if self.id == config.store_id() {
            return Ok(());
        }
        let what = match self.feeds.root() {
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

    /// The author of own events. It differs from the key of the process only while the log is read.
    pub(crate) fn key(&self) -> PublicKey {
        let last = self.facts.authors.last().copied();
        last.unwrap_or_else(|| self.replication.first_author())
    }

    pub(crate) fn is_rooted(&self) -> bool {
        self.feeds.is_rooted()
    }

    pub(crate) fn caller_grant(&self, caller: &Caller) -> Result<Option<CallerGrant>, Refusal> {
        self.grants.of_caller(&self.feeds, self.key(), caller)
    }

    /// Checks that this process has a feed, or may begin one.
    pub fn check_feeds(&self) -> Result<(), Refusal> {
        self.membership().check_feeds()
    }

    pub const fn id(&self) -> StoreId {
        self.id
    }

    pub const fn reducer(&self) -> &Reducer {
        &self.reducer
    }

    pub const fn retains_all(&self) -> bool {
        self.replication.retains_all
    }

    pub const fn run_bytes(&self) -> usize {
        self.runs.bytes
    }

    /// Returns the first and the last local event since [`clear_appended`](Self::clear_appended).
    pub const fn appended(&self) -> Option<(HistoryCursor, HistoryCursor)> {
        self.own.appended
    }

    pub const fn clear_appended(&mut self) {
        self.own.appended = None;
    }

    /// Whether one of these neighbours has reported that it has events which this replica lacks.
    pub fn lacks_events<'a>(&self, links: impl IntoIterator<Item = &'a FeedLinkId>) -> bool {
        let Feeds::Gossiping(anti_entropy) = &self.feeds else {
            return false;
        };
        // Neighbours without the store have no lag.
        let lags = links.into_iter().map(|link| anti_entropy.lag_of(*link));
        let mut known = lags.flatten().filter(|lag| lag.is_known).peekable();
        let has_heard = known.peek().is_some();
        known.any(|lag| lag.ahead > 0) || has_heard && !anti_entropy.has_all_of_a_peer()
    }

    /// Whether a neighbour is delivering old events, and has more of them.
    pub fn is_catching_up(&self) -> bool {
        matches!(&self.feeds, Feeds::Gossiping(anti_entropy) if anti_entropy.is_catching_up())
    }

    /// Returns a hash of the replica's visible tree, and of the events that the replica has applied.
    pub fn state_hash(&mut self) -> [u8; 32] {
        *self.reducer.state_hash().as_bytes()
    }

    /// Whether `feed` is our current feed, or a former feed of ours with stored event batches from sequence number
    /// `seq` onwards.
    pub(crate) fn has_own_above(&self, feed: &FeedId, seq: u64) -> bool {
        let runs = self.runs.by_feed.get(feed);
        let has_more = || runs.is_some_and(|runs| runs.range(seq..).next().is_some());
        self.own.written_to(feed).is_some() || feed.author == self.key() && has_more()
    }

    pub(crate) fn has_own_drafts(&self) -> bool {
        self.drafts.pending.keys().any(|id| self.own.wrote(id))
    }

    /// Returns the timestamp of the oldest event that survived compaction. `None`: there has been no compaction, so peers
    /// may resend any event.
    pub fn compacted_before(&self) -> Option<u64> {
        let reducer = &self.reducer;
        (reducer.mark() > 0).then(|| {
            let feeds = reducer.frontier().into_keys();
            let oldest =
                feeds.filter_map(|feed| Some(reducer.events_of(&feed, 0).next()?.event.stamp));
            oldest.min().unwrap_or(self.clock.last()).to_bits()
        })
    }

    pub(crate) fn footprint(&self, bag: &Bag) -> Footprint {
        Footprint {
            // After a restart, the reducer has its own copies of the values.
            data_bytes: 2 * bag.memory_bytes()
                + self.reducer.memory_bytes()
                + self.runs.memory_bytes as u64,
            reserve_bytes: self.reducer.reserve_bytes(bag.len()),
            window_bytes: 0,
        }
    }

    pub(crate) fn log_fact(&mut self, state: &mut State, fact: LocalFact) {
        state.log(&Record::Fact(fact.clone()));
        self.take_fact(fact);
    }

    fn take_fact(&mut self, fact: LocalFact) {
        match fact {
            LocalFact::CaughtUp(has) => self.facts.has_caught_up = Some(has),
            LocalFact::Repeated { node, stamp, value } => {
                // A later write of this replica must rank after the repetition, whatever the clock says then.
                self.clock.raise(stamp);
                self.facts.repeats.insert(node, (stamp, value));
            }
            LocalFact::Browser(author) => _ = self.facts.browsers.insert(author),
            LocalFact::Author(key) => {
                // The feeds of the former key are now those of another author.
                (self.own.current, self.own.unheard, self.own.left) = (None, None, None);
                self.facts.authors.push(key);
            }
        }
    }
}

/// Returns the wall-clock time to use when applying events, in ms. It is clamped to `WALL_MS_MAX`, so that a wrong
/// clock cannot hold events back for ever.
pub(crate) fn reduced_at(now: Time) -> u64 {
    now.wall_ms.min(WALL_MS_MAX)
}
