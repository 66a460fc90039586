//! The forwards and backlogs of a store, as its status shows them.

use dhlrs_clock::Time;
use dhlrs_store_core::config::outlets::ForwardMode;
use dhlrs_store_core::durable::chunk::Amount;
use dhlrs_store_core::durable::gap::{Foreign, Gaps, Goal, Leftovers};
use dhlrs_store_core::state::head::Head;
use dhlrs_wire::{BacklogReport, ForwardStatus, PartPhase, Problem, ProblemKind, Refusal};

use crate::forward::forward_state::Running;
use crate::forward::lifecycle::UNSAVED_OUTLET;
use crate::forward::outlet::{DIFFERS, FILES, FIRST_COPY, FOREIGN, Outlet, describe};
use crate::forward::refusals::Refusals;
use crate::forward::spooling::failure_text;
use crate::forward::{Duty, Forwards, reported_gaps};

enum Condition<'a> {
    Paused,
    Stopped(&'a str),
    Refused(&'a Refusal),
    StandsBy,
    Running,
}

impl Forwards {
    fn condition<'a>(&self, running: &'a Running, head: &Head) -> Condition<'a> {
        let cursor = head.forwards.get(&running.outlet.id);
        let failure = running
            .failure
            .as_ref()
            .or(running.mending.failure.as_ref());
        match (&running.stopped, failure, self.setting.duty) {
            _ if running.outlet.is_paused || running.outlet.held_after.is_some() => {
                Condition::Paused
            }
            (Some(why), ..) => Condition::Stopped(why),
            _ if cursor.is_some_and(|cursor| cursor.stopped) => Condition::Stopped("stopped"),
            (_, Some(refusal), _) => Condition::Refused(refusal),
            (.., Duty::StandsBy) => Condition::StandsBy,
            _ => Condition::Running,
        }
    }

    pub fn status(&self, head: &Head) -> Vec<ForwardStatus> {
        let status = |running: &Running| {
            let cursor = running
                .progress
                .as_ref()
                .or(head.forwards.get(&running.outlet.id));
            let condition = self.condition(running, head);
            let phase = match condition {
                Condition::Paused => PartPhase::Paused,
                Condition::Stopped(_) => PartPhase::Stopped,
                Condition::Refused(_) => PartPhase::Waiting,
                Condition::StandsBy | Condition::Running => PartPhase::Running,
            };
            let state = match condition {
                Condition::Paused => "paused",
                Condition::Stopped(why) => why,
                Condition::Refused(_) => "waiting for the target",
                Condition::StandsBy => "standing by for the leader",
                Condition::Running => "running",
            };
            ForwardStatus {
                pattern: running.outlet.pattern.clone(),
                store: running.forward.to.store().clone(),
                revision: cursor.map_or(0, |cursor| cursor.revision),
                refused: cursor.map_or(0, |cursor| cursor.refused),
                state: state.to_owned(),
                phase,
            }
        };
        self.list.iter().map(status).collect()
    }

    pub fn problems(&self, head: &Head) -> Vec<Problem> {
        let mut problems = Vec::new();
        for running in &self.list {
            problems.extend(self.sending_problem(running, head));
            problems.extend(self.gap_problem(&running.outlet, ProblemKind::ForwardGap, head));
        }
        for publishing in &self.publishing {
            problems.extend(self.gap_problem(&publishing.outlet, ProblemKind::TopicGap, head));
        }
        problems.extend(reported_gaps::open(head).map(|(_, gap)| gap.problem(self.sender.store())));
        if self.spooling.spares_orphans {
            problems.push(Problem::new(ProblemKind::ForwardPaused, UNSAVED_OUTLET));
        }
        let large = self.outlets().filter_map(Outlet::size_problem);
        problems.extend(large.map(|text| Problem::new(ProblemKind::BacklogLarge, text)));
        let failure = self.spooling.failure.as_deref().map(failure_text);
        problems.extend(failure.map(|text| Problem::new(ProblemKind::SpoolFailing, text)));
        problems
    }

    fn sending_problem(&self, running: &Running, head: &Head) -> Option<Problem> {
        let store = self.sender.store();
        let (kind, why) = match self.condition(running, head) {
            Condition::Paused => {
                let message = format!(
                    "{}: paused, because {}. Its changes are collected",
                    running.outlet.name(),
                    running.cause_of_pause()
                );
                return Some(Problem::new(ProblemKind::ForwardPaused, message));
            }
            Condition::Stopped(why) => (
                ProblemKind::ForwardStopped,
                format!(
                    "{why}. `dhlrs forward repair //{store}` resumes it with the current values"
                ),
            ),
            Condition::Refused(refusal) => (ProblemKind::ForwardWaiting, refusal.to_string()),
            Condition::StandsBy | Condition::Running => return None,
        };
        let forward = &running.forward;
        Some(Problem::new(
            kind,
            format!(
                "{} -> {}: {why}",
                running.outlet.pattern,
                forward.to.store()
            ),
        ))
    }

    fn gap_problem(&self, outlet: &Outlet, kind: ProblemKind, head: &Head) -> Option<Problem> {
        let gaps = outlet.gaps_in(head);
        let cause = gap_cause(&gaps, &outlet.refusals_in(head))?;
        let store = self.sender.store();
        let repair = format!("`dhlrs forward repair //{store}`");
        let dismiss = format!("`dhlrs forward dismiss //{store}`");
        let is_exact = outlet.mode == ForwardMode::Exact;
        let lacks_values = gaps.open.is_some() || gaps.leftovers.differs;
        let is_whole = gaps.open.is_none() && gaps.leftovers == Leftovers::default();
        let remedy = if kind == ProblemKind::TopicGap && gaps.foreign != Foreign::Absent {
            format!(
                "{repair} removes the keys that this store lacks from the topic, and {dismiss} keeps them"
            )
        } else if kind == ProblemKind::TopicGap {
            format!("The current values are published to the topic; {dismiss} clears this problem")
        } else if gaps.awaits_first_copy() {
            "The present values are sent as soon as the target answers".to_owned()
        } else if is_repairing(&gaps) {
            "No action is needed: a repair will run once the queued changes are sent".to_owned()
        } else if is_whole && gaps.foreign != Foreign::Reported {
            format!("Correct the data or the target, or give the changes up with {dismiss}")
        } else if is_exact {
            format!(
                "{repair} makes the target match this store, and removes all other data there; {dismiss} leaves the target unchanged"
            )
        } else if is_whole {
            format!("The option `exact` removes those bag nodes, and {dismiss} keeps them")
        } else if lacks_values {
            format!("{repair} sends the current values, and {dismiss} accepts the gap")
        } else {
            format!(
                "{repair} sends the current values with their files, and {dismiss} accepts the gap"
            )
        };
        Some(Problem::new(
            kind,
            format!("{}: {cause}. {remedy}", outlet.name()),
        ))
    }

    /// Returns one report for each forward, and then one for each publication.
    pub fn backlogs(&self, now: Time, head: &Head) -> Vec<BacklogReport> {
        let forwards = self.list.iter().map(|running| {
            let outlet = &running.outlet;
            let mut report = report(now, outlet, outlet.backlog.waiting_upto(u64::MAX), head);
            let problem = self.gap_problem(outlet, ProblemKind::ForwardGap, head);
            report.gap_message = problem.map(|problem| problem.message);
            report.has_gap |= matches!(self.condition(running, head), Condition::Stopped(_));
            report
        });
        let topics = self.publishing.iter().map(|publishing| {
            let mut report = report(now, &publishing.outlet, publishing.waiting(), head);
            report.is_topic = true;
            report.is_repairing |= publishing
                .cursor()
                .is_some_and(|cursor| cursor.differs && cursor.position.is_some());
            report
        });
        forwards.chain(topics).collect()
    }
}

