//! The calls that configure, show and repair the backlogs of forwards and publications.

use dhlrs_clock::Time;
use dhlrs_wire::{BacklogAction, BacklogReport, GapNotice, Reply};

use crate::config::outlets::OutletOptions;
use crate::machine::Store;
use crate::port::{Output, Outputs};
use crate::request::RequestId;
use crate::serving::forward::reported_gaps;

impl Store {
    /// Sets the backlogs' size limit and spool, and lets the store report gaps instead of stopping. Call it once, after
    /// [`publish`](Self::publish) and before the log is read. The driver must run each [`Work`](crate::Work).
    pub fn configure_outlets(&mut self, options: OutletOptions) {
        self.serving.forwards.configure(&self.state.config, options);
    }

    /// Returns one report for each forward, and then one for each publication.
    #[must_use]
    pub fn backlogs(&self, now: Time) -> Vec<BacklogReport> {
        self.serving.forwards.backlogs(now, &self.state.head)
    }

    pub(super) fn take_gap_notice(&mut self, id: RequestId, notice: &GapNotice, out: &mut Outputs) {
        if self.judges(id, out) && self.state.takes_more(id, out) {
            let result =
                reported_gaps::take_notice(&mut self.state, &self.serving.forwards.sender, notice);
            self.state.tickets.answer(id, result.map(Reply::Gap));
        }
    }

    pub(super) fn ask_backlogs(
        &mut self,
        now: Time,
        id: RequestId,
        action: BacklogAction,
        target: Option<&str>,
        out: &mut Outputs,
    ) {
        if action == BacklogAction::Show {
            let mut reports = self.backlogs(now);
            reports.retain(|report| target.is_none_or(|target| report.target == target));
            let result = Ok(Reply::Backlogs(reports));
            out.push(Output::Answer { id, result });
        } else if self.judges(id, out) && self.state.takes_more(id, out) {
            let result = self.forwarding().settle_gaps(action, target, out);
            self.state.tickets.answer(id, result);
        }
    }
}
