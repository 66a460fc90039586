//! Reports a forward's gap to its target, and executes the action that an admin has marked it for there.

use dhlrs_wire::{Answer, GapNotice, RefusalKind, Reply, Request};

use crate::config::outlets::ForwardMode;
use crate::durable::gap::Goal;
use crate::serving::forward::Errand;
use crate::serving::forward::report::{gap_cause, is_repairing};
use crate::serving::forward::sender::Sending;

/// The interval in ms at which an open gap is reported, and a failed notice is retried.
const NOTICE_MS: u64 = 15_000;
/// The pause in ms after a notice was denied.
const REFUSED_MS: u64 = 600_000;

#[derive(Debug, Default)]
pub(super) struct Notices {
    /// The cause in the last notice, and whether a repair was running. `None`: this process has sent no notice, so the
    /// target may still list an earlier gap.
    sent: Option<(Option<String>, bool)>,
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

    /// Repeats the notice, because the target may have lost it.
    pub(super) fn repeat_at(&mut self, at_ms: u64) {
        self.again_at_ms = Some(at_ms);
    }
}

impl Sending<'_> {
    pub(super) fn send_notice(&mut self) {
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
        running.notices = Notices {
            sent: Some(state),
            is_in_flight: true,
            again_at_ms: None,
        };
        let notice = GapNotice {
            path: running.forward.to.path().borrowed().into_owned(),
            source: format!("{}/{}", running.store, running.outlet.pattern),
            incarnation: self.state.head.incarnation(),
            cause,
            is_repairing,
        };
        self.ask(Errand::Notice, Request::Gap(Box::new(notice)));
    }

    pub(super) fn notice_answered(&mut self, result: &Answer) {
        let notices = &mut self.running.notices;
        notices.is_in_flight = false;
        let is_refused = matches!(result, Err(refusal) if refusal.kind() == RefusalKind::Denied);
        if matches!(notices.sent, Some((None, _))) && (is_refused || result.is_ok()) {
            return;
        }
        let pause_ms = if is_refused { REFUSED_MS } else { NOTICE_MS };
        notices.repeat_at(self.now.monotonic_ms + pause_ms);
        if let Ok(Reply::Gap(Some(action))) = result
            && self.state.is_open()
        {
            self.settle(*action);
            self.state.tickets.require_sync();
        }
    }
}
