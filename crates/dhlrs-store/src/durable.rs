//! The data that reaches the disk: records, the commit groups that carry them, and checkpoints.

pub(crate) mod answer;
pub(crate) mod checkpoint;
pub(crate) mod chunk;
pub(crate) mod cursor;
pub(crate) mod deadline;
pub(crate) mod entry;
pub(crate) mod freshness;
pub(crate) mod gap;
pub(crate) mod image;
pub(crate) mod lineage;
pub(crate) mod mark_checkpoint;
pub(crate) mod mirror;
pub(crate) mod record;
pub(crate) mod replica;
pub(crate) mod rules;
pub(crate) mod session;
pub(crate) mod sync_schedule;
pub(crate) mod ticket;
pub(crate) mod watches;
