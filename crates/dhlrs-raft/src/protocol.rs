//! The types of Raft, and their encoding in logs and messages.

pub(crate) mod format;
pub(crate) mod history;
pub(crate) mod message;
pub(crate) mod raft_config;
