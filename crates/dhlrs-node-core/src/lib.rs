//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The runtime of a node, and the handles with which programs reach it. `dhlrs-node` starts a node from these parts, and
//! re-exports the handles.
//!
//! This crate contains no protocol logic: `dhlrs-engine` interprets messages, and `dhlrs-link` interprets frames. One task
//! owns the engine, each connection has a task, and a pool of threads writes the logs. They all stop with the node. All queues
//! are bounded, and no lock is held while waiting.
//!
//! A module uses only the modules before it. `migrate` reads old formats, and stands outside this order.
//!
//! | module | contains |
//! |---|---|
//! | `examples`, `error`, `supervisor` | the first lines of doctests; errors; the end of the node when an essential task fails |
//! | `clock`, `entropy`, `config` | time; random bytes; keys and the options of stores |
//! | `disk` | the data directory, the logs with their pool of threads, and a thread for blobs |
//! | `setup` | the options that a data directory saves, and their merge with those of a start |
//! | `mailbox` | the queues and the shared state between the driver and all other tasks |
//! | `plan` | the stores that a start opens, and the checks of their options |
//! | `net` | listeners, dialers, connections, and peer discovery in a radio mesh |
//! | `runtime` | the driver, the tasks of resolvers and functions, and the desks of workers |
//! | `api` | the public handles and their request builders |
//! | `admin` | changes to the stores and the limits of a running node |
//! | `wiring` | the creation of the driver, with its channels |
//! | `internal` | the exports for the other crates of the node |

#![cfg_attr(
    not(all(feature = "replicated", feature = "rules")),
    expect(unused, reason = "a kind that is left out uses some of the code")
)]

#[macro_use]
mod examples;

#[expect(clippy::missing_errors_doc, reason = "internal to the node")]
mod admin;
mod api;
mod clock;
mod config;
#[expect(clippy::missing_errors_doc, reason = "internal to the node")]
mod disk;
#[expect(clippy::missing_errors_doc, reason = "internal to the node")]
mod entropy;
mod error;
#[doc(hidden)]
pub mod internal;
#[expect(clippy::missing_errors_doc, reason = "internal to the node")]
mod mailbox;
mod migrate;
#[expect(clippy::missing_errors_doc, reason = "internal to the node")]
mod net;
#[expect(clippy::missing_errors_doc, reason = "internal to the node")]
mod plan;
mod runtime;
mod setup;
mod supervisor;
#[expect(clippy::missing_errors_doc, reason = "internal to the node")]
mod wiring;

