//! Internal to dhlrs: this crate promises no stable interface.
//!
//! A whole dhlrs process as a sans-IO state machine: stores, links, names, routes, requests and streams.
//!
//! An [`Engine`] accepts inputs and returns instructions. Its driver handles sockets, files and timers, and runs the
//! resolvers. `dhlrs-node` drives an engine on tokio; a test can drive one in a plain loop.
//!
//! ```
//! use std::sync::Arc;
//!
//! use dhlrs_bag::Edit;
//! use dhlrs_clock::Time;
//! use dhlrs_engine::{CallId, Config, Engine, Input, Output, Turn, Write};
//! use dhlrs_identity::{Ed25519Signer, Ed25519Verifier, SecretKey};
//! use dhlrs_resolver::{Limits, Registry, Resolvers};
//!
//! let mut engine = Engine::new(Config {
//!     link: dhlrs_link::Config::new("base/main".parse()?),
//!     signer: Arc::new(Ed25519Signer::new(SecretKey::from_bytes([1; 32]))),
//!     verifier: Arc::new(Ed25519Verifier),
//!     announced: true,
//!     entropy: [2; 32],
//! });
//! let store = dhlrs_store::Config::new("base/main".parse()?, "orders".parse()?, [3; 32]);
//! engine.open_store(store, Resolvers::new(Registry::new(), Limits::default()))?;
//!
//! let write = Write {
//!     edits: vec![Edit::set("o1.status".parse()?, "paid").into()],
//!     atomic: true,
//!     incarnation: None,
//!     reason: None,
//!     emitted: Vec::new(),
//!     extras: Vec::new(),
//! };
//! let target = "base/main/orders".parse()?;
//! let input = Input::Write { call: CallId(1), target, write, cause: Vec::new(), timeout_ms: 1_000, principal: None };
//! let mut outputs = Vec::new();
//! engine.step(Time::default(), input, Turn::Ends, &mut outputs);
//! assert!(outputs.iter().any(|output| matches!(output, Output::Answer { result: Ok(_), .. })));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The engine is deterministic. It uses no IO, clock or random source, so the same inputs produce the same outputs.

#![cfg_attr(
    not(all(feature = "replicated", feature = "rules")),
    expect(unused, reason = "a kind that is left out uses some of the code")
)]
#![expect(
    missing_docs,
    reason = "an inner crate documents only what a name cannot say"
)]

mod access;
mod blobs;
mod client;
mod cluster;

mod config;
mod engine;
mod peers;
mod port;
mod replication;
mod requests;
mod stores;

pub use blobs::{ARRIVALS_MAX, BLOB_JOBS_MAX};
pub use client::outbox::{OUTBOX_STORES_MAX, OUTBOX_WRITES_MAX};
pub use client::remote_reads::REMOTE_RESOLVER;
pub use config::Config;
pub use engine::Engine;
pub use engine::undelivered::Undelivered;
pub use peers::relaying::Relaying;
pub use port::{CallId, Input, Output, ToTopic, Turn, Write};
#[cfg(feature = "replicated")]
pub use replication::topic_sync::checkpoints::checkpoint_records;
#[cfg(feature = "replicated")]
pub use replication::topic_sync::{Meeting, MeetingInput, MeetingOutput, MeetingRecord};
pub use requests::dispatch::PROLONGED_MS_MAX;
pub use requests::pending::PENDING_OF_PEER_MAX;

pub use client::outbox::{ORPHAN_MS_MAX, RETRY_MS_MAX, RETRY_MS_MIN};
pub use port::member::{ANY, ClusterNames, MemberInput, MemberMessage, MemberOutput};

pub use access::AccessList;
pub use stores::budget::MemoryReport;
pub use stores::shards::shard_of;
