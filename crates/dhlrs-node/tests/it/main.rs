//! The guarantees of a node, over the memory transport unless a test says otherwise.

#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod access;
mod alarms;
mod archives;
mod blobs;
mod checkpoints;
mod deferred_syncs;
mod delivery;
mod devices;
mod durable;
mod echoes;
mod failures;
mod following;
mod forwards;
mod gate;
mod heartbeats;
mod lifetimes;
mod lists;
mod locks;
mod long_reads;
mod memory;
mod merging;
mod mesh;
mod new_replicas;
mod once;
mod parts;
mod power;
mod remote;
mod resolvers;
mod retention;
mod rooted_topics;
mod rules;
mod searches;
mod starting;
mod stops;
mod structs;
mod sync;
mod topic_histories;
mod topic_strangers;
mod topics;
mod typed;
mod warnings;
mod watches;
mod workers;