pub use api::attachments::attach::{AttachBuilder, AttachTo, Attached, UploadOnly};
pub use api::attachments::fetch::{FetchBuilder, Fetched};
#[cfg(feature = "replicated")]
pub use api::attachments::missing::MissingAttachmentsBuilder;
pub use api::attachments::presence::HasAttachmentBuilder;
pub use api::attachments::prune::PruneAttachmentsBuilder;
pub use api::backlogs::{BacklogsBuilder, SourcesBuilder};
pub use api::change_log::{ChangeLog, ChangeLogBuilder, ChangeLogPages};
pub use api::checkpoint::CheckpointBuilder;
pub use api::conversions::{IntoPath, IntoSelection, IntoSubscription};
#[doc(hidden)]
pub use api::expiry::TimeToLiveBuilder;
pub use api::lock::{LockBuilder, StoreLock};
pub use api::mirror::AcceptSourceBuilder;
pub use api::node_handle::NodeHandle;
pub use api::policies::{BoundPolicy, PoliciesBuilder, SetPolicyBuilder};
#[doc(hidden)]
pub use api::read::follow::Follower;
pub use api::read::follow::{Follow, FollowBuilder};
#[doc(hidden)]
pub use api::read::local::{LocalLookup, LocalTree};
pub use api::read::rows::RowStream;
pub use api::read::watch::{WATCH_CREDIT, WATCH_CREDIT_MAX, Watch, WatchBuilder, WatchEvent};
pub use api::read::{GetBuilder, ReadBuilder, Reading};
#[cfg(feature = "replicated")]
#[doc(hidden)]
pub use api::replica::attributions::AttributionsBuilder;
#[cfg(feature = "replicated")]
pub use api::replica::conflicts::ConflictsBuilder;
#[cfg(feature = "replicated")]
pub use api::replica::control::{ControlBuilder, DecideBuilder};
#[cfg(feature = "replicated")]
#[doc(hidden)]
pub use api::replica::roster::RosterBuilder;
#[cfg(feature = "replicated")]
pub use api::replica::sync::SyncBuilder;
#[cfg(feature = "replicated")]
pub use api::replica::sync::outcome::{
    SyncError, SyncErrorKind, SyncObstacle, SyncProgress, Synced,
};
#[cfg(feature = "replicated")]
pub use api::replica::tokens::{ReachBuilder, TokenBuilder};
#[cfg(feature = "replicated")]
pub use api::replica::{
    ApplyDraftsBuilder, DraftsBuilder, DropDraftsBuilder, EmitBuilder, FeedsBuilder, HistoryBuilder,
};
#[doc(hidden)]
pub use api::search::SearchFollower;
pub use api::search::{FollowedSearch, Hit, HitStream, Hits, Removed, SearchBuilder};
pub use api::store_group::StoreGroup;
pub use api::store_handle::{DEFAULT_TIMEOUT_MS, RefreshBuilder, StoreHandle};
pub use api::store_move::MoveToStoreBuilder;
pub use api::typed::structs::GetIntoBuilder;
pub use api::typed::update::{UPDATE_RETRY_MS, UpdateBuilder};
pub use api::typed::values::FromValue;
pub use api::write::append::{AppendBuilder, Appended};
pub use api::write::{MoveBuilder, ResolverBuilder, SetBuilder, WriteBuilder};
#[doc(hidden)]
pub use clock::wall_time;
#[doc(hidden)]
pub use config::first_key::reading_keys;
pub use config::identity::Identity;
#[doc(hidden)]
pub use config::memory::{MemoryLimit, resident_bytes};
pub use config::store_options::StoreOptions;
pub use config::template::StoreTemplate;
pub use dhlrs_blob::{BlobHash, BlobId};
pub use dhlrs_expr::FunctionOptions;
pub use dhlrs_identity::PublicKey;
pub use dhlrs_json::Attachment;
#[cfg(feature = "replicated")]
pub use dhlrs_json::{FoundConflict, Listing};
#[doc(hidden)]
pub use dhlrs_link::VERSION as PROTOCOL_VERSION;
pub use dhlrs_store::{
    DefinitionError, DefinitionErrorKind, DeriveError, DeriveErrorKind, Derived, ForwardMode,
    Inputs, Limits as StoreLimits,
};
#[doc(hidden)]
pub use disk::spool::{OpenSpool, vfs_for_logs};
#[doc(hidden)]
pub use disk::{attributions::attribution_source, kept_log::log_source};
#[doc(hidden)]
pub use error::unrepeated;
pub use error::{Error, ErrorKind, NodeError, NodeErrorKind};
#[doc(hidden)]
pub use mailbox::principals::PrincipalSource;
#[doc(hidden)]
pub use mailbox::strong_port::StrongPort;
#[doc(hidden)]
pub use mailbox::update_queues::{UpdateQueues, UpdateTurn};
#[cfg(feature = "rules")]
#[doc(hidden)]
pub use mailbox::work::{WorkRequest, WorkerAttempt, WorkerPoll};
#[doc(hidden)]
pub use net::linker::Linker;
pub use runtime::driver::CALLS_MAX;
pub use runtime::function_tasks::{FunctionCall, FunctionError};
pub use runtime::resolver_tasks::RESOLVER_CALLS_MAX;
pub use setup::Setup;
pub use setup::part::{SetupKind, SetupPart};
#[doc(hidden)]
pub use supervisor::Supervisor;
