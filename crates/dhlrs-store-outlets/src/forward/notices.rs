//! Reports a forward, its gap and the problems of its node to its target, and executes the decisions of an admin there.

use dhlrs_store_core::config::outlets::ForwardMode;
use dhlrs_store_core::durable::gap::Goal;
use dhlrs_store_core::edits::cause::sender_id;
use dhlrs_wire::{
    Answer, GapNotice, ProblemKind, RefusalKind, Reply, Request, SOURCE_PROBLEMS_MAX, WriteOutcome,
};

use crate::forward::forward_state::Running;
use crate::forward::report::{gap_cause, is_repairing};
use crate::forward::sender::Sending;
use crate::forward::{Forwards, OutgoingRequest, sources};

/// The interval in ms at which an open gap or move is reported, and a failed notice is retried.
const NOTICE_MS: u64 = 15_000;
/// The interval in ms between the notices of a forward that sends no probes.
const QUIET_MS: u64 = 86_400_000;
/// The pause in ms after a notice was denied.
const REFUSED_MS: u64 = 600_000;

#[derive(Debug, Default)]
pub(super) struct Notices {
    /// The cause in the last notice, and whether a repair was running. `None`: this process has sent no notice, so the
    /// target may still list an earlier gap.
    sent: Option<(Option<String>, bool)>,
    /// The kinds of problems of the node.
    problems: Vec<ProblemKind>,
    is_in_flight: bool,
    /// Monotonic time in ms at which the notice is repeated. `None`: it is not repeated.
    pub(super) again_at_ms: Option<u64>,
}

impl Notices {
    pub(super) fn tick(&mut self, now_ms: u64) {
        if self.again_at_ms.take_if(|at_ms| *at_ms <= now_ms).is_some() {
            self.sent = None;
        }
    }

    /// Sends a notice as soon as none is in flight.
    pub(super) fn repeat_now(&mut self) {
        self.sent = None;
    }

    /// Repeats the notice, because the target may have lost it.
    pub(super) fn repeat_at(&mut self, at_ms: u64) {
        self.again_at_ms = Some(at_ms);
    }
}

impl Forwards {
    pub fn note_problems(&mut self, kinds: &[ProblemKind]) {
        let kinds = &kinds[..kinds.len().min(SOURCE_PROBLEMS_MAX)];
        for Running { notices, .. } in &mut self.list {
            if notices.problems != kinds {
                notices.problems = kinds.to_vec();
                notices.repeat_now();
                self.is_due = true;
            }
        }
    }
}

impl Sending<'_> {
    /// Asks for the moved records, if the answer to a message counts other moves than the known ones.
    pub(super) fn note_moves(&mut self, outcome: &WriteOutcome) {
        let known = || sources::own_moves(&self.state.head, self.running.outlet.id).count;
        if outcome.moves > 0 && outcome.moves != known() {
            self.running.notices.repeat_now();
        }
    }

    pub(super) fn send_notice(&mut self) {
        let sends_probes = self.can_have_lost();
        let running = &mut *self.running;
        let gaps = &running.outlet.gaps;
        let cause = gap_cause(gaps, &running.outlet.refusals).or_else(|| running.stopped.clone());
        // Until its first check has ended, a forward does not know that it has no gap.
        let is_quiet = cause.is_none() && gaps.goal == Some(Goal::Check);
        let state = (cause, is_repairing(gaps));
        if !self.setting.reports_gaps
            || is_quiet
            || running.notices.is_in_flight
            || running.notices.sent.as_ref() == Some(&state)
        {
            return;
        }
        let (mut cause, is_repairing) = state.clone();
        if let Some(cause) = cause
            .as_mut()
            .filter(|_| running.outlet.mode == ForwardMode::Exact)
        {
            cause.push_str(". The forward is `exact`, so a repair removes all other data there");
        }
        running.notices.sent = Some(state);
        running.notices.is_in_flight = true;
        running.notices.again_at_ms = None;
        let notice = GapNotice {
            path: running.forward.to.path().borrowed().into_owned(),
            source: format!("{}/{}", running.store, running.outlet.pattern),
            incarnation: self.state.head.incarnation(),
            cause,
            is_repairing,
            sends_probes,
            sender: sender_id(&running.copy_id),
            problems: running.notices.problems.clone(),
            dismissed_moves: sources::own_moves(&self.state.head, running.outlet.id).dismissed,
        };
        self.ask(OutgoingRequest::Notice, Request::Gap(Box::new(notice)));
    }

    pub(super) fn notice_answered(&mut self, result: &Answer) {
        let mut has_moves = false;
        if let Ok(Reply::Gap(_, moves)) = result {
            has_moves = sources::is_open(moves);
            if self.state.is_open() {
                sources::take_moves(self.state, self.running.outlet.id, (**moves).clone());
            }
        }
        let sends_probes = self.can_have_lost();
        let notices = &mut self.running.notices;
        notices.is_in_flight = false;
        let is_refused = matches!(result, Err(refusal) if refusal.kind() == RefusalKind::Denied);
        if matches!(notices.sent, Some((None, _))) && (is_refused || result.is_ok()) && !has_moves {
            // Otherwise a probe finds a target that has forgotten the source.
            if !sends_probes {
                notices.repeat_at(self.now.monotonic_ms + QUIET_MS);
            }
            return;
        }
        let pause_ms = if is_refused { REFUSED_MS } else { NOTICE_MS };
        notices.repeat_at(self.now.monotonic_ms + pause_ms);
        if let Ok(Reply::Gap(Some(action), _)) = result
            && self.state.is_open()
        {
            self.settle(*action);
            self.state.commit_groups.require_sync();
        }
    }
}
