//! The root-key node's view of the control log: the next record that it writes, and the checkpoints of its compaction
//! points.

use dhlrs_clock::Time;
use dhlrs_feed::{
    Capability, CloseReason, ControlLog, ControlRecord, FeedEnd, FeedId, FeedSet, SignedRecord,
};
use dhlrs_identity::PublicKey;
use dhlrs_reducer::Reducer;
use dhlrs_store_core::config::ControlKeeper;
use dhlrs_store_core::durable::compaction_checkpoint::join;

use crate::parts::feeds::Feeds;
use crate::parts::grants::Grants;
use crate::parts::local_facts::LocalFacts;

/// Minimum lifetime of a feed in ms before its author may get a new one. Otherwise two processes with the same key
/// would keep taking the feed from each other, at a cost of two records each time.
const FEED_MS_MIN: u64 = 10_000;
/// The number of feeds that an author may receive before the wait for a new feed starts to grow. The wait for each
/// further feed grows by [`FEED_MS_MIN`], because the number of feeds is limited.
const FEEDS_AT_ONCE: u64 = 8;
/// Compaction waits for one new event per this many bag nodes. Compaction visits every bag node, so a large store waits
/// for more events.
const NODES_AN_EVENT: u64 = 4;
/// The maximum number of feeds that a compaction point lists, so that it fits into one topic record. The next
/// compaction point lists the remaining feeds.
const LISTED_FEEDS_MAX: usize = 6_000;
/// The default time in ms after which an absent browser is evicted: 30 days. A browser that loses its data tells nobody.
const BROWSER_ABSENCE_MS_MAX: u64 = 30 * 86_400_000;

/// The parts of a replica that decide the next control record.
pub(crate) struct Ledger<'a> {
    /// The author of own events.
    pub(crate) key: PublicKey,
    /// The root-key node's configuration. `None`: this process lacks the root key.
    pub(crate) keeper: Option<&'a ControlKeeper>,
    pub(crate) feeds: &'a Feeds,
    pub(crate) reducer: &'a Reducer,
    pub(crate) grants: &'a Grants,
    pub(crate) facts: &'a LocalFacts,
}

