//! Reports lost messages in the status and the log.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_wire::ProblemKind;
use tokio::time::{Duration, Instant};

use crate::task::TopicTask;

/// The time for which the status reports a loss.
const REPORTED: Duration = Duration::from_secs(24 * 3_600);
/// Each report is a line of the log. Within this time, each subject is reported once.
const PERIOD: Duration = Duration::from_secs(60);
const REPORTS_PER_PERIOD_MAX: usize = 32;

/// The status has one problem for each cause, so that a frequent one hides no other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Loss {
    Refusal,
    Session,
    Qos,
    CutReplay,
    Unreplayed,
    Gap,
}

#[derive(Debug, Default)]
pub(crate) struct Losses {
    /// The beginning of the last period of each reported cause, and the subjects in that period.
    periods: BTreeMap<Loss, (Instant, BTreeSet<String>)>,
}

impl Losses {
    pub(crate) async fn report(
        &mut self,
        task: &TopicTask,
        loss: Loss,
        subject: &str,
        message: &str,
    ) {
        let new = || (Instant::now(), BTreeSet::new());
        let period = self.periods.entry(loss).or_insert_with(new);
        if period.0.elapsed() > PERIOD {
            *period = new();
        }
        if period.1.len() < REPORTS_PER_PERIOD_MAX && period.1.insert(subject.to_owned()) {
            set_problem(task, loss, Some(format!("{}: {message}", task.url))).await;
        }
    }

    pub(crate) async fn forget_old(&mut self, task: &TopicTask) {
        let old = self
            .periods
            .extract_if(.., |_, (since, _)| since.elapsed() > REPORTED);
        for (loss, _) in Vec::from_iter(old) {
            set_problem(task, loss, None).await;
        }
    }
}

async fn set_problem(task: &TopicTask, loss: Loss, message: Option<String>) {
    let subject = format!("{} {loss:?}", task.number);
    task.shared
        .report_problem(ProblemKind::MessagesLost, subject, message)
        .await;
}
