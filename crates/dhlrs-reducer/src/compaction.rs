//! Compaction of the history at a compaction point (`Mark` in the code). The *base* is the compacted snapshot at that
//! point, and the *tail* holds the events since.

pub(crate) mod checkpoint;
pub(crate) mod compaction_trial;
pub(crate) mod compactor;
pub(crate) mod marks;
pub(crate) mod open_conflicts;
pub(crate) mod pruning;
mod replay;
pub(crate) mod traces;
