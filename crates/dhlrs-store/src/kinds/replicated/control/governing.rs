//! The decisions of the root: which control record it writes next.

use dhlrs_clock::Time;
use dhlrs_feed::{
    Capability, CloseReason, ControlLog, ControlRecord, FeedEnd, FeedId, FeedSet, SignedRecord,
};
use dhlrs_identity::PublicKey;

use crate::config::ControlKeeper;
use crate::kinds::replicated::control::membership::newest_grant;
use crate::kinds::replicated::replica::{Feeds, Replica};

/// The shortest life of a feed before its author may have another one, in ms. Without it, two processes with one key would
/// take the feed from each other for ever, at the cost of two records each time.
const FEED_MS_MIN: u64 = 10_000;
/// Feeds that an author may have before it has to wait longer. The wait for each further feed grows by [`FEED_MS_MIN`],
/// because the number of feeds is limited.
const FEEDS_AT_ONCE: u64 = 8;
/// Bag nodes for each event that a Mark compacts. A Mark looks at every bag node, so a large store waits for more events.
const NODES_AN_EVENT: u64 = 4;
/// The most feeds that a Mark lists, so that it fits a record of a topic. The next Mark lists the others.
const LISTED_FEEDS_MAX: usize = 6_000;

impl Replica {
    /// The feeds, the control log and the root's configuration. `None`: this process may not add to the log, or has not
    /// reduced all of it.
    pub(crate) fn governed(&self) -> Option<(&FeedSet, &ControlLog, &ControlKeeper)> {
        let keeper = self.replication.keeper.as_ref()?;
        let set = self.feeds.set();
        let log = set.control().filter(|log| log.may_append())?;
        (self.reducer.control_number() == log.number()).then_some((set, log, keeper))
    }

    /// The control record that has to be written before any Mark. It opens the own feed, ends a forked one, or answers a
    /// request for a feed. `None`: there is none.
    pub(crate) fn owed_record(&self, now: Time) -> Option<ControlRecord> {
        let (set, log, _) = self.governed()?;
        // The root key may have moved to a process that has no feed yet.
        if newest_grant(set, &self.key()).is_none() {
            return Some(ControlRecord::Open {
                author: self.key(),
                capability: Capability::default(),
                nonce: 0,
            });
        }
        let is_open = |feed: &FeedId| log.grant(feed).is_some_and(|grant| grant.close.is_none());
        let mut forked = set.proofs().filter(|proof| is_open(proof.feed()));
        if let Some(proof) = forked.next() {
            let fork = Some(proof.close_at());
            return Some(self.close(proof.feed(), fork, CloseReason::Forked));
        }
        log.asks()
            .find_map(|ask| self.answer(now, &ask.author, ask.nonce))
    }

    /// The answer to a request for a feed: first the end of the author's present feed, then a new one. `None`: the author
    /// has to wait.
    fn answer(&self, now: Time, author: &PublicKey, nonce: u64) -> Option<ControlRecord> {
        let set = self.feeds.set();
        let log = set.control()?;
        let (feed, grant) = newest_grant(set, author)?;
        let is_by_root = grant.close.is_some_and(|close| {
            matches!(close.why, CloseReason::Evicted | CloseReason::Capability)
        });
        let opened = log.record(feed.epoch.number());
        let age_ms = opened.and_then(|record| now.wall_ms.checked_sub(record.claim().wall_ms));
        let feeds = log.grants_of(author).count() as u64;
        let least_ms = FEED_MS_MIN * feeds.saturating_sub(FEEDS_AT_ONCE).max(1);
        let waits = !is_by_root && *author != self.key();
        if waits && age_ms.is_some_and(|age_ms| age_ms < least_ms) {
            return None;
        }
        if grant.close.is_none() {
            return Some(self.close(feed, None, CloseReason::Restored));
        }
        let left = || Capability {
            feed_bytes_max: set.bytes_left(feed),
            ..grant.capability.clone()
        };
        Some(ControlRecord::Open {
            author: *author,
            capability: self.promised.get(author).cloned().unwrap_or_else(left),
            nonce,
        })
    }

    /// The record that ends a feed. Everything that the root has reduced of the feed stays valid.
    pub(crate) fn close(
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

    /// Whether the root is the only author with an open feed.
    pub(crate) fn is_alone(&self, log: &ControlLog) -> bool {
        log.grants()
            .all(|(feed, grant)| grant.close.is_some() || feed.author == self.key())
    }

    /// The ends that a Mark would list now. Of the own feed, these are only events that another replica has too. If the
    /// root's disk were lost, no replica could reduce a Mark that lists others.
    pub(crate) fn mark_ends(&self, log: &ControlLog) -> Vec<(FeedId, FeedEnd)> {
        let set = self.feeds.set();
        let own = (!self.is_alone(log)).then(|| self.key());
        let ends = log.grants().filter_map(|(feed, grant)| {
            let end = match &self.feeds {
                Feeds::Gossiping(machine) if Some(feed.author) == own => {
                    let heard = machine.heard_upto(feed);
                    set.end_upto(feed, self.reducer.reduced_upto(feed).min(heard))?
                }
                _ => self.reduced_end(feed)?,
            };
            let before = grant.marked.map_or(0, |marked| marked.seq);
            (end.seq > before).then_some((*feed, end))
        });
        ends.take(LISTED_FEEDS_MAX).collect()
    }

    /// The feeds that a Mark with these ends has to wait for: those that have not acknowledged the last Mark, and those with
    /// a partly reduced run on which other events depend.
    pub(crate) fn awaited(&self, ends: &[(FeedId, FeedEnd)]) -> Vec<FeedId> {
        let mut feeds = self.reducer.unacknowledged(ends);
        feeds.extend(self.reducer.leaned_on(ends));
        feeds
    }

    /// Whether a Mark is due, by the number of events since the last one or by its age. The store has `nodes` bag nodes. Unless
    /// the root is rested, only the age counts.
    pub(crate) fn has_much_to_mark(&self, nodes: u64, is_rested: bool, since_ms: u64) -> bool {
        let Some(keeper) = &self.replication.keeper else {
            return false;
        };
        let events = self.reducer.events_since_mark();
        let much = keeper.mark_events.max(nodes / NODES_AN_EVENT);
        (events >= much && is_rested || since_ms >= keeper.mark_interval_ms)
            && self.reducer.wants_mark()
    }

    /// The end of a feed that has delayed the next Mark for too long. `None`: these feeds may still acknowledge the last Mark.
    pub(crate) fn eviction(&self, now: Time, waits_for: &[FeedId]) -> Option<ControlRecord> {
        let (_, log, keeper) = self.governed()?;
        let most_ms = keeper.evict_after_ms?;
        let mark = self.reducer.awaited_mark().unwrap_or(0);
        // A feed that was opened after the Mark has had less time to acknowledge it.
        let waited_ms = |feed: &FeedId| {
            let since = log.record(mark.max(feed.epoch.number()));
            let since = since.map(SignedRecord::claim);
            since.map_or(0, |claim| now.wall_ms.saturating_sub(claim.wall_ms))
        };
        let mut others = waits_for.iter().filter(|feed| feed.author != self.key());
        let absent = others.find(|feed| waited_ms(feed) >= most_ms)?;
        Some(self.close(absent, None, CloseReason::Evicted))
    }
}
