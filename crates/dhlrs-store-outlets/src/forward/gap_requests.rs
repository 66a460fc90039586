//! The requests of an admin that repair or dismiss gaps.

use dhlrs_store_core::durable::gap::{Foreign, Goal};
use dhlrs_store_core::port::Outputs;
use dhlrs_wire::{Answer, BacklogAction, BacklogReport, Refusal, RefusalKind, Reply};

use crate::forward::lifecycle::Forwarding;
use crate::forward::outlet::Outlet;
use crate::forward::reported_gaps;
use crate::forward::sender::Sending;

impl Forwarding<'_> {
    /// Repairs or dismisses the gaps of the selected outlets, marks the selected gaps of other stores, and returns their reports.
    pub(crate) fn settle_gaps(
        &mut self,
        action: BacklogAction,
        target: Option<&str>,
        out: &mut Outputs,
    ) -> Answer {
        let now = self.forwards.now;
        let mut reports = self.forwards.backlogs(now, &self.state.head);
        let outlets = reports.len();
        let mut incoming = Vec::from_iter(reported_gaps::open(&self.state.head));
        // Dismissing all other gaps must not cancel a repair that its source has not found yet.
        incoming.retain(|(_, gap)| {
            action == BacklogAction::Repair || target.is_some() || !gap.awaits_repair()
        });
        reports.extend(incoming.iter().map(|(_, gap)| gap.report()));
        // The store's own outlets come first, so that their repair marks no other gap.
        let places = chosen(&reports[..outlets], target).or_else(|_| chosen(&reports, target))?;
        for place in places.iter().copied() {
            if let Some((id, gap)) = place
                .checked_sub(outlets)
                .and_then(|place| incoming.get_mut(place))
            {
                gap.mark(*id, action, self.state);
            } else if let Some(mut sending) = self.sending(place, out) {
                sending.settle(action);
            } else if let Some(Outlet { gaps, .. }) = self.forwards.outlets_mut().nth(place) {
                // A topic receives the current values automatically.
                gaps.open = None;
                if action == BacklogAction::Repair && gaps.foreign != Foreign::Absent {
                    gaps.goal = Some(Goal::Requested);
                } else {
                    gaps.foreign.keep();
                }
            }
        }
        self.state.commit_groups.require_sync();
        self.pump_forwards(out);
        let mut reports = self.forwards.backlogs(now, &self.state.head);
        reports.extend(incoming.iter().map(|(_, gap)| gap.report()));
        Ok(Reply::Backlogs(
            places
                .iter()
                .filter_map(|place| reports.get(*place))
                .cloned()
                .collect(),
        ))
    }
}

impl Sending<'_> {
    pub(super) fn settle(&mut self, action: BacklogAction) {
        self.resume();
        self.running.mending.cancel();
        let gaps = &mut self.running.outlet.gaps;
        if action == BacklogAction::Repair {
            gaps.goal = Some(Goal::Requested);
        } else {
            gaps.goal.take_if(|goal| *goal != Goal::Check);
            gaps.close();
            gaps.foreign.keep();
            self.running.outlet.refusals.clear();
        }
    }
}

/// Returns the indexes of the outlets with this target. Without a target, selects the outlets with a gap, or the only
/// outlet.
fn chosen(reports: &[BacklogReport], target: Option<&str>) -> Result<Vec<usize>, Refusal> {
    let is_chosen = |report: &BacklogReport| match target {
        Some(target) => report.target == target,
        None => report.has_gap || reports.len() == 1,
    };
    let places: Vec<usize> = (0..)
        .zip(reports)
        .filter(|(_, report)| is_chosen(report))
        .map(|(place, _)| place)
        .collect();
    let is_whole_topic = |report: &BacklogReport| report.is_topic && !report.has_gap;
    if !places.is_empty()
        && reports
            .iter()
            .filter(|report| is_chosen(report))
            .all(is_whole_topic)
    {
        let message = "the topic has no gap. If its publication waits or has stopped, `dhlrs status` says why";
        return Err(Refusal::new(RefusalKind::Missing, message));
    }
    if !places.is_empty() {
        return Ok(places);
    }
    let targets: Vec<&str> = reports
        .iter()
        .map(|report| report.target.as_str())
        .collect();
    let targets = targets.join(", ");
    let message = match target {
        _ if reports.is_empty() => {
            "the store has no forward and no publication, and no source has reported a gap"
                .to_owned()
        }
        Some(target) => format!(
            "this store has no forward or publication to {target}, and no gap is recorded for it. Its targets: {targets}"
        ),
        None => format!(
            "no forward or publication has a gap. To choose one, specify its target: {targets}"
        ),
    };
    Err(Refusal::new(RefusalKind::Missing, message))
}
