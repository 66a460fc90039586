//! Members that have lost entries which they had acknowledged, as after the snapshot of a virtual machine was put back.
//!
//! Such a member could elect a candidate that lacks committed entries. The leader notices the loss, and sends the member its
//! newest commit. The member then takes part only in the elections of candidates that have this commit: see `floor`.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::protocol::raft_config::{LogId, MemberId, Vote};

/// The least time for which a loss is reported, so that monitoring sees it.
const REPORT_TIME_MIN: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(crate) struct Rollbacks {
    /// The last entry that each member has acknowledged, under this vote. Only a later leader may take it back.
    acknowledged: BTreeMap<MemberId, (Vote, LogId)>,
    /// For each member with a loss, the commit that it has to reach, and when the loss was noticed.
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

    /// The commit that a member has to reach. `None`: it has no loss to report.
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
