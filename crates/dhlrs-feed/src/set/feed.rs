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
    /// The end of the last held run; seq 0 if none is held.
    pub end: FeedEnd,
    /// Whether the feed takes no more events: its author or the root has ended it, or it was forked.
    pub is_closed: bool,
    /// The wall-clock time at which its last run began, in milliseconds.
    pub wall_ms: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Feed {
    // Invariant: the ends of the held runs, without a gap, from the first run or from the branch's base on. Without a root,
    // none is above the end that `close` proves.
    pub(crate) ends: Vec<FeedEnd>,
    /// The wall-clock time at which the last run began, in milliseconds.
    pub(crate) wall_ms: u64,
    /// The proof that the feed has ended; `None` if there is none, or the root has decided the end.
    pub(crate) close: Option<Box<CloseProof>>,
    /// The root's view of the feed; `None` in a store without a root.
    pub(crate) branch: Option<Box<Branch>>,
}

impl Feed {
    /// The end up to which history was compacted; seq 0 if it was not.
    pub(crate) fn base(&self) -> FeedEnd {
        let branch = self.branch.as_ref();
        branch.map_or(NOTHING, |branch| branch.base.end)
    }

    /// The end of the last held run, whether or not peers are told of it.
    pub(crate) fn last(&self) -> FeedEnd {
        self.ends.last().copied().unwrap_or(self.base())
    }

    /// The ends of runs that peers are told of.
    pub(crate) fn told(&self) -> &[FeedEnd] {
        let upto = self.branch.as_ref().and_then(|branch| branch.upto);
        let count = upto.map_or(self.ends.len(), |upto| self.count_upto(upto));
        self.ends.get(..count).unwrap_or_default()
    }

    /// The last end that peers are told of.
    pub(crate) fn head(&self) -> FeedEnd {
        self.told().last().copied().unwrap_or(self.base())
    }

    /// Whether the feed is held up to this end of a run, on the same branch.
    pub(crate) fn has(&self, end: &FeedEnd) -> bool {
        let at = self.ends.binary_search_by_key(&end.seq, |held| held.seq);
        match at {
            Ok(at) => self.ends.get(at) == Some(end),
            Err(_) => self.base() == *end,
        }
    }

    /// The held run with this event, as the end before it and its own end; `None` if the event is not held.
    pub(crate) fn run_at(&self, seq: u64) -> Option<(FeedEnd, FeedEnd)> {
        let at = self.ends.partition_point(|end| end.seq < seq);
        let before = at.checked_sub(1).and_then(|before| self.ends.get(before));
        Some((before.copied().unwrap_or(self.base()), *self.ends.get(at)?))
    }

    /// The number of the last event that the feed can take; `None` while it has no end.
    pub(crate) fn takes_upto(&self) -> Option<u64> {
        match &self.branch {
            Some(branch) => branch.upto,
            None => self.close.as_ref().map(|close| close.close_at()),
        }
    }

    /// The number of the last held event that the root has listed.
    pub(crate) fn settled(&self) -> u64 {
        self.branch.as_ref().map_or(0, |branch| branch.settled)
    }

    /// Whether the run follows the last held one.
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

    /// The part of the grant that was used up to this end of a run; `None` if no held run ends there.
    pub(crate) fn spent_at(&self, end: &FeedEnd) -> Option<Spent> {
        let branch = self.branch.as_ref()?;
        match self.ends.binary_search(end) {
            Ok(at) => branch.spent.get(at).copied(),
            Err(_) => (branch.base.end == *end).then_some(branch.base.spent),
        }
    }

    /// Drops the runs up to this end, which is on the branch that counts. If the runs above are on another branch, drops
    /// them too and returns `true`.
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

    /// The state of the feed; `None` if this replica holds no run and no proof of it, and the root key has not opened it.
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
