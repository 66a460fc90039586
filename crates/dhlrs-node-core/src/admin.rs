//! Changes the stores and the limits of a running node.

pub(crate) mod memory;
pub(crate) mod replica_options;
#[cfg(feature = "replicated")]
pub(crate) mod store_tasks;
pub(crate) mod stores;
