//! The requests that this process makes: writes, watches and remote reads.

pub(crate) mod outbox;
pub(crate) mod remote_reads;
pub(crate) mod watches;
