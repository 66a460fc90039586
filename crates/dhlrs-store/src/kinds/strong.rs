//! Authority over a strong store: the leader of a Raft group judges writes as an owned store does, and the other members
//! replay its records.

pub(crate) mod confirming;
mod growth;
pub(crate) mod map_keys;

use std::collections::VecDeque;

use dhlrs_bag::{Edit, MsgId};
use dhlrs_wire::{Extra, Incarnation, Intent, MemberReport, PartPhase, Refusal, RefusalKind};

use crate::durable::cursor::Cursors;
use crate::kinds::owned;
use crate::kinds::strong::confirming::Confirming;
use crate::kinds::strong::map_keys::MapKeys;
use crate::planted::StrongFault;
use crate::port::provenance::Currency;
use crate::port::strong::{GroupFacts, Role};
use crate::state::State;
use crate::state::session::Sessions;
use crate::write::apply::Decided;
use crate::write::order::Ordered;
use crate::write::room::Room;

/// Bytes of records at which a ticket of a strong store is full. A larger one would hold up the leader's heartbeats.
pub(crate) const STRONG_TICKET_BYTES_MAX: usize = 1 << 20;

#[derive(Debug)]
pub(crate) struct Strong {
    pub(crate) role: Role,
    /// The incarnation of the committed state. `None`: no ticket is committed yet.
    pub(crate) incarnation: Option<Incarnation>,
    /// The writes that were judged and are not committed, the oldest first, each with the number of its ticket.
    uncommitted: VecDeque<(u64, MsgId)>,
    /// Whether the ticket that is being released was proposed here. Only then do the reactions of triggers count.
    pub(crate) reacts: bool,
    /// While it leads, the cursors of the committed state. Those of head are newer.
    pub(crate) committed_cursors: Cursors,
    /// The cursors after the ticket in flight.
    pub(crate) proposed_cursors: Cursors,
    pub(crate) group: GroupFacts,
    pub(crate) confirming: Confirming,
    pub(crate) map_keys: MapKeys,
    /// The state of the group, for people.
    pub(crate) state: String,
    /// The last report of the member. `None`: it has given none.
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
            proposed_cursors: Cursors::default(),
            group: GroupFacts::default(),
            confirming: Confirming::default(),
            map_keys: MapKeys::default(),
            state: "starting".to_owned(),
            report: None,
        }
    }

    /// The phase of the open store.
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

    /// The refusal of a write, or of a request for a session, at a member that does not lead. It uses no counter.
    pub(crate) fn not_leading(state: &State) -> Refusal {
        let config = &state.config;
        let message = format!(
            "{} does not lead the store {}, and reaches no leader",
            config.node, config.name
        );
        Refusal::new(RefusalKind::Unavailable, message)
    }

    /// Refuses a growing write while the disks lack room.
    pub(crate) fn check_room(
        &self,
        state: &State,
        intent: &Intent,
        extras: &[Extra],
    ) -> Result<(), Refusal> {
        if !self.group.lacks_room || !growth::may_grow(&state.head.bag, intent, extras) {
            return Ok(());
        }
        let message =
            "the disks of the cluster are nearly full: remove data, or free space on them";
        Err(Refusal::new(RefusalKind::StoreFull, message))
    }

    /// Judges an intent as an owned store does.
    pub(crate) fn order(
        &self,
        state: &mut State,
        intent: &Intent,
        extras: &[Extra],
        revision: u64,
        room: Room,
    ) -> Result<(Ordered, Decided), Refusal> {
        let mut edits = intent.edits.iter();
        if edits.any(|edit| matches!(edit.edit, Edit::Materialise { .. })) {
            let message = "a strong store cannot materialise, because resolved values belong to each member: read the \
                           value, and set it";
            return Err(Refusal::new(RefusalKind::Invalid, message));
        }
        self.check_room(state, intent, extras)?;
        owned::order(state, intent, extras, revision, room)
    }

    pub(crate) fn note_judged(&mut self, ticket: u64, write: MsgId) {
        self.uncommitted.push_back((ticket, write));
    }

    pub(crate) fn note_committed(&mut self, ticket: u64) {
        let is_committed = |(own, _): &mut (u64, MsgId)| *own <= ticket;
        while self.uncommitted.pop_front_if(is_committed).is_some() {}
    }

    /// The ticket of the oldest write that is not committed. Without one, it is greater than every ticket.
    pub(crate) fn first_uncommitted(&self) -> u64 {
        self.uncommitted
            .front()
            .map_or(u64::MAX, |(ticket, _)| *ticket)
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
