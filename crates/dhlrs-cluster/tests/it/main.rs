//! Whole clusters: on one thread with a paused clock, a bus and disks in memory, and as real processes.
#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod actor_jobs;
mod actor_upgrades;
mod actors;
mod archives;
mod closing;
mod full_disks;
mod full_memory;
mod histories;
mod housekeeping;
mod job_ids;
mod key_types;
mod lab;
mod leaving;
mod locks;
mod map_keys;
mod maps;
mod members;
mod outlets;
#[cfg(unix)]
mod processes;
mod programs;
mod queues;
mod retries;
mod rolling_upgrades;
mod shards;
mod silence;
mod storms;
mod streams;
mod stuck_actors;
mod topics;
