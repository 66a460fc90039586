//! The tokio runtime of a node: it drives an engine over transports and storage.
//!
//! A [`Node`] is one process: it has an identity, accepts and opens connections, and hosts stores. A [`StoreHandle`] reads,
//! writes and watches a store, either locally or in any reachable process.
//!
//! ```
//! # use dhlrs_node as dhlrs;
//! use dhlrs::{Node, StoreOptions, WatchEvent};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let node = Node::builder("base/main".parse()?)
//!     .store(StoreOptions::owned("orders"))
//!     .start()
//!     .await?;
//! let orders = node.store("orders").await?;
//! let mut watch = orders.watch("o1").await?;
//!
//! orders.set("o1.status", "paid").if_missing().reason("till 3").await?;
//! let reading = orders.get("o1.status").await?.ok_or("missing")?;
//! assert_eq!(reading.value(), Some(&"paid".into()));
//!
//! let Some(WatchEvent::Changes(changes)) = watch.next().await else { panic!("the watch ended") };
//! assert_eq!(changes.changes.last().map(|change| change.path.as_str()), Some("o1.status"));
//! node.shutdown().await;
//! # Ok(())
//! # }
//! ```
//!
//! This crate contains no protocol logic: `dhlrs-engine` interprets messages, and `dhlrs-link` interprets frames. One task
//! owns the engine, each connection has a task, and a pool of threads writes the logs. They all stop with the node. All queues
//! are bounded, and no lock is held while waiting.

#[macro_use]
mod examples;

mod admin;
mod api;
mod clock;
mod config;
mod disk;
mod entropy;
mod error;
mod mailbox;
mod migrate;
mod net;
mod node;
mod runtime;
mod setup;
mod supervisor;
mod topics;

pub use dhlrs_blob::{BlobHash, BlobId};
pub use dhlrs_identity::PublicKey;
pub use dhlrs_store::{
    DefinitionError, DefinitionErrorKind, DeriveError, DeriveErrorKind, Derived, ForwardMode,
    Inputs, Limits as StoreLimits,
};

#[doc(hidden)]
pub use admin::file_watch::{FileChange, FileWatch};
#[doc(hidden)]
pub use admin::sign_in::{SignIn, SignedIn};
pub use api::attachments::attach::{AttachBuilder, AttachTo, Attached, UploadOnly};
pub use api::attachments::fetch::{FetchBuilder, Fetched};
pub use api::attachments::missing::MissingAttachmentsBuilder;
pub use api::attachments::presence::HasAttachmentBuilder;
pub use api::attachments::prune::PruneAttachmentsBuilder;
pub use api::backlogs::{BacklogsBuilder, SourcesBuilder};
pub use api::change_log::{ChangeLog, ChangeLogBuilder, ChangeLogPages};
pub use api::conversions::{IntoPath, IntoSelection, IntoSubscription};
#[doc(hidden)]
pub use api::expiry::TimeToLiveBuilder;
pub use api::lock::{LockBuilder, StoreLock};
pub use api::mirror::AcceptSourceBuilder;
pub use api::node_handle::NodeHandle;
#[doc(hidden)]
pub use api::read::follow::Follower;
pub use api::read::follow::{Follow, FollowBuilder};
#[doc(hidden)]
pub use api::read::local::{LocalLookup, LocalTree};
pub use api::read::rows::RowStream;
pub use api::read::watch::{WATCH_CREDIT, WATCH_CREDIT_MAX, Watch, WatchBuilder, WatchEvent};
pub use api::read::{GetBuilder, ReadBuilder, Reading};
#[doc(hidden)]
pub use api::replica::attributions::AttributionsBuilder;
pub use api::replica::control::{ControlBuilder, DecideBuilder};
pub use api::replica::policies::{
    BoundPolicy, ConflictsBuilder, FoundConflict, Listing, PoliciesBuilder, SetPolicyBuilder,
};
#[doc(hidden)]
pub use api::replica::roster::RosterBuilder;
pub use api::replica::sync::SyncBuilder;
pub use api::replica::sync::outcome::{
    SyncError, SyncErrorKind, SyncObstacle, SyncProgress, Synced,
};
pub use api::replica::tokens::{ReachBuilder, TokenBuilder};
pub use api::replica::{
    ApplyDraftsBuilder, CheckpointBuilder, DraftsBuilder, DropDraftsBuilder, EmitBuilder,
    FeedsBuilder, HistoryBuilder,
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
pub use dhlrs_json::Attachment;
#[doc(hidden)]
pub use dhlrs_link::VERSION as PROTOCOL_VERSION;
pub use dhlrs_rules::FunctionOptions;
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
#[doc(hidden)]
pub use mailbox::work::{WorkRequest, WorkerAttempt, WorkerPoll};
#[doc(hidden)]
pub use net::linker::Linker;
pub use node::Node;
pub use node::builder::NodeBuilder;
pub use node::joining::join;
#[doc(hidden)]
pub use node::joining::{join_with, joined_name};
pub use runtime::driver::CALLS_MAX;
pub use runtime::function_tasks::{FunctionCall, FunctionError};
pub use runtime::resolver_tasks::RESOLVER_CALLS_MAX;
pub use setup::Setup;
pub use setup::part::{SetupKind, SetupPart};
#[doc(hidden)]
pub use supervisor::Supervisor;
