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
//! This crate starts and stops a node. It re-exports the handles of `dhlrs-node-core`, which has the runtime. Broker topics
//! are in `dhlrs-node-topics`, rights in `dhlrs-node-access`, and the default transports in `dhlrs-transport-builtin`.
//!
//! The default features are `replicated` and `rules`, for those kinds of store, and `topics`, for the topics of brokers.
//!
//! A module uses only the modules before it:
//!
//! | module | contains |
//! |---|---|
//! | `features` | the refusal of stores and options whose feature this build lacks |
//! | `admin` | admin requests about stores, backups, moves between stores, history, and the stored state of an invited node |
//! | `node` | [`Node`], its builder, and startup |

#![cfg_attr(
    not(all(feature = "replicated", feature = "topics")),
    expect(unused, reason = "a feature that is left out uses some of the code")
)]

mod admin;
mod features;
mod node;

#[doc(hidden)]
pub use dhlrs_node_access::{FileChange, FileWatch};
#[cfg(feature = "replicated")]
#[doc(hidden)]
pub use dhlrs_node_access::{SignIn, SignedIn};
pub use dhlrs_node_core::{
    AcceptSourceBuilder, AppendBuilder, Appended, AttachBuilder, AttachTo, Attached, Attachment,
    BacklogsBuilder, BlobHash, BlobId, BoundPolicy, CALLS_MAX, ChangeLog, ChangeLogBuilder,
    ChangeLogPages, CheckpointBuilder, DEFAULT_TIMEOUT_MS, DefinitionError, DefinitionErrorKind,
    DeriveError, DeriveErrorKind, Derived, Error, ErrorKind, FetchBuilder, Fetched, Follow,
    FollowBuilder, FollowedSearch, ForwardMode, FromValue, FunctionCall, FunctionError,
    FunctionOptions, GetBuilder, GetIntoBuilder, HasAttachmentBuilder, Hit, HitStream, Hits,
    Identity, Inputs, IntoPath, IntoSelection, IntoSubscription, LockBuilder, MoveBuilder,
    MoveToStoreBuilder, NodeError, NodeErrorKind, NodeHandle, PoliciesBuilder,
    PruneAttachmentsBuilder, PublicKey, RESOLVER_CALLS_MAX, ReadBuilder, Reading, RefreshBuilder,
    Removed, ResolverBuilder, RowStream, SearchBuilder, SetBuilder, SetPolicyBuilder, Setup,
    SetupKind, SetupPart, SourcesBuilder, StoreGroup, StoreHandle, StoreLimits, StoreLock,
    StoreOptions, StoreTemplate, UPDATE_RETRY_MS, UpdateBuilder, UploadOnly, WATCH_CREDIT,
    WATCH_CREDIT_MAX, Watch, WatchBuilder, WatchEvent, WriteBuilder,
};
#[cfg(feature = "replicated")]
pub use dhlrs_node_core::{
    ApplyDraftsBuilder, ConflictsBuilder, ControlBuilder, DecideBuilder, DraftsBuilder,
    DropDraftsBuilder, EmitBuilder, FeedsBuilder, FoundConflict, HistoryBuilder, Listing,
    MissingAttachmentsBuilder, ReachBuilder, SyncBuilder, SyncError, SyncErrorKind, SyncObstacle,
    SyncProgress, Synced, TokenBuilder,
};
#[cfg(feature = "replicated")]
#[doc(hidden)]
pub use dhlrs_node_core::{AttributionsBuilder, RosterBuilder};
#[doc(hidden)]
pub use dhlrs_node_core::{
    Follower, Linker, LocalLookup, LocalTree, MemoryLimit, OpenSpool, PROTOCOL_VERSION,
    PrincipalSource, SearchFollower, StrongPort, Supervisor, TimeToLiveBuilder, UpdateQueues,
    UpdateTurn, attribution_source, log_source, reading_keys, resident_bytes, unrepeated,
    vfs_for_logs, wall_time,
};
#[cfg(feature = "rules")]
#[doc(hidden)]
pub use dhlrs_node_core::{WorkRequest, WorkerAttempt, WorkerPoll};
pub use node::Node;
pub use node::builder::NodeBuilder;
#[cfg(feature = "replicated")]
pub use node::joining::join;
#[cfg(feature = "replicated")]
#[doc(hidden)]
pub use node::joining::{join_with, joined_name};
