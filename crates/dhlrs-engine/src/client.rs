//! The requests that this process makes for its own code, triggers, rules and resolvers.

pub(crate) mod outbox;
pub(crate) mod reactions;
pub(crate) mod remote_reads;
pub(crate) mod watches;
pub(crate) mod writer;
