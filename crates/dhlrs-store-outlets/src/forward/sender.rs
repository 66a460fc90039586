//! The work of one forward: its session with the target, its messages, and their answers.

use std::collections::BTreeMap;

use dhlrs_bag::GuardedEdit;
use dhlrs_clock::Time;
use dhlrs_store_core::durable::cursor::ForwardCursor;
use dhlrs_store_core::durable::gap::GapCause;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::durable::session::SessionId;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::OutgoingId;
use dhlrs_store_core::state::State;
use dhlrs_wire::{Answer, Refusal, RefusalKind, Reply, Request};

use crate::forward::backlog::Next;
use crate::forward::forward_state::Running;
use crate::forward::{OutgoingRequest, Setting, bulk};

/// The time that a request waits for its answer before it is sent again, in ms.
pub(super) const TIMEOUT_MS: u64 = 10_000;
/// The cursor is logged after this many answered messages.
const CURSOR_MESSAGES: u64 = 64;

/// One forward, with the parts of its store that it works with.
pub(super) struct Sending<'a> {
    pub(super) now: Time,
    pub(super) setting: Setting,
    pub(super) state: &'a mut State,
    /// The index of the forward among the store's forwards.
    pub(super) place: usize,
    pub(super) running: &'a mut Running,
    pub(super) outgoing_requests: &'a mut BTreeMap<OutgoingId, (usize, OutgoingRequest)>,
    pub(super) out: &'a mut Outputs,
}