fn report(now: Time, outlet: &Outlet, waiting: Amount, head: &Head) -> BacklogReport {
    let gaps = outlet.gaps_in(head);
    let mut report = BacklogReport::default();
    report.pattern.clone_from(&outlet.pattern);
    report.target.clone_from(&outlet.target);
    report.changes = waiting.changes;
    report.bytes = waiting.bytes;
    report.bytes_max = outlet.backlog.bytes_max();
    report.age_ms = (waiting.first_ms > 0).then(|| now.wall_ms.saturating_sub(waiting.first_ms));
    report.given_up = gaps.given_up;
    report.has_gap = gap_cause(&gaps, &outlet.refusals_in(head)).is_some();
    report.is_repairing = is_repairing(&gaps);
    report
}

/// Describes a gap. `None`: there is none.
pub(super) fn gap_cause(gaps: &Gaps, refusals: &Refusals) -> Option<String> {
    let refused = refusals.describe();
    let causes = [
        gaps.open.map(describe),
        (gaps.foreign == Foreign::Reported).then_some(FOREIGN),
        refused.as_deref(),
        gaps.awaits_first_copy().then_some(FIRST_COPY),
        gaps.leftovers.differs.then_some(DIFFERS),
        gaps.leftovers.lacks_files.then_some(FILES),
    ];
    let causes = Vec::from_iter(causes.into_iter().flatten());
    (!causes.is_empty()).then(|| causes.join(". Also, "))
}

pub(super) const fn is_repairing(gaps: &Gaps) -> bool {
    matches!(gaps.goal, Some(Goal::Automatic | Goal::Requested)) || gaps.awaits_first_copy()
}
