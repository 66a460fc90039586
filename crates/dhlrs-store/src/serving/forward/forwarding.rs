//! The work of forwards: sessions with their targets, messages, answers, and the cursor in the log.

use std::ops::Range;

use dhlrs_bag::MsgId;
use dhlrs_clock::Time;
use dhlrs_wire::{AnyAnswer, AnyReply, AnyRequest, Intent, Refusal, RefusalKind};

use crate::durable::cursor::{ForwardCursor, ForwardId, NO_SESSION};
use crate::durable::record::Record;
use crate::durable::session::SessionId;
use crate::port::{Output, Outputs};
use crate::request::ErrandId;
use crate::serving::forward::{CURSOR_MESSAGES, Duty, Errand, FORWARD_TIMEOUT_MS, Forwards, bulk};
use crate::state::State;

/// The parts of a store that forwards and publications work with.
#[derive(Debug)]
pub(crate) struct Forwarding<'a> {
    pub(crate) state: &'a mut State,
    pub(crate) forwards: &'a mut Forwards,
}

impl Forwarding<'_> {
    /// Continues the forwards when the store has opened. New ones begin at the present revision.
    pub(crate) fn begin_forwards(&mut self, now: Time, first_time: bool, out: &mut Outputs) {
        self.begin_publications(first_time);
        self.end_forwards(out);
        for running in &mut self.forwards.list {
            if let Some(cursor) = self.state.head.forwards.get_mut(&running.id) {
                running.take_up(now, cursor, first_time);
                if first_time {
                    running.inherited_upto = cursor.session.map(|_| self.state.head.revision);
                }
            }
        }
        self.begin_new_forwards();
        self.pump_forwards(out);
    }

    /// Gives each forward without a cursor one at the present revision.
    pub(crate) fn begin_new_forwards(&mut self) {
        for running in &self.forwards.list {
            if !self.state.head.forwards.contains_key(&running.id) {
                let (forward, revision) = (running.id, self.state.head.revision);
                self.state
                    .log_and_replay(Record::ForwardBegan { forward, revision });
            }
        }
    }

    /// Forgets the cursors of forwards that are no longer configured. Such a cursor does not hold the log. A forward that
    /// continued from it later would leave out changes that the log has lost.
    pub(crate) fn end_forwards(&mut self, out: &mut Outputs) {
        let is_configured = |id: &ForwardId| self.forwards.list.iter().any(|one| one.id == *id);
        let known = self.state.head.forwards.keys();
        let ended: Vec<ForwardId> = known.filter(|id| !is_configured(id)).copied().collect();
        if ended.is_empty() {
            return;
        }
        out.push(Output::Warning(format!(
            "{} of this store's forwards are no longer configured: their unsent changes are dropped, and a forward \
             that is configured again begins anew",
            ended.len()
        )));
        for forward in ended {
            let record = Record::ForwardEnded { forward };
            self.state.log_and_replay(record);
        }
    }

    /// Sends all messages that can be sent now.
    pub(crate) fn pump_forwards(&mut self, out: &mut Outputs) {
        if !self.state.is_open() || self.forwards.duty == Duty::StandsBy {
            return;
        }
        let mut warnings = Vec::new();
        for place in 0..self.forwards.list.len() {
            self.pump(place, &mut warnings, out);
        }
        out.extend(warnings.into_iter().map(Output::Warning));
    }

    fn pump(&mut self, place: usize, warnings: &mut Vec<String>, out: &mut Outputs) {
        let Some(running) = self.forwards.list.get_mut(place) else {
            return;
        };
        let Some(cursor) = self.state.head.forwards.get(&running.id) else {
            return;
        };
        if let Some(why) = &running.stopped {
            // Another member may have the revisions, and continues when it leads.
            let is_local =
                self.forwards.duty == Duty::Leads && cursor.revision < running.lacks_upto;
            if !cursor.stopped && !is_local {
                out.push(Output::Warning(format!(
                    "forwarding to {}: {why}",
                    running.forward.to
                )));
                let record = Record::ForwardStopped {
                    forward: running.id,
                };
                self.state.log_and_replay(record);
            }
            return;
        }
        if cursor.stopped {
            running.stop("stopped earlier: changes that it should have sent are lost".to_owned());
            return;
        }
        if running.retry_at_ms.is_some() || running.opening {
            return;
        }
        let progress = running.progress.unwrap_or(*cursor);
        running.fill(&progress, self.forwards.is_mirror, warnings);
        let next = running
            .flights
            .front()
            .map_or(u64::MAX, |flight| flight.revision);
        if running
            .inherited_upto
            .take_if(|upto| next > *upto)
            .is_some()
        {
            let (forward, session) = (running.id, NO_SESSION);
            self.log_forward_cursor(place);
            self.state
                .log_and_replay(Record::ForwardSession { forward, session });
            return self.pump(place, warnings, out);
        }
        if running.flights.is_empty() {
            running.sends_bulk = true;
            return;
        }
        let target = running.forward.to.store().clone();
        let id = running.id;
        let Some(session) = cursor.session else {
            running.opening = true;
            let errand = self.errand(id, Errand::Open);
            let (request, timeout_ms) = (AnyRequest::OpenSession, FORWARD_TIMEOUT_MS);
            out.push(Output::Errand {
                errand,
                target,
                request,
                timeout_ms,
            });
            return;
        };
        // A crash before this ticket is on disk would make the store forget the session, so nothing is sent in it yet.
        if self.state.tickets.released() < running.session_from_ticket {
            return;
        }
        let mut sends = Vec::new();
        for flight in running.sendable() {
            flight.under_way = true;
            let intent = Intent {
                msg_id: MsgId {
                    session,
                    counter: flight.counter,
                },
                edits: flight.edits.clone(),
                atomic: false,
                incarnation: None,
                reason: flight.reason.clone(),
                stamp: flight.stamp,
                cause: flight.cause.clone(),
                emitted: Vec::new(),
            };
            sends.push(intent);
        }
        for mut intents in bulk::requests(sends, running.sends_bulk && !out.has_plain_driver) {
            let first = intents.first().map_or(0, |intent| intent.msg_id.counter);
            let count = intents.len() as u64;
            let errand = self.errand(
                id,
                Errand::Messages {
                    session,
                    first,
                    count,
                },
            );
            let (target, timeout_ms) = (target.clone(), FORWARD_TIMEOUT_MS);
            let request = match intents.pop_if(|_| count == 1) {
                Some(alone) => AnyRequest::write(alone),
                None => AnyRequest::Writes(intents),
            };
            out.push(Output::Errand {
                errand,
                target,
                request,
                timeout_ms,
            });
        }
    }

    fn errand(&mut self, forward: ForwardId, errand: Errand) -> ErrandId {
        let id = self.state.next_errand();
        self.forwards.errands.insert(id, (forward, errand));
        id
    }

    pub(crate) fn errand_done(
        &mut self,
        now: Time,
        errand: ErrandId,
        result: AnyAnswer,
        out: &mut Outputs,
    ) {
        let Some((place, errand)) = self.take_errand(errand) else {
            return;
        };
        match errand {
            Errand::Open => self.forward_session(now, place, result, out),
            Errand::Messages {
                session,
                first,
                count,
            } => match result {
                Ok(AnyReply::Outcomes(outcomes)) if outcomes.len() as u64 == count => {
                    for (counter, outcome) in (first..).zip(outcomes) {
                        let result = outcome.map(AnyReply::Written);
                        self.forward_answered(now, place, (session, counter), result, out);
                    }
                }
                Ok(AnyReply::Written(_) | AnyReply::Done) | Err(_) if count == 1 => {
                    self.forward_answered(now, place, (session, first), result, out)
                }
                _ => self.bulk_refused(now, place, (session, first..first + count), result.err()),
            },
        }
        self.pump_forwards(out);
    }

    /// The place of the forward that has made a request, and the request. `None`: no forward waits for it.
    fn take_errand(&mut self, errand: ErrandId) -> Option<(usize, Errand)> {
        let (id, errand) = self.forwards.errands.remove(&errand)?;
        let place = self
            .forwards
            .list
            .iter()
            .position(|running| running.id == id)?;
        Some((place, errand))
    }

    /// Takes back the messages of a request that has failed as a whole. The target ignores those that it has applied.
    fn bulk_refused(
        &mut self,
        now: Time,
        place: usize,
        (session, counters): (SessionId, Range<u64>),
        refusal: Option<Refusal>,
    ) {
        let running = self.forwards.list.get_mut(place);
        let Some(running) = running.filter(|running| running.counted_in == Some(session)) else {
            return;
        };
        for flight in &mut running.flights {
            flight.under_way &= !counters.contains(&flight.counter);
        }
        // A process of an earlier release cannot decode the request, and a slow link may not carry it in time.
        running.sends_bulk = false;
        let kind = refusal.as_ref().map(|refusal| refusal.kind());
        if kind.is_some_and(|kind| is_passing(kind) && kind != RefusalKind::Unsupported) {
            running.pause(now, refusal);
        }
    }

    fn forward_session(&mut self, now: Time, place: usize, result: AnyAnswer, out: &mut Outputs) {
        let is_open = self.state.is_open();
        let Some(running) = self.forwards.list.get_mut(place) else {
            return;
        };
        running.opening = false;
        let session = match result {
            Ok(AnyReply::Session { session }) if is_open => session,
            // While the log is read again, the session cannot be logged. Another one is opened later.
            Ok(_) => return running.pause(now, None),
            Err(refusal) => {
                let to = &running.forward.to;
                out.push(Output::Warning(format!(
                    "forwarding to {to} waits: {refusal}"
                )));
                return running.pause(now, Some(refusal));
            }
        };
        running.retry_delay.reset();
        running.failure = None;
        if self.state.config.logged {
            running.session_from_ticket = self.state.tickets.number();
        }
        let Some(cursor) = self.state.head.forwards.get(&running.id) else {
            return;
        };
        running.progress = Some(ForwardCursor {
            session: Some(session),
            counter: 0,
            answered_ahead: running.count_anew(),
            ..running.progress.unwrap_or(*cursor)
        });
        running.counted_in = Some(session);
        running.inherited_upto = None;
        let forward = running.id;
        let record = Record::ForwardSession { forward, session };
        self.state.log_and_replay(record);
        // In the new session, counter 1 is the first message without an answer. A restart needs the cursor to know which
        // messages were answered.
        self.log_forward_cursor(place);
    }

    fn forward_answered(
        &mut self,
        now: Time,
        place: usize,
        (session, counter): (SessionId, u64),
        result: AnyAnswer,
        out: &mut Outputs,
    ) {
        let is_open = self.state.is_open();
        let Some(running) = self.forwards.list.get_mut(place) else {
            return;
        };
        let Some(cursor) = self.state.head.forwards.get(&running.id) else {
            return;
        };
        if running.counted_in != Some(session) {
            // The counter belongs to a session that was given up.
            return;
        }
        let found = running
            .flights
            .iter_mut()
            .find(|flight| flight.counter == counter);
        let Some(flight) = found else { return };
        if !is_open {
            // The message is sent again when the cursor can be logged, and gets the same answer.
            flight.under_way = false;
            return;
        }
        let to = &running.forward.to;
        let mut refused = 0;
        match result {
            Ok(AnyReply::Written(written)) => {
                for refusal in &written.first_skipped {
                    out.push(Output::Warning(format!(
                        "{to} refused a forwarded change: {refusal}"
                    )));
                }
                refused = written.skipped;
                flight.answered = true;
            }
            Ok(_) => flight.answered = true,
            Err(refusal) => match refusal.kind() {
                RefusalKind::AlreadyApplied { .. } => flight.answered = true,
                RefusalKind::UnknownSession => {
                    if cursor.session.is_some() {
                        out.push(Output::Warning(format!(
                            "{to} no longer knows this forward: unanswered changes are sent again"
                        )));
                    }
                    flight.under_way = false;
                    return self.forget_forward_session(place);
                }
                kind if is_passing(kind) => {
                    if kind == RefusalKind::Denied && running.retry_at_ms.is_none() {
                        out.push(Output::Warning(format!(
                            "forwarding to {to} waits: {refusal}"
                        )));
                    }
                    flight.under_way = false;
                    return running.pause(now, Some(refusal));
                }
                // The message is too large to be sent, so the target has not seen its counter. It is sent again without
                // edits. The target refuses that, and accepts the messages after it.
                RefusalKind::TooLarge if !flight.edits.is_empty() => {
                    out.push(Output::Warning(format!(
                        "a change cannot be forwarded to {to}: {refusal}"
                    )));
                    flight.edits.clear();
                    flight.under_way = false;
                    return;
                }
                _ => {
                    if !flight.edits.is_empty() {
                        out.push(Output::Warning(format!(
                            "{to} refused a forwarded change: {refusal}"
                        )));
                    }
                    refused = u64::from(!flight.is_echo);
                    flight.answered = true;
                }
            },
        }
        running.retry_delay.reset();
        running.failure = None;
        running.advance(now, cursor);
        if let Some(progress) = &mut running.progress {
            progress.refused += refused;
        }
        if running.unlogged >= CURSOR_MESSAGES {
            self.log_forward_cursor(place);
        }
    }

    /// Gives up a session that the target has forgotten. A new one is opened, and counts from 1.
    fn forget_forward_session(&mut self, place: usize) {
        let Some(running) = self.forwards.list.get_mut(place) else {
            return;
        };
        if let Some(cursor) = self.state.head.forwards.get_mut(&running.id) {
            // This is not logged. After a crash, the target refuses the old session once more.
            cursor.session = None;
        }
        for flight in &mut running.flights {
            flight.under_way = false;
        }
    }

    fn log_forward_cursor(&mut self, place: usize) {
        let Some(running) = self.forwards.list.get_mut(place) else {
            return;
        };
        running.unlogged = 0;
        running.log_at_ms = None;
        let Some(progress) = running.progress else {
            return;
        };
        let record = Record::ForwardAnswered {
            forward: running.id,
            counter: progress.counter,
            revision: progress.revision,
            sent_of_next: progress.sent_of_next,
            answered_ahead: progress.answered_ahead,
            refused: progress.refused,
        };
        self.state.log_and_replay(record);
    }

    pub(crate) fn forwards_tick(&mut self, now: Time, out: &mut Outputs) {
        if self.state.is_open() {
            self.log_topic_cursors(now);
        }
        let due = |at: Option<u64>| at.is_some_and(|at| at <= now.monotonic_ms);
        for place in 0..self.forwards.list.len() {
            let Some(running) = self.forwards.list.get_mut(place) else {
                continue;
            };
            if due(running.retry_at_ms) {
                running.retry_at_ms = None;
            }
            if due(running.log_at_ms) && self.state.is_open() {
                self.log_forward_cursor(place);
            }
        }
        self.pump_forwards(out);
    }
}

/// Whether a message that was refused like this may be accepted later.
const fn is_passing(kind: RefusalKind) -> bool {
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
