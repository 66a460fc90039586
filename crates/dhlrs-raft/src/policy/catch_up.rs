//! Whether the local copy keeps up with the commits of the leader.
//!
//! Entries differ a thousandfold in size, so their number says little. The measure is the time that the copy needs to reach a
//! commit, from the moment at which it hears of it.

use std::time::Duration;

use tokio::time::Instant;

use crate::timers::Timers;

/// A copy becomes current when it reaches a commit within this time.
const CURRENT_TIME_MAX: Duration = Duration::from_secs(1);
/// A copy stops being current when it needs longer than this, or hears of no commit for so long.
const BEHIND_TIME_MIN: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct CatchUp {
    /// The index of the newest commit that a leader has told, and when. `None`: none has.
    committed: Option<(u64, Instant)>,
    /// The commit that the copy is to reach next, and when it was told. `None`: the copy has all.
    goal: Option<(u64, Instant)>,
    is_current: bool,
}

impl CatchUp {
    /// Notes a commit in the leader's own term, which covers those of all earlier terms.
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
