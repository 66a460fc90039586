//! Probes: a forward finds out whether its source or its target has gone back to an older state.
//!
//! Each end keeps the last revision that it has of the other end, and that other end checks it against its own history.
//! A new message would overwrite both revisions, so a probe precedes the messages of each session, and of each run. Within
//! a session, the counters reveal a target that has gone back.

use dhlrs_store_core::durable::gap::{GapCause, Loss};
use dhlrs_store_core::durable::session::SessionId;
use dhlrs_store_core::edits::cause;
use dhlrs_wire::{Answer, Extra, ForwardProbe, Intent, ProbeAnswer, Reply, Request, Revision};

use crate::forward::sender::Sending;
use crate::forward::{Duty, OutgoingRequest};

/// Interval in ms between the probes of a forward.
pub(super) const PROBE_MS: u64 = 600_000;
/// Delay in ms before a failed probe is retried, if no message waits for it.
const PROBE_RETRY_MS: u64 = 10_000;

#[derive(Debug, Default)]
pub(super) struct Probes {
    /// The newest revision with which the target has acknowledged a change. `None`: the logged one is the newest.
    pub(super) seen: Option<Revision>,
    /// The session for which a probe is in flight.
    pending: Option<SessionId>,
    /// The session for which a probe was answered.
    passed: Option<SessionId>,
    /// Whether this store's own history was checked. It can go back only before a run begins.
    has_checked_source: bool,
    /// Whether a comparison waits for the answer to a probe.
    pub(super) is_awaited: bool,
}

impl Sending<'_> {
    /// An idle forward gets no other answers that would reveal a loss.
    pub(super) fn probe_if_due(&mut self) {
        if self.running.mending.probe_at_ms.is_none() && self.can_have_lost() {
            self.probe();
        }
    }

    /// Whether messages may be sent in this session. If not, a probe is in flight.
    pub(super) fn is_probed(&mut self, session: SessionId) -> bool {
        if !self.can_have_lost() {
            self.running.probes.passed = Some(session);
        }
        let probes = &self.running.probes;
        let has_passed = probes.passed == Some(session);
        if !has_passed && probes.pending != Some(session) {
            self.probe();
        }
        has_passed
    }

    /// Makes sure that a loss is found before a comparison writes, if that comparison would not repair the loss.
    pub(super) fn probe_for_comparison(&mut self) {
        if self.can_have_lost() {
            self.running.probes.is_awaited = true;
            self.probe();
        }
    }

    /// A store in memory has no past with its target until the target has answered.
    pub(super) fn can_have_lost(&self) -> bool {
        let has_past = self.state.config.logged || self.running.outlet.gaps.target.is_some();
        self.setting.reports_gaps && has_past
    }

    fn probe(&mut self) {
        let session = self.cursor().and_then(|cursor| cursor.session);
        let running = &mut *self.running;
        running.mending.probe_at_ms = Some(self.now.monotonic_ms + PROBE_MS);
        running.probes.pending = session;
        let seen = running.seen();
        let forward = running.outlet.short_id();
        let sender = cause::sender_id(&running.copy_id);
        let request = Request::Probe(Box::new(ForwardProbe {
            forward,
            sender,
            seen,
        }));
        self.ask(OutgoingRequest::Probe { seen, session }, request);
    }

    pub(super) fn probe_answered(
        &mut self,
        seen: Option<Revision>,
        session: Option<SessionId>,
        result: Answer,
    ) {
        let probes = &mut self.running.probes;
        let is_pending = probes
            .pending
            .take_if(|own| Some(*own) == session)
            .is_some();
        let is_awaited = is_pending && probes.passed != session;
        match result {
            Ok(Reply::Probed(answer)) if self.state.is_open() => {
                probes.is_awaited = false;
                if is_pending {
                    probes.passed = session;
                }
                if !answer.knows_source {
                    self.running.notices.repeat_now();
                }
                self.check_source(answer.received);
                self.check_target(seen, &answer);
            }
            failed => {
                self.running.mending.probe_at_ms = Some(self.now.monotonic_ms + PROBE_RETRY_MS);
                if is_awaited && !self.running.window.flights.is_empty() {
                    match failed {
                        Err(refusal) => self.wait_for_target(refusal),
                        Ok(_) => self.running.pause(self.now, None),
                    }
                }
            }
        }
    }

    /// Opens a gap if the target has received a revision that this store has lost.
    fn check_source(&mut self, received: Option<Revision>) {
        if std::mem::replace(&mut self.running.probes.has_checked_source, true) {
            return;
        }
        let head = &self.state.head;
        // A revision of another history comes from an earlier source, whose data the first comparison finds.
        let lost = received.filter(|revision| {
            head.incarnation().continues(revision.incarnation) && !head.has_revision(*revision)
        });
        let outlet = &mut self.running.outlet;
        let known = outlet.gaps.lost.map(|loss| loss.revision);
        let Some(revision) = lost.filter(|lost| Some(*lost) != known) else {
            return;
        };
        outlet.gaps.lost = Some(Loss {
            revision,
            found_at: head.revision,
        });
        outlet.open_gap(GapCause::RestoredSource);
        outlet.log_gaps(self.state);
        self.running.mending.cancel();
        // A leader continues the session of its predecessor, whose next counters the lost changes have used.
        if self.setting.duty == Duty::Leads {
            self.forget_session();
        }
    }

    /// Opens a gap if the target has lost a revision with which it had acknowledged a change.
    fn check_target(&mut self, seen: Option<Revision>, answer: &ProbeAnswer) {
        let outlet = &mut self.running.outlet;
        let is_another = outlet.gaps.target.is_some() && outlet.note_target(answer.incarnation);
        if is_another {
            self.note_restored_target();
        } else if answer.lacks_seen && seen == self.running.seen() {
            self.note_restored_target();
            // The target may still have the session, with an earlier counter.
            if self.cursor().is_some_and(|cursor| cursor.counter > 0) {
                self.forget_session();
            }
        }
    }

    /// Records the revision with which the target has acknowledged a change.
    pub(super) fn note_target(&mut self, revision: Revision) {
        if !self.setting.reports_gaps {
            return;
        }
        if self.running.outlet.note_target(revision.incarnation) {
            self.note_restored_target();
        }
        let running = &mut *self.running;
        // A retry gets the revision of its first answer.
        if running
            .seen()
            .is_none_or(|seen| seen.number < revision.number)
        {
            running.probes.seen = Some(revision);
        }
        let probe_at_ms = &mut running.mending.probe_at_ms;
        probe_at_ms.get_or_insert(self.now.monotonic_ms + PROBE_MS);
    }

    /// Adds the newest revision that may be sent to the first message of a request.
    pub(super) fn announce(&self, message: &mut Intent) {
        let number = self.state.synced_revision();
        // The target keeps its evidence of a loss while the store could go back again to a state without the gap.
        let keeps_evidence =
            (self.running.outlet.gaps.lost).is_some_and(|loss| number <= loss.found_at);
        if self.setting.reports_gaps && self.state.config.logged && !keeps_evidence {
            message.extras.push(Extra::Forwarded {
                forward: self.running.outlet.short_id(),
                revision: self.state.head.revision_at(number),
            });
        }
    }
}
