//! Whether the local replica keeps up with the commits of the leader.
//!
//! Entry sizes vary a thousandfold, so lag is measured in time rather than entries. The lag is the time between
//! learning of a commit and applying it.

use std::time::Duration;

use tokio::time::Instant;

use crate::timers::Timers;

/// A replica becomes current when it reaches a commit within this time.
const CURRENT_TIME_MAX: Duration = Duration::from_secs(1);
/// A replica counts as lagging if it takes longer than this to apply a commit, or learns of no commit for this long.
const BEHIND_TIME_MIN: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct CatchUp {
    /// The index of the newest commit that a leader has announced, and when. `None`: no commit has been announced.
    committed: Option<(u64, Instant)>,
    /// The next commit for the replica to reach, and when it was announced. `None`: the replica is up to date.
    goal: Option<(u64, Instant)>,
    is_current: bool,
}

impl CatchUp {
    /// Records a commit in the leader's own term. Such a commit covers the commits of all earlier terms.
    pub(crate) fn note_commit(&mut self, now: Instant, timers: Timers, index: u64) {
        self.expire(now, timers);
        self.committed = Some((index.max(self.committed()), now));
        self.goal = self.goal.or(self.committed);
    }

    pub(crate) fn committed(&self) -> u64 {
        self.committed.map_or(0, |(index, _)| index)
    }

    pub(crate) fn is_current(
        &mut self,
        now: Instant,
        timers: Timers,
        applied: Option<u64>,
    ) -> bool {
        if let Some((_, told)) = self.goal.filter(|(index, _)| Some(*index) <= applied) {
            self.goal = self.committed.filter(|(index, _)| Some(*index) > applied);
            self.is_current |= self.goal.is_none() || now - told <= timers.scaled(CURRENT_TIME_MAX);
        }
        self.expire(now, timers);
        self.is_current
    }

    fn expire(&mut self, now: Instant, timers: Timers) {
        let oldest = self.goal.or(self.committed);
        self.is_current &=
            oldest.is_some_and(|(_, told)| now - told < timers.scaled(BEHIND_TIME_MIN));
    }
}