impl Ledger<'_> {
    /// Returns the feeds, the control log and the root-key node's configuration. `None`: this process may not append to
    /// the control log, or has not applied all control records yet.
    pub(crate) fn writable_log(&self) -> Option<(&FeedSet, &ControlLog, &ControlKeeper)> {
        let keeper = self.keeper?;
        let set = self.feeds.set();
        let log = set.control().filter(|log| log.may_append())?;
        (self.reducer.control_number() == log.number()).then_some((set, log, keeper))
    }

    /// Returns the control record, if any, that must be written before the next compaction point. The record opens our
    /// feed, closes a forked feed, or answers a feed request.
    pub(crate) fn due_record(&self, now: Time) -> Option<ControlRecord> {
        let (set, log, _) = self.writable_log()?;
        // The root key may have moved to a process that has no feed yet.
        if self.feeds.newest_grant(&self.key).is_none() {
            return Some(ControlRecord::Open {
                author: self.key,
                capability: Capability::default(),
                nonce: 0,
            });
        }
        let is_open = |feed: &FeedId| log.grant(feed).is_some_and(|grant| grant.close.is_none());
        let mut forked = set.proofs().filter(|proof| is_open(proof.feed()));
        if let Some(proof) = forked.next() {
            let fork = Some(proof.close_at());
            return Some(self.closing_record(proof.feed(), fork, CloseReason::Forked));
        }
        log.asks()
            .find_map(|ask| self.answer_feed_request(now, &ask.author, ask.nonce))
    }

    /// Returns the next record that answers a feed request: first a record that closes the author's current feed, then
    /// a record that opens a new feed. `None`: the author has to wait.
    fn answer_feed_request(
        &self,
        now: Time,
        author: &PublicKey,
        nonce: u64,
    ) -> Option<ControlRecord> {
        let set = self.feeds.set();
        let log = set.control()?;
        let (feed, grant) = self.feeds.newest_grant(author)?;
        let is_by_root = grant.close.is_some_and(|close| {
            matches!(close.why, CloseReason::Evicted | CloseReason::Capability)
        });
        let opened = log.record(feed.epoch.number());
        let age_ms = opened.and_then(|record| now.wall_ms.checked_sub(record.claim().wall_ms));
        let feeds = log.grants_of(author).count() as u64;
        let least_ms = FEED_MS_MIN * feeds.saturating_sub(FEEDS_AT_ONCE).max(1);
        let waits = !is_by_root && *author != self.key;
        if waits && age_ms.is_some_and(|age_ms| age_ms < least_ms) {
            return None;
        }
        if grant.close.is_none() {
            return Some(self.closing_record(feed, None, CloseReason::Restored));
        }
        let left = || Capability {
            feed_bytes_max: set.bytes_left(feed),
            ..grant.capability.clone()
        };
        let promised = self.grants.promised.get(author);
        Some(ControlRecord::Open {
            author: *author,
            capability: promised.cloned().unwrap_or_else(left),
            nonce,
        })
    }

    /// Returns the record that closes a feed. All of the feed's events that the root-key node has applied to the tree
    /// stay valid.
    pub(crate) fn closing_record(
        &self,
        feed: &FeedId,
        fork: Option<u64>,
        why: CloseReason,
    ) -> ControlRecord {
        ControlRecord::Close {
            feed: *feed,
            end: self.reduced_end(feed),
            fork,
            why,
        }
    }

    fn reduced_end(&self, feed: &FeedId) -> Option<FeedEnd> {
        let reduced = self.reducer.reduced_upto(feed);
        self.feeds.set().end_upto(feed, reduced)
    }

    /// Whether the root-key node is the only author with an open feed.
    pub(crate) fn is_alone(&self, log: &ControlLog) -> bool {
        log.grants()
            .all(|(feed, grant)| grant.close.is_some() || feed.author == self.key)
    }

    /// Returns the feed ends that a compaction point would list now. For our own feed, only events that another replica
    /// also has are included. Otherwise, if the root-key node's disk were lost, no replica would have the events needed
    /// to apply the compaction point.
    pub(crate) fn compaction_ends(&self, log: &ControlLog) -> Vec<(FeedId, FeedEnd)> {
        let set = self.feeds.set();
        let own = (!self.is_alone(log)).then_some(self.key);
        let ends = log.grants().filter_map(|(feed, grant)| {
            let end = match self.feeds {
                Feeds::Gossiping(anti_entropy) if Some(feed.author) == own => {
                    let heard = anti_entropy.acknowledged_upto(feed);
                    set.end_upto(feed, self.reducer.reduced_upto(feed).min(heard))?
                }
                _ => self.reduced_end(feed)?,
            };
            let before = grant.marked.map_or(0, |marked| marked.seq);
            (end.seq > before).then_some((*feed, end))
        });
        ends.take(LISTED_FEEDS_MAX).collect()
    }

    /// Returns the feeds that block a compaction point at `ends`. A feed blocks compaction if its author has not
    /// acknowledged the last compaction point. A feed also blocks compaction if one of its signed batches is only
    /// partly applied, and other events depend on that batch.
    pub(crate) fn blocking_feeds(&self, ends: &[(FeedId, FeedEnd)]) -> Vec<FeedId> {
        let mut feeds = self.reducer.compaction().unacknowledged(ends);
        feeds.extend(self.reducer.compaction().leaned_on(ends));
        feeds
    }

    /// Whether a compaction point is due, based on the number of events or the time since the last compaction point.
    /// The store has `nodes` bag nodes. During the cool-down after a compaction, only the time is considered.
    pub(crate) fn is_compaction_due(
        &self,
        nodes: u64,
        has_cooled_down: bool,
        since_ms: u64,
    ) -> bool {
        let Some(keeper) = self.keeper else {
            return false;
        };
        let events = self.reducer.compaction().events_since_compaction();
        let much = keeper.mark_events.max(nodes / NODES_AN_EVENT);
        (events >= much && has_cooled_down || since_ms >= keeper.mark_interval_ms)
            && self.reducer.compaction().wants_compaction()
    }

    /// Returns the time in ms since the newest compaction point, or else since the first control record. `None`: there is
    /// no record, or the clock has gone back.
    pub(crate) fn since_compaction_ms(&self, now: Time) -> Option<u64> {
        let (_, log, _) = self.writable_log()?;
        let record = log.record(self.reducer.mark().max(1))?;
        now.wall_ms.checked_sub(record.claim().wall_ms)
    }

    /// Returns the record that closes a feed that has delayed the next compaction point for too long. `None`: the
    /// awaited feeds still have time to acknowledge the last compaction point.
    pub(crate) fn eviction(&self, now: Time, blocking: &[FeedId]) -> Option<ControlRecord> {
        let (_, log, keeper) = self.writable_log()?;
        let most_ms = |feed: &FeedId| {
            // In a store without an admin, nobody else would evict the key that the node had before a restore.
            let expires = keeper.adopts_by_itself || self.facts.browsers.contains(&feed.author);
            let default_ms = expires.then_some(BROWSER_ABSENCE_MS_MAX);
            keeper.evict_after_ms.or(default_ms)
        };
        let mark = self.reducer.compaction().awaited_mark().unwrap_or(0);
        // A feed that was opened after the compaction point has had less time to acknowledge it.
        let waited_ms = |feed: &FeedId| {
            let since = log.record(mark.max(feed.epoch.number()));
            let since = since.map(SignedRecord::claim);
            since.map_or(0, |claim| now.wall_ms.saturating_sub(claim.wall_ms))
        };
        let mut others = blocking.iter().filter(|feed| feed.author != self.key);
        let absent = others.find(|feed| most_ms(feed).is_some_and(|ms| waited_ms(feed) >= ms))?;
        Some(self.closing_record(absent, None, CloseReason::Evicted))
    }

    /// Returns the feed data for the checkpoint of a compaction point at `ends`, assuming that the point is the next
    /// control record. `None`: this process may not write that compaction point.
    pub(crate) fn feeds_of_next_checkpoint(&self, ends: &[(FeedId, FeedEnd)]) -> Option<Vec<u8>> {
        let (set, log, _) = self.writable_log()?;
        set.mark_base(log.number() + 1, ends).ok()
    }

    /// Returns the checkpoint of a compaction point. `None`: this replica does not have it.
    pub(crate) fn checkpoint_of(&self, mark: u64) -> Option<Vec<u8>> {
        let feeds = self.feeds_of_checkpoint(mark)?;
        Some(join(&feeds, &self.reducer.checkpoint_at(mark)?.ok()?))
    }

    /// Returns the feeds' part of the checkpoint of a compaction point. `None`: this replica does not have it.
    pub(crate) fn feeds_of_checkpoint(&self, mark: u64) -> Option<Vec<u8>> {
        let set = self.feeds.set();
        let record = set.control()?.record(mark).map(SignedRecord::record)?;
        let ControlRecord::Mark { ends, .. } = record else {
            return None;
        };
        set.mark_base(mark, ends).ok()
    }
}
