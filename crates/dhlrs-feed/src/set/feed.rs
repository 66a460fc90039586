//! One feed, as a replica holds it.

use crate::set::branch::{Base, Branch, Spent};
use crate::{CloseProof, EventId, FeedEnd, RunClaim};

pub(crate) const NOTHING: FeedEnd = FeedEnd {
    seq: 0,
    id: EventId::NONE,
};

/// The state of one feed on a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FeedState {
    /// The end of the last stored event batch. `seq` is 0 if no batch is stored.
    pub end: FeedEnd,
    /// Whether the feed accepts no more events, because it has forked or was closed by its author or the root-key node.
    pub is_closed: bool,
    /// The wall-clock time at which the feed's last event batch began, in milliseconds.
    pub wall_ms: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Feed {
    // Invariant: the ends of the stored event batches, gap-free from the first batch or from the compaction position.
    // In a store without a root key, no batch ends after the closing position in `close`.
    pub(crate) ends: Vec<FeedEnd>,
    /// The wall-clock time at which the last event batch began, in milliseconds.
    pub(crate) wall_ms: u64,
    /// The proof that the feed has ended; `None` if there is none, or the root-key node has decided the end.
    pub(crate) close: Option<Box<CloseProof>>,
    /// The root-key node's view of the feed; `None` in a store without a root key.
    pub(crate) branch: Option<Box<Branch>>,
}

impl Feed {
    /// Returns the position up to which the feed was compacted. `seq` is 0 if nothing was compacted.
    pub(crate) fn base(&self) -> FeedEnd {
        let branch = self.branch.as_ref();
        branch.map_or(NOTHING, |branch| branch.base.end)
    }

    /// Returns the end of the last stored event batch, whether or not it is announced to peers.
    pub(crate) fn last(&self) -> FeedEnd {
        self.ends.last().copied().unwrap_or(self.base())
    }

    /// The ends of the event batches that are announced to peers.
    pub(crate) fn told(&self) -> &[FeedEnd] {
        let upto = self.branch.as_ref().and_then(|branch| branch.upto);
        let count = upto.map_or(self.ends.len(), |upto| self.count_upto(upto));
        self.ends.get(..count).unwrap_or_default()
    }

    /// The last end that is announced to peers.
    pub(crate) fn head(&self) -> FeedEnd {
        self.told().last().copied().unwrap_or(self.base())
    }

    /// Whether this replica has the feed's events up to the batch boundary `end`, on the same branch as `end`.
    pub(crate) fn has(&self, end: &FeedEnd) -> bool {
        let at = self.ends.binary_search_by_key(&end.seq, |held| held.seq);
        match at {
            Ok(at) => self.ends.get(at) == Some(end),
            Err(_) => self.base() == *end,
        }
    }

    /// Returns the start and end positions of the stored batch that contains event `seq`, if any.
    pub(crate) fn run_at(&self, seq: u64) -> Option<(FeedEnd, FeedEnd)> {
        let at = self.ends.partition_point(|end| end.seq < seq);
        let before = at.checked_sub(1).and_then(|before| self.ends.get(before));
        Some((before.copied().unwrap_or(self.base()), *self.ends.get(at)?))
    }

    /// Returns the highest sequence number that the feed accepts, or `None` while the feed is open.
    pub(crate) fn takes_upto(&self) -> Option<u64> {
        match &self.branch {
            Some(branch) => branch.upto,
            None => self.close.as_ref().map(|close| close.close_at()),
        }
    }

    /// Returns the sequence number of the last stored event that a control record confirms.
    pub(crate) fn settled(&self) -> u64 {
        self.branch.as_ref().map_or(0, |branch| branch.settled)
    }

    /// Whether the event batch directly follows the last stored batch.
    pub(crate) fn is_next(&self, claim: &RunClaim) -> bool {
        let last = self.last();
        (last.seq + 1, last.id) == (claim.header.first, claim.prev)
    }

    pub(crate) fn drop_above(&mut self, seq: u64) {
        let count = self.count_upto(seq);
        self.ends.truncate(count);
        if let Some(branch) = &mut self.branch {
            branch.spent.truncate(count);
            branch.settled = branch.settled.min(seq.max(branch.base.end.seq));
        }
    }

    /// Returns the quota used up to `end`, or `None` if no stored event batch ends at that position.
    pub(crate) fn spent_at(&self, end: &FeedEnd) -> Option<Spent> {
        let branch = self.branch.as_ref()?;
        match self.ends.binary_search(end) {
            Ok(at) => branch.spent.get(at).copied(),
            Err(_) => (branch.base.end == *end).then_some(branch.base.spent),
        }
    }

    /// Drops the event batches up to `base`, which must be on the valid branch. If the later batches are on another
    /// branch, drops them too and returns `true`.
    pub(crate) fn begin_after(&mut self, base: Base) -> bool {
        let is_cut = self.last().seq > base.end.seq && !self.has(&base.end);
        let count = match is_cut {
            true => self.ends.len(),
            false => self.count_upto(base.end.seq),
        };
        let branch = self.branch.get_or_insert_default();
        self.ends.drain(..count);
        branch.spent.drain(..count.min(branch.spent.len()));
        branch.settled = branch.settled.max(base.end.seq);
        branch.base = base;
        is_cut
    }

    fn count_upto(&self, seq: u64) -> usize {
        self.ends.partition_point(|end| end.seq <= seq)
    }

    /// Returns the state of the feed, or `None` if this replica has no event batch, proof or Open record for the feed.
    pub(crate) fn state(&self) -> Option<FeedState> {
        let end = self.head();
        let is_closed = self.takes_upto().is_some();
        (end.seq > 0 || is_closed || self.branch.is_some()).then_some(FeedState {
            end,
            is_closed,
            wall_ms: self.wall_ms,
        })
    }
}
