//! Compaction of the history at a Mark.

pub(crate) mod checkpoint;
pub(crate) mod mark_reduction;
pub(crate) mod mark_trial;
pub(crate) mod marks;
pub(crate) mod pruning;
pub(crate) mod traces;
