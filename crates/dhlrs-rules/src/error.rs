//! The error of a rule set, which lists its mistakes.

use std::fmt;

use dhlrs_bag::Text;

use crate::{Mistake, MistakeKind};

/// The errors in a rule set. Prints one line for each mistake: `FILE:LINE:COLUMN: MESSAGE`.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub struct RulesError {
    file: Text,
    // Invariant: not empty, and in source order.
    mistakes: Vec<Mistake>,
}

impl RulesError {
    pub(crate) fn new(file: Text, mistakes: Vec<Mistake>) -> Self {
        debug_assert!(!mistakes.is_empty());
        Self { file, mistakes }
    }

    /// Returns the mistakes in source order, at most [`MISTAKES_MAX`](crate::MISTAKES_MAX).
    pub fn mistakes(&self) -> &[Mistake] {
        &self.mistakes
    }

    /// The kind of the first mistake.
    pub fn kind(&self) -> MistakeKind {
        self.mistakes
            .first()
            .map_or(MistakeKind::Syntax, Mistake::kind)
    }
}

impl fmt::Display for RulesError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, mistake) in self.mistakes.iter().enumerate() {
            if index > 0 {
                f.write_str("\n")?;
            }
            write!(f, "{}:{mistake}", self.file)?;
        }
        Ok(())
    }
}
