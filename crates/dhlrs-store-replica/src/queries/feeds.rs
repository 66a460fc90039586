//! The status of a replica: its feeds, its peers and its clock.

use std::collections::BTreeSet;
use std::ops::Bound;

use dhlrs_clock::{STAMP_AHEAD_MS_MAX, Stamp, Time};
use dhlrs_feed::FeedId;
use dhlrs_reducer::Verdict;
use dhlrs_store_core::kinds::neighbours::Neighbours;
use dhlrs_store_core::port::long_read::{Computed, LongRead};
use dhlrs_wire::{FEED_PEERS_MAX, FEEDS_ROWS_MAX, FeedPeer, FeedRow, FeedStanding, FeedsStatus};

use crate::exchange::{Exchange, Inbound};
use crate::parts::feeds::Feeds;
use crate::replica::{Replica, reduced_at};

/// Returns a page of feeds with the current state hash.
pub(super) fn hashed_feeds(exchange: &mut Exchange<'_, '_>, after: Option<FeedId>) -> LongRead {
    let mut status = feeds_page(exchange, after);
    let hash = exchange.recorder.replica.reducer.lend_hashes();
    LongRead::new(move || {
        let (hash, hashes) = hash();
        status.state_hash = *hash.as_bytes();
        Ok(Computed::Feeds(status, hashes))
    })
}

/// Returns a page of feeds, without the state hash. Costs `O(feeds)`, plus one visit to each event of the feeds on
/// the page.
pub(super) fn feeds_page(
    exchange: &mut Exchange<'_, '_>,
    after: Option<FeedId>,
) -> Box<FeedsStatus> {
    let recorder = &mut exchange.recorder;
    recorder.drop_overtaken();
    let (replica, now) = (&*recorder.replica, recorder.now);
    let mut status = Box::new(totals(replica, exchange.inbound, recorder.cx.neighbours));
    let all = shown_feeds(replica);
    let begin = after.map_or(Bound::Unbounded, Bound::Excluded);
    let mut page = all.range((begin, Bound::Unbounded));
    let row = |feed| feed_row(replica, now, feed, replica.reducer.reduced_upto(feed));
    status.rows = page.by_ref().take(FEEDS_ROWS_MAX).map(row).collect();
    status.next = page.next().and(status.rows.last()).map(|row| row.feed);
    status
}

/// Returns the status without rows, and with zeros for the state hash. `O(feeds)`.
pub(crate) fn totals(replica: &Replica, inbound: &Inbound, neighbours: &Neighbours) -> FeedsStatus {
    let clocks = neighbours.values().filter_map(|met| met.clock_ahead_ms);
    let set = replica.feeds.set();
    let all = shown_feeds(replica);
    // Until this process has written anything, report the feed of the previous process.
    let written = &replica.own.written;
    let before = || all.iter().rfind(|feed| written.contains_key(feed)).copied();
    let events = |feed| replica.own.end_of(&replica.feeds, feed).seq;
    FeedsStatus {
        store: replica.id,
        own: replica.own.feed().or_else(before),
        state_hash: [0; 32],
        feeds: all.len() as u64,
        events: all.iter().map(events).sum(),
        drafts: replica.drafts.write_count(),
        pending_bytes: set.pending_bytes() as u64,
        is_full: set.is_full(),
        clock_ahead_ms: clocks.max_by_key(|ahead_ms| ahead_ms.unsigned_abs()),
        control: replica.membership().control_standing(),
        refused: inbound.refused_messages,
        rows: Vec::new(),
        next: None,
        peers: peers(&replica.feeds, neighbours),
    }
}

fn shown_feeds(replica: &Replica) -> BTreeSet<FeedId> {
    // This replica's feed is not in the feed set until it has signed events.
    let feeds = replica.feeds.set().frontier().map(|(feed, _)| feed);
    feeds.chain(replica.own.feed()).collect()
}

fn peers(feeds: &Feeds, neighbours: &Neighbours) -> Vec<FeedPeer> {
    let Feeds::Gossiping(anti_entropy) = feeds else {
        return Vec::new();
    };
    let peers = neighbours.iter().filter_map(|(link, met)| {
        let lag = anti_entropy.lag_of(*link)?;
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

fn feed_row(replica: &Replica, now: Time, feed: &FeedId, reduced: u64) -> FeedRow {
    let set = replica.feeds.set();
    let end = replica.own.end_of(&replica.feeds, feed);
    let state = set.state(feed);
    let is_open =
        replica.reducer.is_open(feed) && !state.as_ref().is_some_and(|state| state.is_closed);
    let standing = match set.proof(feed) {
        Some(proof) if proof.is_fork() => FeedStanding::Forked,
        None if is_open => FeedStanding::Open,
        _ => FeedStanding::Closed,
    };
    let visible_ms = reduced_at(now).saturating_add(STAMP_AHEAD_MS_MAX);
    let (stamp, mut void) = replica.reducer.history().reduced_of(feed);
    let mut future = 0;
    for stored in replica.reducer.events_of(feed, reduced) {
        match stored.verdict {
            Verdict::Void => void += 1,
            Verdict::Waits if stored.event.stamp.wall_ms() > visible_ms => future += 1,
            Verdict::Waits | Verdict::Counts => {}
        }
    }
    let signed = replica.own.written_to(feed).and_then(|own| own.signed.1);
    let signed_ms = signed.map_or(0, Stamp::wall_ms);
    let lag = match &replica.feeds {
        Feeds::Gossiping(anti_entropy) => anti_entropy.lag_behind_peers(feed),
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
