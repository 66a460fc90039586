//! Detects members that have lost acknowledged entries, for example after a virtual machine
//! snapshot was restored.
//!
//! Such a member could elect a candidate that lacks committed entries. The leader notices the loss, and sends the
//! member its newest commit. The member then votes only for candidates that have this commit: see `floor`.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::protocol::raft_config::{LogId, MemberId, Vote};

/// The minimum time for which a loss of entries stays in the status, so that monitoring can notice the loss.
const REPORT_TIME_MIN: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(crate) struct Rollbacks {
    /// The last entry that each member has acknowledged, under this vote. Only a later leader may truncate that entry.
    acknowledged: BTreeMap<MemberId, (Vote, LogId)>,
    /// The members that have lost entries. Each value holds the commit that the member must reach, and the time at
    /// which the loss was noticed.
    losses: BTreeMap<MemberId, (LogId, Instant)>,
}

impl Rollbacks {
    pub(crate) fn acknowledged(&self, member: MemberId, vote: &Vote) -> Option<LogId> {
        let (under, last) = self.acknowledged.get(&member)?;
        (under == vote).then_some(*last)
    }

    pub(crate) fn note_acknowledged(&mut self, member: MemberId, vote: Vote, last: Option<LogId>) {
        if let Some(last) = last.max(self.acknowledged(member, &vote)) {
            self.acknowledged.insert(member, (vote, last));
        }
    }

    pub(crate) fn note_loss(&mut self, member: MemberId, committed: LogId) {
        self.acknowledged.remove(&member);
        self.losses.insert(member, (committed, Instant::now()));
    }

    /// Returns the commit that a member has to reach. `None`: the member has no loss to report.
    pub(crate) fn loss_of(&self, member: MemberId) -> Option<LogId> {
        let (committed, noticed) = self.losses.get(&member)?;
        let has_caught_up = self
            .acknowledged
            .get(&member)
            .is_some_and(|(_, last)| last >= committed);
        (!has_caught_up || noticed.elapsed() < REPORT_TIME_MIN).then_some(*committed)
    }

    pub(crate) fn retain(&mut self, is_member: impl Fn(&MemberId) -> bool) {
        self.acknowledged.retain(|id, _| is_member(id));
        self.losses.retain(|id, _| is_member(id));
    }
}
