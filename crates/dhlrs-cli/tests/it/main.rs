//! Tests of the program: its parts run in this process, and its commands as child processes.
#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test that cannot go on has failed"
)]
// They use signals, terminals, file modes and `sh`.
#![cfg(unix)]

mod access;
mod archives;
mod backlogs;
mod backups;
mod batches;
mod bindings;
mod blobs;
mod blocked;
mod calls;
mod certificates;
mod changes;
mod checks;
mod cluster;
mod columns;
mod command_line;
mod commands;
mod compacted;
mod config;
mod configuration;
mod demo;
mod deployments;
mod desk;
mod discovery;
mod dispatching;
mod documents;
mod expiry;
mod failures;
mod faults;
mod feeds;
mod files;
mod following;
mod functions;
mod guards;
mod history;
mod hook;
mod http;
mod identity;
mod imports;
mod indexes;
mod killed;
mod limits;
mod line;
mod links;
mod literals;
mod losses;
mod manual;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod memory;
mod merging;
mod mirrors;
mod mistakes;
mod moving;
#[cfg(feature = "mqtt")]
mod mqtt;
mod notes;
mod odd_commands;
mod outposts;
mod radio;
mod readings;
mod released;
mod replacing;
mod replicas;
mod rooted;
mod roster;
mod rows;
mod rule_status;
mod rule_texts;
mod rules;
mod saved_files;
mod serving;
mod setup;
mod slips;
mod spellings;
mod spreadsheets;
mod status;
mod stream;
mod targets;
mod templates;
mod terminal;
mod thin;
mod transactions;
mod trees;
mod values;
mod verifying;
mod waiting;
mod watching;
mod world;
