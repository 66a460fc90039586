//! One line of the table of steps.

use super::{Run, setup::Need, tally::Tally};
use crate::XtaskError;

type Action = fn(&Run<'_>) -> Result<Tally, XtaskError>;

/// A check, and the conditions under which it runs.
#[derive(Debug)]
pub(super) struct Step {
    /// The name for `--only` and in the output.
    pub(super) name: &'static str,
    /// The statement that it proves.
    pub(super) about: &'static str,
    pub(super) lane: Lane,
    pub(super) action: Action,
    /// The steps that prepare it. They stand before it in the table.
    pub(super) after: &'static [&'static str],
    /// If the machine lacks one of these, the step is skipped.
    pub(super) needs: &'static [Need],
    /// These are installed before it runs, beside the needs of `--all`.
    pub(super) installs: &'static [Need],
    /// Whether it adds Kafka to the builds and the brokers of its run.
    pub(super) uses_kafka: bool,
    pub(super) suite: Suite,
}

/// The steps that one option of `cargo xtask test` adds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Suite {
    /// No option. These steps install nothing, and need no root.
    Basic,
    /// `--all`.
    Rest,
    /// `--full`.
    Long,
}

/// The steps of a lane run one after the other. All lanes run at the same time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    /// Mostly steps that compile. Cargo lets only one of them use the target directory at a time.
    Cargo,
    /// Steps that compute, and never wait.
    Logic,
    /// Steps that run processes of `dhlrs`.
    Processes,
    /// Steps that mostly wait for brokers and timers.
    Brokers,
}

impl Step {
    pub(super) const fn new(
        name: &'static str,
        lane: Lane,
        about: &'static str,
        action: Action,
    ) -> Self {
        Self {
            name,
            about,
            lane,
            action,
            after: &[],
            needs: &[],
            installs: &[],
            uses_kafka: false,
            suite: Suite::Rest,
        }
    }

    pub(super) const fn after(self, after: &'static [&'static str]) -> Self {
        Self { after, ..self }
    }

    pub(super) const fn needs(self, needs: &'static [Need]) -> Self {
        Self { needs, ..self }
    }

    pub(super) const fn installs(self, installs: &'static [Need]) -> Self {
        Self { installs, ..self }
    }

    pub(super) const fn with_kafka(self) -> Self {
        Self {
            uses_kafka: true,
            ..self
        }
    }

    pub(super) const fn basic(self) -> Self {
        Self {
            suite: Suite::Basic,
            ..self
        }
    }

    pub(super) const fn long(self) -> Self {
        Self {
            suite: Suite::Long,
            ..self
        }
    }
}

impl Lane {
    pub(super) const ALL: [Self; 4] = [Self::Cargo, Self::Logic, Self::Processes, Self::Brokers];
}
