//! The Distributed Hierarchical Lazy Reactive Store: one reactive tree that many processes share.
//!
//! A [`Node`] is one process, a store is one tree in it, and a [`StoreHandle`] reads, writes and watches a store, in this
//! process or in another one.
//!
//! ```
//! use dhlrs::prelude::*;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! // Two nodes in one program: the first owns a store, and the second accesses it over a socket.
//! let shop = Node::builder("shop/main".parse()?)
//!     .store(StoreOptions::owned("orders"))
//!     .listen("ws://127.0.0.1:0")
//!     .start()
//!     .await?;
//! let desk = Node::client(&shop.listen_urls()[0])?.start().await?;
//! desk.connected(Duration::from_secs(5)).await?;
//!
//! let orders = desk.store("shop/main/orders").await?;
//! let mut watch = orders.watch("o1").await?;
//! orders.set("o1.status", "paid").reason("till 3").await?;
//!
//! let Some(WatchEvent::Changes(changes)) = watch.next().await else { panic!("the watch ended") };
//! assert_eq!(changes.meta.reason.as_deref(), Some("till 3"));
//! let status: Option<String> = orders.get_as("o1.status").await?;
//! assert_eq!(status.as_deref(), Some("paid"));
//! # desk.shutdown().await;
//! # shop.shutdown().await;
//! # Ok(())
//! # }
//! ```
//!
//! Cargo features select the transports and optional parts:
//!
//! - `websocket` and `tcp` are enabled by default.
//! - `nats`, `redis` and `kafka` add links and topics over those brokers.
//! - `reticulum` adds links over a radio mesh, and `meshlog` adds the bridge to meshlogd.
//! - `resolver-io` adds the resolvers that read files and query servers.
//! - `cluster` adds strong (linearizable) stores on Raft, with maps, locks, queues, topics and
//!   actors.
//! - `files` adds import, export, backup and restore. `yaml` and `toml` add those file formats.
//!
//! Each part is a separate crate, re-exported here as a module.

#[cfg(feature = "cluster")]
pub use dhlrs_cluster as cluster;
#[cfg(feature = "cluster")]
pub use dhlrs_cluster::{Cluster, DHashMap};
#[cfg(feature = "files")]
pub use dhlrs_files as files;
#[cfg(feature = "http")]
pub use dhlrs_http as http;
#[cfg(feature = "meshlog")]
pub use dhlrs_meshlog as meshlog;
#[cfg(feature = "resolver-io")]
pub use dhlrs_resolver_io as resolver_io;
#[cfg(feature = "kafka")]
pub use dhlrs_transport_kafka as kafka;
#[cfg(feature = "nats")]
pub use dhlrs_transport_nats as nats;
#[cfg(feature = "redis")]
pub use dhlrs_transport_redis as redis;
#[cfg(feature = "reticulum")]
pub use dhlrs_transport_reticulum as reticulum;
#[cfg(feature = "tcp")]
pub use dhlrs_transport_tcp as tcp;
#[cfg(feature = "websocket")]
pub use dhlrs_transport_websocket as websocket;
pub use {
    dhlrs_bag as bag, dhlrs_clock as clock, dhlrs_feed as feed, dhlrs_path as path,
    dhlrs_policy as policy, dhlrs_reducer as reducer, dhlrs_resolver as resolver,
    dhlrs_rules as rules, dhlrs_transport as transport, dhlrs_trigger as trigger,
    dhlrs_wire as wire,
};

pub use dhlrs_bag::{
    Attributes, Bag, Branch, Change, ChangeKind, Content, Decimal, Edit, GuardedEdit, Label, Name,
    NodeId, Position, Precondition, ResolverRef, Row, Shown, Snapshot, Value,
};
pub use dhlrs_clock::Stamp;
pub use dhlrs_json::{TestDocuments, TestRecords};
pub use dhlrs_node::{
    Appended, Attached, BlobHash, BlobId, BoundPolicy, DefinitionError, DefinitionErrorKind,
    DeriveError, DeriveErrorKind, Derived, Error, ErrorKind, Fetched, Follow, FollowedSearch,
    ForwardMode, FoundConflict, FromValue, FunctionCall, FunctionError, FunctionOptions, Hit,
    HitStream, Hits, Identity, Inputs, IntoPath, IntoSelection, IntoSubscription, Listing, Node,
    NodeBuilder, NodeError, NodeErrorKind, NodeHandle, PublicKey, Reading, Removed, RowStream,
    StoreHandle, StoreLimits, StoreLock, StoreOptions, SyncError, SyncErrorKind, SyncObstacle,
    SyncProgress, Synced, Watch, WatchEvent, join,
};
#[doc(hidden)]
pub use dhlrs_node::{
    FileChange, FileWatch, Follower, MemoryLimit, default_memory_limit, join_with, joined_name,
};
pub use dhlrs_path::{Address, NodeName, Path, Pattern, PatternAddress, StoreAddress, StoreName};
pub use dhlrs_policy::Sibling;
pub use dhlrs_reducer::{ConflictKind, RemovedRecord, TestReplica};
pub use dhlrs_resolver::{Call, ResolveError, ResolveErrorKind, ResolverOptions};
pub use dhlrs_trigger::{Event, Flow, Reactions, Subscription, Target};
pub use dhlrs_wire::{
    BacklogReport, Incarnation, Note, NoteKind, ReadRow, Refusal, RefusalKind, ReplacedBag,
    Revision, RevisionFrom, Selection, Status, Token, View, WatchedChange, WatchedChanges,
    WriteOutcome, Written,
};

pub mod builders;
#[cfg(doctest)]
mod manual;
pub mod prelude;
