//! A queue of locally written event batches. To avoid forking a feed, they are not replicated until a peer has reported
//! its position in the feed.

use std::collections::{BTreeMap, VecDeque, vec_deque};

use crate::set::branch::Cost;
use crate::{FeedId, RunClaim};

type UnheardRun = (FeedId, RunClaim, Cost);

/// The queue of local event batches. It grows with each offline write, so writes must not iterate over it.
#[derive(Default)]
pub(crate) struct UnheardRuns {
    runs: VecDeque<UnheardRun>,
    /// For each feed, the quota in bytes that its queued event batches use.
    bytes: BTreeMap<FeedId, u128>,
}

impl UnheardRuns {
    pub(crate) fn push_back(&mut self, (feed, claim, cost): UnheardRun) {
        *self.bytes.entry(feed).or_default() += u128::from(cost.bytes);
        self.runs.push_back((feed, claim, cost));
    }

    pub(crate) fn pop_front(&mut self) -> Option<UnheardRun> {
        let (feed, claim, cost) = self.runs.pop_front()?;
        *self.bytes.entry(feed).or_default() -= u128::from(cost.bytes);
        Some((feed, claim, cost))
    }

    pub(crate) fn retain(&mut self, stays: impl Fn(&UnheardRun) -> bool) {
        self.runs.retain(stays);
        self.bytes.clear();
        for (feed, _, cost) in &self.runs {
            *self.bytes.entry(*feed).or_default() += u128::from(cost.bytes);
        }
    }

    pub(crate) fn front(&self) -> Option<&UnheardRun> {
        self.runs.front()
    }

    pub(crate) fn iter(&self) -> vec_deque::Iter<'_, UnheardRun> {
        self.runs.iter()
    }

    /// Returns the quota in bytes that a feed's queued event batches use.
    pub(crate) fn bytes_of(&self, feed: &FeedId) -> u64 {
        let bytes = self.bytes.get(feed).copied().unwrap_or(0);
        u64::try_from(bytes).unwrap_or(u64::MAX)
    }
}
