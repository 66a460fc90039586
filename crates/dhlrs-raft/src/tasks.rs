//! The background tasks that a member runs in addition to openraft.

pub(crate) mod call_server;
pub(crate) mod departure;
pub(crate) mod history_copy;
pub(crate) mod leadership;
pub(crate) mod read_barrier;
pub(crate) mod upkeep;
