//! The status of a replica: its feeds, its peers and its clock.

use std::collections::BTreeSet;
use std::ops::Bound;

use dhlrs_clock::{STAMP_AHEAD_MS_MAX, Stamp, Time};
use dhlrs_feed::{FeedEnd, FeedId};
use dhlrs_reducer::Verdict;
use dhlrs_store_core::kinds::neighbours::Neighbours;
use dhlrs_store_core::port::long_read::{Computed, LongRead};
use dhlrs_store_core::state::State;
use dhlrs_wire::{FEED_PEERS_MAX, FEEDS_ROWS_MAX, FeedPeer, FeedRow, FeedStanding, FeedsStatus};

use crate::replica::{Feeds, Replica, reduced_at};
use crate::replicated::{ReplicaContext, Replicated};

impl Replicated {
    /// Returns a page of feeds with the current state hash.
    pub(super) fn hashed_feeds(
        &mut self,
        cx: &ReplicaContext<'_>,
        now: Time,
        after: Option<FeedId>,
    ) -> LongRead {
        let mut status = self.feeds_page(cx, now, after);
        let hash = self.replica.reducer.lend_hashes();
        LongRead::new(move || {
            let (hash, hashes) = hash();
            status.state_hash = *hash.as_bytes();
            Ok(Computed::Feeds(status, hashes))
        })
    }

    /// Returns a page of feeds, without the state hash. Costs `O(feeds)`, plus one visit to each event of the feeds on
    /// the page.
    pub(super) fn feeds_page(
        &mut self,
        cx: &ReplicaContext<'_>,
        now: Time,
        after: Option<FeedId>,
    ) -> Box<FeedsStatus> {
        let mut status = Box::new(self.totals(cx.state, cx.neighbours));
        let all = self.replica.shown_feeds();
        let begin = after.map_or(Bound::Unbounded, Bound::Excluded);
        let mut page = all.range((begin, Bound::Unbounded));
        let row = |feed| {
            self.replica
                .feed_row(now, feed, self.replica.reducer.reduced_upto(feed))
        };
        status.rows = page.by_ref().take(FEEDS_ROWS_MAX).map(row).collect();
        status.next = page.next().and(status.rows.last()).map(|row| row.feed);
        status
    }

    /// Returns the status without rows, and with zeros for the state hash. `O(feeds)`.
    pub fn totals(&mut self, state: &State, neighbours: &Neighbours) -> FeedsStatus {
        self.drop_overtaken(state);
        let clocks = neighbours.values().filter_map(|met| met.clock_ahead_ms);
        let replica = &self.replica;
        let set = replica.feeds.set();
        let all = replica.shown_feeds();
        // Until this process has written anything, report the feed of the previous process.
        let before = || all.iter().rfind(|feed| replica.written.contains_key(feed));
        let own = replica.own.as_ref().map(|own| own.writer.feed());
        FeedsStatus {
            store: replica.id,
            own: own.or_else(before).copied(),
            state_hash: [0; 32],
            feeds: all.len() as u64,
            events: all.iter().map(|feed| replica.held(feed).seq).sum(),
            drafts: replica.drafts.values().map(|draft| draft.count()).sum(),
            pending_bytes: set.pending_bytes() as u64,
            is_full: set.is_full(),
            clock_ahead_ms: clocks.max_by_key(|ahead_ms| ahead_ms.unsigned_abs()),
            control: replica.control_standing(),
            refused: self.refused_gossip,
            rows: Vec::new(),
            next: None,
            peers: replica.peers(neighbours),
        }
    }
}

impl Replica {
    fn shown_feeds(&self) -> BTreeSet<FeedId> {
        // This replica's feed is not in the feed set until it has signed events.
        let own = self.own.as_ref().map(|own| *own.writer.feed());
        self.feeds
            .set()
            .frontier()
            .map(|(feed, _)| feed)
            .chain(own)
            .collect()
    }

    fn peers(&self, neighbours: &Neighbours) -> Vec<FeedPeer> {
        let Feeds::Gossiping(machine) = &self.feeds else {
            return Vec::new();
        };
        let peers = neighbours.iter().filter_map(|(link, met)| {
            let lag = machine.lag_of(*link)?;
            Some(FeedPeer {
                node: met.neighbour.node.clone(),
                key: met.neighbour.key,
                is_known: lag.is_known,
                ahead: lag.ahead,
                behind: lag.behind,
            })
        });
        peers.take(FEED_PEERS_MAX).collect()
    }

    /// For each of this replica's feeds, returns the last event that a current or former peer of this process has
    /// acknowledged. 0: no event is acknowledged.
    pub(crate) fn confirmed_ends(&self) -> impl Iterator<Item = (FeedId, u64)> {
        self.written.keys().map(|feed| {
            let now = match &self.feeds {
                Feeds::Gossiping(machine) => machine.heard_upto(feed),
                Feeds::Reading(_) => 0,
            };
            let before = self.confirmed.get(feed).copied().unwrap_or(0);
            (*feed, now.max(before))
        })
    }

    /// Returns the number of local events that no peer of this process has acknowledged.
    pub(crate) fn unconfirmed(&self) -> u64 {
        let ends = self.confirmed_ends();
        ends.map(|(feed, end)| self.held(&feed).seq.saturating_sub(end))
            .sum()
    }

    /// Returns the end of a feed, including local events that are not signed yet or that no neighbour has heard of.
    fn held(&self, feed: &FeedId) -> FeedEnd {
        let own = self.written_to(feed);
        own.map_or_else(|| self.feeds.set().head(feed), |own| own.writer.head())
    }

    fn feed_row(&self, now: Time, feed: &FeedId, reduced: u64) -> FeedRow {
        let set = self.feeds.set();
        let end = self.held(feed);
        let state = set.state(feed);
        let is_open =
            self.reducer.is_open(feed) && !state.as_ref().is_some_and(|state| state.is_closed);
        let standing = match set.proof(feed) {
            Some(proof) if proof.is_fork() => FeedStanding::Forked,
            None if is_open => FeedStanding::Open,
            _ => FeedStanding::Closed,
        };
        let visible_ms = reduced_at(now).saturating_add(STAMP_AHEAD_MS_MAX);
        let (stamp, mut void) = self.reducer.reduced_of(feed);
        let mut future = 0;
        for stored in self.reducer.events_of(feed, reduced) {
            match stored.verdict {
                Verdict::Void => void += 1,
                Verdict::Waits if stored.event.stamp.wall_ms() > visible_ms => future += 1,
                Verdict::Waits | Verdict::Counts => {}
            }
        }
        let signed = self.written_to(feed).and_then(|own| own.signed.1);
        let signed_ms = signed.map_or(0, Stamp::wall_ms);
        let lag = match &self.feeds {
            Feeds::Gossiping(machine) => machine.lag_behind_peers(feed),
            Feeds::Reading(_) => 0,
        };
        FeedRow {
            feed: *feed,
            held: end.seq,
            reduced,
            head: end.id,
            stamp,
            lag,
            standing,
            future,
            void,
            wall_ms: state.map_or(0, |state| state.wall_ms).max(signed_ms),
        }
    }
}
