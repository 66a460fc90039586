//! The data that reaches the disk: records, the commit groups that carry them, and checkpoints.

pub mod answer;
pub mod checkpoint;
pub mod chunk;
pub mod commit_group;
#[cfg(feature = "replicated")]
pub mod compaction_checkpoint;
pub mod cursor;
pub mod deadline;
pub mod draft;
pub mod entry;
pub mod freshness;
pub mod gap;
pub mod image;
pub mod lineage;
pub mod mirror;
pub mod record;
pub mod replica;
#[cfg(feature = "replicated")]
pub mod replica_image;
pub mod rules;
pub mod session;
#[cfg(feature = "replicated")]
pub mod stored_run;
pub mod sync_schedule;
pub mod watches;
