//! The strong store kind: the leader of a Raft group validates writes as an owned store does, and the other members
//! replay its records.

pub(crate) mod map_keys;
pub(crate) mod read_barrier;
pub(crate) mod rights;

use std::collections::VecDeque;

use dhlrs_bag::{Edit, MsgId};
use dhlrs_store_core::durable::cursor::{Cursors, ProposedCursors};
use dhlrs_store_core::kinds::owned;
use dhlrs_store_core::planted::StrongFault;
use dhlrs_store_core::port::provenance::Currency;
use dhlrs_store_core::port::strong::{GroupFacts, Role};
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::session::Sessions;
use dhlrs_store_core::write::apply::Decided;
use dhlrs_store_core::write::order::Ordered;
use dhlrs_store_core::write::size_limit::Room;
use dhlrs_wire::{Incarnation, Intent, MemberReport, PartPhase, Refusal, RefusalKind};

use crate::kinds::strong::map_keys::{follow_attributes, replacing_attributes};
use crate::kinds::strong::read_barrier::Confirming;
use crate::kinds::strong::rights::Rights;

/// Bytes of records at which a commit group of a strong store is full. A larger group would delay the leader's
/// heartbeats.
pub(crate) const STRONG_GROUP_BYTES_MAX: usize = 1 << 20;

#[derive(Debug)]
pub(crate) struct Strong {
    pub(crate) role: Role,
    /// The incarnation of the committed state. `None`: no commit group is committed yet.
    pub(crate) incarnation: Option<Incarnation>,
    /// The validated but uncommitted writes, oldest first. Each is paired with the sequence number of its commit group.
    uncommitted: VecDeque<(u64, MsgId)>,
    /// Whether the commit group that is being released was proposed by this member. Only then do the reactions of
    /// triggers take effect.
    pub(crate) reacts: bool,
    /// While this member leads, the cursors of the committed state. Head's cursors are newer.
    pub(crate) committed_cursors: Cursors,
    /// The cursors after the commit group in flight.
    pub(crate) proposed_cursors: ProposedCursors,
    pub(crate) rights: Rights,
    pub(crate) group: GroupFacts,
    pub(crate) confirming: Confirming,
    /// Whether the member has had all committed revisions at some time since its start.
    pub(crate) has_caught_up: bool,
    /// A human-readable description of the Raft group's state.
    pub(crate) state: String,
    /// The member's last report, if any.
    pub(crate) report: Option<MemberReport>,
}

impl Strong {
    pub(crate) fn new() -> Self {
        Self {
            role: Role::Follows(None),
            incarnation: None,
            uncommitted: VecDeque::new(),
            reacts: false,
            committed_cursors: Cursors::default(),
            proposed_cursors: ProposedCursors::default(),
            rights: Rights::default(),
            group: GroupFacts::default(),
            confirming: Confirming::default(),
            has_caught_up: false,
            state: "starting".to_owned(),
            report: None,
        }
    }

    /// Returns the phase of the open store.
    pub(crate) fn phase(&self) -> PartPhase {
        self.report
            .as_ref()
            .map_or(PartPhase::Starting, |report| report.phase)
    }

    pub(crate) fn currency(&self) -> Currency {
        let is_ready = self
            .report
            .as_ref()
            .is_none_or(|report| report.phase == PartPhase::Running);
        match is_ready && self.role != Role::Follows(None) {
            true => Currency::Current,
            false => Currency::CutOff,
        }
    }

    /// Returns the refusal of a write, or of a request for a session, at a member that does not lead. The refusal
    /// consumes no session counter.
    pub(crate) fn not_leading(state: &State) -> Refusal {
        let config = &state.config;
        let message = format!(
            "{} does not lead the store {}, and cannot reach the leader",
            config.node, config.name
        );
        Refusal::new(RefusalKind::Unavailable, message)
    }

    /// Validates an intent as an owned store does.
    pub(crate) fn order(
        &self,
        state: &mut State,
        intent: &Intent,
        revision: u64,
        room: Room,
    ) -> Result<(Ordered, Decided), Refusal> {
        let mut edits = intent.edits.iter();
        if edits.any(|edit| matches!(edit.edit, Edit::Materialise { .. })) {
            let message = "a strong store cannot materialise a resolved value, because each member resolves it \
                separately: read the value, then set it";
            return Err(Refusal::new(RefusalKind::Invalid, message));
        }

        let intent = replacing_attributes(&state.head.bag, intent);
        let (mut ordered, decided) = owned::order(state, &intent, revision, room)?;
        follow_attributes(&state.head, &mut ordered);
        Ok((ordered, decided))
    }

    pub(crate) fn note_validated(&mut self, commit_group: u64, write: MsgId) {
        self.uncommitted.push_back((commit_group, write));
    }

    pub(crate) fn note_committed(&mut self, commit_group: u64) {
        let is_committed = |(own, _): &mut (u64, MsgId)| *own <= commit_group;
        while self.uncommitted.pop_front_if(is_committed).is_some() {}
    }

    /// Returns the commit group number of the oldest uncommitted write. If all writes are committed, returns a number
    /// greater than any group's.
    pub(crate) fn first_uncommitted(&self) -> u64 {
        self.uncommitted
            .front()
            .map_or(u64::MAX, |(commit_group, _)| *commit_group)
    }

    /// Removes the counters and answers of the uncommitted writes from a table of sessions.
    pub(crate) fn take_back_from(&self, sessions: &mut Sessions) {
        if StrongFault::CountersKept.is_planted() {
            return;
        }
        for (_, write) in self.uncommitted.iter().rev() {
            sessions.take_back(&write.session, write.counter);
        }
    }
}
