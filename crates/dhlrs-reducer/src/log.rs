//! The stored events: their order, their causal history, and their delivery to the tree.

pub(crate) mod block;
pub(crate) mod branch_filter;
pub(crate) mod causality;
pub(crate) mod control;
pub(crate) mod delivery;
pub(crate) mod event_log;
pub(crate) mod history;
pub(crate) mod knowledge;
pub(crate) mod packed;
mod past_branch;
pub(crate) mod past_paths;
pub(crate) mod rank;
pub(crate) mod recents;
pub(crate) mod scheduler;
pub(crate) mod step;
pub(crate) mod tail;
