//! The entry of one `--consume` or `--publish` in the status.

use dhlrs_bag::Snapshot;
use dhlrs_node_core::internal::wall_timestamp;
use dhlrs_wire::PartPhase;

use crate::consuming::short;
use crate::task::losses::Loss;
use crate::task::{End, Progress, TopicTask};

const SHOWN_TOPIC_BYTES_MAX: usize = 200;
const OMITTED: &str =
    "omitted by this start, but its messages are stored whenever other options use its broker";

pub(super) struct Row {
    pub(super) task: TopicTask,
    pub(super) progress: Progress,
}

impl Row {
    pub(super) fn new(task: TopicTask) -> Self {
        Self {
            task,
            progress: Progress::default(),
        }
    }

    pub(super) async fn report(&mut self, phase: PartPhase, state: &str) -> Result<(), End> {
        if self.task.is_paused {
            return self
                .task
                .report(&mut self.progress, PartPhase::Paused, OMITTED)
                .await;
        }
        self.task.report(&mut self.progress, phase, state).await
    }

    pub(super) async fn report_running(&mut self) -> Result<(), End> {
        self.progress.losses.forget_old(&self.task).await;
        self.report(PartPhase::Running, "running").await
    }

    pub(super) async fn report_loss(&mut self, loss: Loss, message: &str) {
        let losses = &mut self.progress.losses;
        losses.report(&self.task, loss, "", message).await;
    }

    /// Counts and reports a message that can never be stored or sent. `outcome` completes "a message … was not".
    pub(super) async fn refuse(&mut self, subject: &str, outcome: &str, why: &str) {
        self.progress.refused += 1;
        let subject = short(subject, SHOWN_TOPIC_BYTES_MAX);
        let report = format!("a message for {subject:?} was not {outcome}: {why}");
        let losses = &mut self.progress.losses;
        losses
            .report(&self.task, Loss::Refusal, &subject, &report)
            .await;
    }

    /// Counts a message. A replay is not new.
    pub(super) fn count(&mut self, is_new: bool) {
        let counts = &mut self.progress.counts;
        counts.messages += 1;
        if is_new {
            counts.last = Some(wall_timestamp());
        }
    }

    /// Returns the published tree of the store.
    pub(super) async fn tree(&self) -> Result<Snapshot, End> {
        let tree = self
            .task
            .with_store(|store| Some(store.published().clone()))
            .await?;
        tree.ok_or_else(|| End::Store("it is not open".to_owned()))
    }
}
