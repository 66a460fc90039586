//! The requests of an admin that repair or dismiss gaps.

use dhlrs_wire::{AnyAnswer, AnyReply, BacklogAction, BacklogReport, Refusal, RefusalKind};

use crate::durable::gap::Goal;
use crate::port::Outputs;
use crate::serving::forward::forwarding::Forwarding;

impl Forwarding<'_> {
    /// Repairs or dismisses the gaps of the selected outlets, and returns the reports of those outlets.
    pub(crate) fn settle_gaps(
        &mut self,
        action: BacklogAction,
        target: Option<&str>,
        out: &mut Outputs,
    ) -> AnyAnswer {
        let now = self.forwards.now;
        let places = chosen(&self.forwards.backlogs(now, &self.state.head), target)?;
        for place in places.iter().copied() {
            if let Some(mut sending) = self.sending(place, out) {
                sending.resume();
                sending.running.mending.cancel();
                let gaps = &mut sending.running.outlet.gaps;
                if action == BacklogAction::Repair {
                    gaps.goal = Some(Goal::Requested);
                } else {
                    gaps.goal.take_if(|goal| *goal != Goal::Check);
                    gaps.open = None;
                    gaps.foreign.keep();
                }
            } else if let Some(outlet) = self.forwards.outlets_mut().nth(place) {
                // A topic receives the current values automatically.
                outlet.gaps.open = None;
            }
        }
        self.state.tickets.require_sync();
        self.pump_forwards(out);
        let reports = self.forwards.backlogs(now, &self.state.head);
        Ok(AnyReply::Backlogs(
            places
                .iter()
                .filter_map(|place| reports.get(*place))
                .cloned()
                .collect(),
        ))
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
        _ if reports.is_empty() => "the store has no forward and no publication".to_owned(),
        Some(target) => format!("the store sends nothing to {target}. Its targets: {targets}"),
        None => format!(
            "no forward or publication has a gap. To choose one, specify its target: {targets}"
        ),
    };
    Err(Refusal::new(RefusalKind::Missing, message))
}
