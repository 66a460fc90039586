//! The order in which feeds are sent to a peer.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Epoch, FeedId};

/// The set of feeds with data to send. The most recently active author goes first. An author's oldest feed is sent
/// first, because the author's later feeds depend on it.
///
/// Each operation costs O(log n).
#[derive(Clone, Debug, Default)]
pub(crate) struct SendQueue {
    // Invariant: both collections contain the same pairs: a feed, and the time of its last event batch in ms.
    by_feed: BTreeMap<FeedId, u64>,
    by_time: BTreeSet<(u64, FeedId)>,
}

impl SendQueue {
    pub(crate) fn is_empty(&self) -> bool {
        self.by_feed.is_empty()
    }

    pub(crate) fn insert(&mut self, feed: FeedId, wall_ms: u64) {
        if let Some(before) = self.by_feed.insert(feed, wall_ms) {
            self.by_time.remove(&(before, feed));
        }
        self.by_time.insert((wall_ms, feed));
    }

    pub(crate) fn remove(&mut self, feed: &FeedId) {
        if let Some(wall_ms) = self.by_feed.remove(feed) {
            self.by_time.remove(&(wall_ms, *feed));
        }
    }

    pub(crate) fn pop(&mut self) -> Option<FeedId> {
        let (_, newest) = self.by_time.last()?;
        let first = FeedId::new(newest.author, Epoch::default());
        let feed = *self.by_feed.range(first..).next()?.0;
        self.remove(&feed);
        Some(feed)
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_identity::PublicKey;

    use super::*;

    fn feed(author: u8, epoch: u64) -> FeedId {
        FeedId::new(PublicKey::from_bytes([author; 32]), Epoch::numbered(epoch))
    }

    fn drained(mut queue: SendQueue) -> Vec<FeedId> {
        core::iter::from_fn(|| queue.pop()).collect()
    }

    #[test]
    fn a_feed_is_queued_once_however_often_it_advances() {
        let mut queue = SendQueue::default();
        for wall_ms in 0..100 {
            queue.insert(feed(0, 1), wall_ms);
        }
        queue.insert(feed(1, 1), 40);
        queue.insert(feed(2, 1), 200);
        queue.remove(&feed(2, 1));
        assert_eq!(queue.by_time.len(), 2);
        assert_eq!(drained(queue), [feed(0, 1), feed(1, 1)]);
    }

    #[test]
    fn the_author_that_wrote_last_comes_first_with_its_earliest_feed() {
        let mut queue = SendQueue::default();
        for (author, epoch, wall_ms) in [(1, 1, 10), (0, 2, 20), (2, 3, 30), (1, 4, 40)] {
            queue.insert(feed(author, epoch), wall_ms);
        }
        let order = [feed(1, 1), feed(1, 4), feed(2, 3), feed(0, 2)];
        assert_eq!(drained(queue), order);
    }
}
