//! The own runs that wait to join the set, until a peer has reported how far it holds their feed.

use std::collections::{BTreeMap, VecDeque, vec_deque};

use crate::set::branch::Cost;
use crate::{FeedId, RunClaim};

type UnheardRun = (FeedId, RunClaim, Cost);

/// A queue that grows with each offline write, so a write must not walk it.
#[derive(Default)]
pub(crate) struct UnheardRuns {
    runs: VecDeque<UnheardRun>,
    /// For each feed, the bytes of its grant that its runs in the queue use.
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

    /// The bytes of a feed's grant that its waiting runs use.
    pub(crate) fn bytes_of(&self, feed: &FeedId) -> u64 {
        let bytes = self.bytes.get(feed).copied().unwrap_or(0);
        u64::try_from(bytes).unwrap_or(u64::MAX)
    }
}