impl Sending<'_> {
    /// Returns the newest cursor, with the session and the `stopped` flag from head. `None`: the forward has not begun.
    pub(super) fn cursor(&self) -> Option<ForwardCursor> {
        let logged = self.state.head.forwards.get(&self.running.outlet.id)?;
        Some(ForwardCursor {
            session: logged.session,
            stopped: logged.stopped,
            ..self.running.progress.unwrap_or(*logged)
        })
    }

    /// Sends all messages that can be sent now.
    pub(super) fn pump(&mut self) {
        if self.running.outlet.is_paused {
            self.keep_within_bound();
            return;
        }
        self.pump_messages();
        self.keep_file_gap();
        self.send_notice();
    }

    fn pump_messages(&mut self) {
        let Some(next) = self.prepare() else { return };
        // The revision of the first message without an answer.
        let first = match (self.running.window.flights.front(), next) {
            (Some(flight), _) => flight.revision,
            (None, Next::Entry(entry)) => entry.revision,
            (None, Next::End) => {
                self.running.window.note_idle();
                u64::MAX
            }
            (None, Next::Loading | Next::Hole(_)) => return,
        };
        if self.running.inherited_upto.is_some_and(|upto| first > upto) {
            self.running.leave_session(self.state);
        }
        if self.running.retry_at_ms.is_some() || self.running.opening {
            return;
        }
        if self.continue_comparison(first) {
            return self.pump_messages();
        }
        // Over the size limit, first wait for the messages in flight, so that the dropped changes can be counted.
        if !self.running.window.flights.is_empty() && self.running.outlet.excess(false).is_none() {
            self.send();
        }
    }

    /// Keeps the backlog within its size limit, and fills the window. `None`: the forward does not run.
    fn prepare(&mut self) -> Option<Next> {
        loop {
            self.keep_within_bound()?;
            let cursor = self.cursor()?;
            self.plan_mending(&cursor);
            let first_copy = self.running.outlet.due_first_copy();
            let upto = self
                .running
                .mending
                .holds_after(first_copy.filter(|_| self.setting.reports_gaps))
                .min(self.state.synced_revision());
            match self.running.fill(&cursor, upto, self.setting.is_mirror) {
                Next::Hole(upto) if self.running.window.flights.is_empty() => {
                    self.cross_hole(upto)?
                }
                next => {
                    self.running.stopped = None;
                    return Some(next);
                }
            }
        }
    }

    fn send(&mut self) {
        let Some(session) = self.cursor().and_then(|cursor| cursor.session) else {
            self.running.opening = true;
            self.ask(OutgoingRequest::Open, Request::OpenSession);
            return;
        };
        if !self.is_probed(session) {
            return;
        }
        // A crash before this commit group is on disk would make the store forget the session, so nothing is sent in
        // the session yet.
        if self.state.commit_groups.synced() < self.running.session_from_group {
            return;
        }
        self.leave_to_retry();
        let upto = self.running.inherited_upto.unwrap_or(u64::MAX);
        let window = &mut self.running.window;
        let shares = window.shares_requests();
        for mut intents in bulk::requests(window.send(self.now.monotonic_ms, session, upto), shares)
        {
            if let Some(first) = intents.first_mut() {
                self.announce(first);
            }
            let first = intents.first().map_or(0, |intent| intent.msg_id.counter);
            let count = intents.len();
            let request = match intents.pop_if(|_| count == 1) {
                Some(alone) => Request::write(alone),
                None => Request::Writes(intents),
            };
            self.ask(
                OutgoingRequest::Messages {
                    session,
                    first,
                    count,
                },
                request,
            );
        }
    }

    /// Removes the changes within refused paths from the waiting messages. The target could accept them as parts of a record.
    fn leave_to_retry(&mut self) {
        let running = &mut *self.running;
        if running.outlet.refusals.paths.is_empty() {
            return;
        }
        let flights = running.window.flights.iter_mut();
        for flight in flights.filter(|flight| !flight.under_way && !flight.answered) {
            if running.outlet.refusals.take_over(&mut flight.message.edits) {
                flight.is_emptied = flight.message.edits.is_empty();
                running.mending.hasten_retry(self.now.monotonic_ms);
            }
        }
    }

    pub(super) fn ask(&mut self, purpose: OutgoingRequest, request: Request) -> OutgoingId {
        let request = self.with_archived_records(request);
        let outgoing = self.state.next_outgoing_id();
        self.outgoing_requests
            .insert(outgoing, (self.place, purpose));
        self.send_after_files(outgoing, request);
        outgoing
    }

    pub(super) fn answered(&mut self, id: OutgoingId, outgoing: OutgoingRequest, result: Answer) {
        match outgoing {
            OutgoingRequest::Open => self.session_answered(result),
            // These counters belong to a session that was abandoned.
            OutgoingRequest::Messages { session, .. }
                if self.running.counted_in != Some(session) => {}
            OutgoingRequest::Messages { first, count, .. } => {
                self.messages_answered(first, count, result)
            }
            OutgoingRequest::Probe { seen, session } => self.probe_answered(seen, session, result),
            OutgoingRequest::File => self.file_answered(id, result),
            OutgoingRequest::Notice => self.notice_answered(&result),
            OutgoingRequest::Comparison => self.comparison_answered(id, result),
        }
    }

    fn session_answered(&mut self, result: Answer) {
        if !std::mem::take(&mut self.running.opening) {
            return;
        }
        match result {
            Ok(Reply::Session { session }) if self.state.is_open() => self.begin_session(session),
            // While the log is read again, the session cannot be logged. Another session is opened later.
            Ok(_) => self.running.pause(self.now, None),
            Err(refusal) => self.wait_for_target(refusal),
        }
    }

    /// Pauses after a refusal of a request that precedes the messages.
    pub(super) fn wait_for_target(&mut self, refusal: Refusal) {
        if self.running.failure.as_ref().map(Refusal::kind) != Some(refusal.kind()) {
            let to = &self.running.forward.to;
            self.out.push(Output::Warning(format!(
                "forwarding to {to} waits: {refusal}"
            )));
        }
        self.running.pause(self.now, Some(refusal));
    }

    fn begin_session(&mut self, session: SessionId) {
        let Some(cursor) = self.cursor() else { return };
        let running = &mut *self.running;
        running.note_success();
        running.mending.end_rest();
        if self.state.config.logged {
            running.session_from_group = self.state.commit_groups.number();
            self.state.commit_groups.require_sync();
        }
        running.progress = Some(ForwardCursor {
            counter: 0,
            answered_ahead: running.window.count_anew(),
            ..cursor
        });
        running.counted_in = Some(session);
        running.inherited_upto = None;
        let forward = running.outlet.id;
        self.state
            .log_and_replay(Record::ForwardSession { forward, session });
        // In the new session, counter 1 is the first message without an answer. A restart needs the cursor to know which
        // messages were answered.
        running.log_cursor(self.state);
    }

    fn messages_answered(&mut self, first: u64, count: usize, result: Answer) {
        let window = &mut self.running.window;
        match result {
            Ok(Reply::Outcomes(outcomes)) if outcomes.len() == count => {
                window.note_shared_answer(self.now.monotonic_ms, first, count);
                for (counter, outcome) in (first..).zip(outcomes) {
                    self.message_answered(counter, outcome.map(Reply::Written));
                }
            }
            Ok(Reply::Written(_) | Reply::Done) | Err(_) if count == 1 => {
                self.message_answered(first, result)
            }
            // The request has failed as a whole. On a retry, the target ignores the messages that it has already applied.
            _ => {
                for counter in (first..).take(count) {
                    if let Some(flight) = window.find(counter) {
                        flight.under_way = false;
                    }
                }
                window.note_shared_failure();
                if let Err(refusal) = result
                    && is_passing(refusal.kind())
                {
                    self.running.pause(self.now, Some(refusal));
                }
            }
        }
    }

    fn message_answered(&mut self, counter: u64, result: Answer) {
        let Some(cursor) = self.cursor() else { return };
        let Some(flight) = self.running.window.find(counter) else {
            return;
        };
        flight.under_way = false;
        if !self.state.is_open() {
            // The message is sent again when the cursor can be logged, and gets the same answer.
            return;
        }
        let to = &self.running.forward.to;
        let mut warn = |text| self.out.push(Output::Warning(text));
        let refused = match &result {
            Ok(Reply::Written(written)) => {
                for refusal in &written.refusals {
                    warn(format!("{to} refused a forwarded change: {refusal}"));
                }
                written.skipped
            }
            Ok(_) => 0,
            Err(refusal) => match refusal.kind() {
                RefusalKind::AlreadyApplied { .. } => 0,
                RefusalKind::UnknownSession => return self.note_unknown_session(&cursor),
                kind if is_passing(kind) => {
                    if kind == RefusalKind::Denied && self.running.retry_at_ms.is_none() {
                        warn(format!("forwarding to {to} waits: {refusal}"));
                    }
                    if matches!(kind, RefusalKind::OutOfOrder { expected } if expected <= cursor.counter)
                    {
                        self.note_target_behind();
                    }
                    return self.running.pause(self.now, result.err());
                }
                // The message is too large to be sent, so the target has not seen its counter. It is sent again without
                // edits. The target refuses the empty message, and accepts the following messages.
                RefusalKind::TooLarge if !flight.message.edits.is_empty() => {
                    warn(format!("a change cannot be forwarded to {to}: {refusal}"));
                    let edits = std::mem::take(&mut flight.message.edits);
                    return self.note_refused(&edits, Some(&result));
                }
                _ => {
                    if !flight.message.edits.is_empty() {
                        warn(format!("{to} refused a forwarded change: {refusal}"));
                    }
                    u64::from(!flight.is_emptied)
                }
            },
        };
        flight.answered = true;
        if refused > 0 || !self.running.outlet.refusals.paths.is_empty() {
            let edits = flight.message.edits.clone();
            self.note_refused(&edits, (refused > 0).then_some(&result));
        }
        if let Ok(Reply::Written(written)) = result {
            self.note_moves(&written);
            self.note_target(written.revision);
        }
        self.running.note_success();
        self.running.advance(self.now, &cursor, refused);
        if self.running.unlogged >= CURSOR_MESSAGES {
            self.running.log_cursor(self.state);
        }
    }

    /// Keeps the paths of the edits that an answer refuses, and lets a retry come soon if the edits concern refused paths.
    fn note_refused(&mut self, edits: &[GuardedEdit], refusing: Option<&Answer>) {
        let outlet = &mut self.running.outlet;
        if !self.setting.reports_gaps || outlet.gaps.open == Some(GapCause::Refused) {
            return;
        }
        if let Some(answer) = refusing {
            outlet.refusals.add(edits, answer);
        }
        outlet.refusals.add_disordered(edits);
        outlet.note_lost_refusals();
        if outlet.refusals.concerns(edits) {
            self.running.mending.hasten_retry(self.now.monotonic_ms);
        }
    }

    /// Abandons a session that the target has forgotten. A new session is opened, with counters starting at 1.
    pub(super) fn forget_session(&mut self) {
        self.running.window.take_back_all();
        // Abandoning the session is not logged. After a crash, the target refuses the old session once more.
        let cursor = self.state.head.forwards.get_mut(&self.running.outlet.id);
        if cursor.and_then(|cursor| cursor.session.take()).is_some() {
            let to = &self.running.forward.to;
            self.out.push(Output::Warning(format!(
                "{to} no longer knows this forward's session: unacknowledged changes are sent again"
            )));
            self.running.mending.probe_by(self.now.monotonic_ms);
        }
    }
}

/// Whether a message that was refused with this refusal kind may be accepted later.
pub(super) const fn is_passing(kind: RefusalKind) -> bool {
    matches!(
        kind,
        RefusalKind::NoRoute
            | RefusalKind::NoStore
            | RefusalKind::Unavailable
            | RefusalKind::Denied
            | RefusalKind::Timeout
            | RefusalKind::OutOfOrder { .. }
            | RefusalKind::Overloaded
            | RefusalKind::HopLimit
            | RefusalKind::Unsupported
    )
}
