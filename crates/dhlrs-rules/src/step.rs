//! The output of a step.

use dhlrs_bag::Text;

use crate::{Fields, Halted, RecordChange};

/// The changes produced by one step. The caller commits them as one revision.
#[derive(Clone, PartialEq, Debug, Default)]
#[non_exhaustive]
pub struct Step {
    /// The added, changed and removed conclusions and [own facts](crate::Rules::own_types), sorted by path.
    pub conclusions: Vec<Conclusion>,
    /// The added, changed and removed records, sorted by rule and key.
    pub records: Vec<RecordChange>,
    /// The rules that were halted for exceeding a limit in this step.
    pub halted: Vec<Halted>,
    /// Warnings for the process log, for example about a failed call.
    pub warnings: Vec<Text>,
    /// The lines that rules have logged while they wrote own facts.
    pub logs: Vec<Text>,
}

/// A conclusion that was added, changed or removed.
#[derive(Clone, PartialEq, Debug)]
pub struct Conclusion {
    /// The conclusion's path in the store, such as `Dry.w7`.
    pub path: Text,
    /// The fields before the step; `None` if the conclusion is new.
    pub old: Option<Fields>,
    /// The fields after the step; `None` if the conclusion was removed.
    pub new: Option<Fields>,
}

impl Step {
    /// Whether nothing has changed.
    pub fn is_empty(&self) -> bool {
        self.conclusions.is_empty()
            && self.records.is_empty()
            && self.halted.is_empty()
            && self.warnings.is_empty()
            && self.logs.is_empty()
    }
}
