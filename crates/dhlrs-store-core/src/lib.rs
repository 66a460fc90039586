//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The parts of a store that all its kinds share. `dhlrs-store` puts them together, and the crates `dhlrs-store-*` add
//! one feature each. A module uses only the modules before it in this list:
//!
//! - `planted`, `error`, `request`, `config`: faults that tests enable, errors, callers, and the configuration.
//! - `edits`: functions on edits and changes.
//! - `durable`: records, commit groups and checkpoints. It has the stored types of all kinds, so that their variants keep
//!   their numbers in a build without a kind.
//! - `port`: the inputs and outputs of the state machine.
//! - `state`: head with its sessions, the published tree, and the commit groups between them.
//! - `serving`: reads, watches, resolvers and derived values.
//! - `write`: the steps from an intent to its log record.
//! - `kinds`: the owned kind, and the parts that the other kinds share.

#![cfg_attr(
    not(feature = "replicated"),
    expect(unused, reason = "only a replica uses some of the code")
)]
#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "an inner crate documents only what a name cannot say"
)]
#![expect(
    clippy::len_without_is_empty,
    clippy::should_implement_trait,
    reason = "an inner crate has only the calls that its users need"
)]

pub mod config;
pub mod durable;
pub mod edits;
pub mod error;
pub mod kinds;
mod migrate;
pub mod planted;
pub mod port;
pub mod request;
pub mod serving;
pub mod state;
pub mod write;
