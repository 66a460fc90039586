//! The parts of a write, as a builder holds them.

use dhlrs_bag::{Edit, GuardedEdit, Precondition};
use dhlrs_json::document::{Action, WriteStep};
use dhlrs_path::Path;

#[derive(Debug)]
pub(crate) enum Part {
    /// An edit that the store takes as it is.
    Edit(GuardedEdit),
    /// A step that the planner must turn into edits.
    Step(Box<WriteStep>),
}

impl Part {
    pub(crate) fn step(path: Path<'static>, action: Action) -> Self {
        Self::Step(Box::new(WriteStep::new(path, action)))
    }

    pub(super) fn path(&self) -> &Path<'static> {
        match self {
            Self::Edit(guarded) => guarded.edit.path(),
            Self::Step(step) => &step.path,
        }
    }

    pub(super) fn require(&mut self, precondition: Option<Precondition>) {
        match self {
            Self::Edit(guarded) => guarded.precondition = precondition,
            Self::Step(step) => step.precondition = precondition,
        }
    }

    fn into_step(self) -> WriteStep {
        match self {
            Self::Edit(GuardedEdit { edit, precondition }) => WriteStep {
                precondition,
                ..WriteStep::new(edit.path().clone(), Action::Edit(edit))
            },
            Self::Step(step) => *step,
        }
    }
}

impl From<Edit> for Part {
    fn from(edit: Edit) -> Self {
        Self::Edit(edit.into())
    }
}

/// A whole write: its edits if no part needs the planner, and otherwise all parts as steps.
pub(super) enum Parts {
    Edits(Vec<GuardedEdit>),
    Steps(Vec<WriteStep>),
}

impl Parts {
    pub(super) fn of(parts: Vec<Part>) -> Self {
        if parts.iter().any(|part| matches!(part, Part::Step(_))) {
            return Self::Steps(parts.into_iter().map(Part::into_step).collect());
        }
        let edits = parts.into_iter().filter_map(|part| match part {
            Part::Edit(guarded) => Some(guarded),
            Part::Step(_) => None,
        });
        Self::Edits(edits.collect())
    }
}
