//! The Distributed Hierarchical Lazy Reactive Store: one reactive tree that many processes share.
//!
//! A [`Node`] is one process, a store is one tree in it, and a [`StoreHandle`] reads, writes and watches a store, in this
//! process or in another one.
//!
//! # Two nodes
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
//! # Paths
//!
//! | path | means |
//! |---|---|
//! | `orders.o1.status` | a *bag node*: a value, or a bag of ordered children |
//! | `orders.#0` | the first child |
//! | `orders.o1?colour` | an attribute |
//! | `orders.*.status`, `orders.**` | a pattern: any one label, or any depth |
//! | `["users", "ada@example.org"]` | labels that may contain dots |
//! | `shop/main/orders` | a store: machine, process and name |
//!
//! # Which call reads, and which writes
//!
//! Each call of a [`StoreHandle`] runs when it is awaited. Most take options first, such as `.timeout(…)` or `.if_missing()`.
//!
//! | for | read | write |
//! |---|---|---|
//! | one value | [`get_as`](StoreHandle::get_as) | [`set`](StoreHandle::set), [`remove`](StoreHandle::remove) |
//! | a value with its attributes and revision | [`get`](StoreHandle::get) | [`set_attributes`](StoreHandle::set_attributes) |
//! | a struct, a map or a `Vec` | [`get_into`](StoreHandle::get_into) | [`set_from`](StoreHandle::set_from) |
//! | a change that depends on the old value | | [`update`](StoreHandle::update), [`add`](StoreHandle::add) |
//! | a list or a log | [`read`](StoreHandle::read) | [`append`](StoreHandle::append), [`append_from`](StoreHandle::append_from) |
//! | many records | [`search`](StoreHandle::search) | [`transaction`](StoreHandle::transaction) |
//! | a file | [`fetch`](StoreHandle::fetch) | [`attach`](StoreHandle::attach) |
//! | the newest value, again and again | [`follow`](StoreHandle::follow) | |
//! | each change | [`watch`](StoreHandle::watch) | [`on`](StoreHandle::on), for a trigger that writes |
//! | a computed or fetched value | any read | [`derive`](StoreHandle::derive), [`NodeBuilder::resolver`] |
//!
//! Each subscription is a `Stream`. If a write fails and [`Error::outcome_unknown`] is true, it may still have been applied.
//!
//! # Kinds of store
//!
//! The calls are the same for each kind. With [`NodeBuilder::data_dir`], a store is on disk.
//!
//! | kind | who accepts writes | for |
//! |---|---|---|
//! | [`StoreOptions::owned`] | one process | configuration, readings, the data of one service |
//! | [`StoreOptions::replicated`] | each replica, also offline; concurrent writes merge | field work, slow or absent links |
//! | strong, from `Cluster::store` | a quorum of members, through Raft | data that must survive the loss of a machine |
//! | [`StoreOptions::rules`] | its rules, from the facts of other stores | alarms and conclusions |
//! | [`StoreOptions::mirror`] | only its source | a local copy of a remote store |
//!
//! With the feature `cluster`, a `Cluster` also has maps, locks, queues, topics and actors.
//!
//! # Features
//!
//! | feature | adds |
//! |---|---|
//! | `replicated`, `rules` (default) | the kinds of store with these names, and the calls that only they answer |
//! | `topics` (default) | stores that publish to, consume from, or replicate through the topic of a broker |
//! | `memory` (default) | a bus and a broker in memory, for tests |
//! | `websocket`, `tcp` (default) | links over `ws://`, `wss://` and `tcp://` |
//! | `text` (default) | the merge policy `text` |
//! | `nats`, `redis`, `kafka`, `kafka-tls` | links and topics over those brokers |
//! | `mqtt` | readings from, and commands to, devices at an MQTT broker |
//! | `reticulum`, `meshlog` | links over a radio mesh; the bridge to meshlogd |
//! | `cluster` | strong stores and their primitives |
//! | `http` | a JSON API for the stores, with metrics and a live page |
//! | `files`, `yaml`, `toml` | import, export, backup and restore; further formats |
//! | `resolver-io` | resolvers that read files and query servers |
//! | `time-zones` | names of time zones in rules |
//!
//! A node does not start with a store whose feature is off. The error names the store and the feature, and no data changes.
//!
//! # Smaller crates
//!
//! `dhlrs-tree` is a reactive tree without tokio, and `dhlrs-merge-testkit` property-tests how your types merge.
//! `dhlrs-transport` has the traits for a transport of your own. The folder `examples` of this crate has a program for each topic.

#![cfg_attr(docsrs, feature(doc_cfg))]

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
#[cfg(feature = "replicated")]
pub use dhlrs_reducer as reducer;
#[cfg(feature = "resolver-io")]
pub use dhlrs_resolver_io as resolver_io;
#[cfg(feature = "rules")]
pub use dhlrs_rules as rules;
#[cfg(feature = "kafka")]
pub use dhlrs_transport_kafka as kafka;
#[cfg(feature = "mqtt")]
pub use dhlrs_transport_mqtt as mqtt;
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
    dhlrs_bag as bag, dhlrs_path as path, dhlrs_policy as policy, dhlrs_resolver as resolver,
    dhlrs_transport as transport, dhlrs_trigger as trigger,
};
// Programs find the types that they need from these at the top of this crate.
#[doc(hidden)]
pub use {dhlrs_expr as expr, dhlrs_feed as feed, dhlrs_wire as wire};

pub use dhlrs_bag::{
    Attributes, Bag, Branch, Change, ChangeKind, Content, Decimal, Edit, GuardedEdit, Label, Name,
    NodeId, Position, Precondition, ResolverRef, Row, ServerTime, Shown, Snapshot, Value,
};
pub use dhlrs_clock::Stamp;
#[cfg(feature = "replicated")]
pub use dhlrs_json::{TestDocuments, TestRecords};
pub use dhlrs_node::{
    Appended, Attached, Attachment, BlobHash, BlobId, BoundPolicy, ChangeLog, ChangeLogPages,
    DefinitionError, DefinitionErrorKind, DeriveError, DeriveErrorKind, Derived, Error, ErrorKind,
    Fetched, Follow, FollowedSearch, ForwardMode, FromValue, FunctionCall, FunctionError,
    FunctionOptions, Hit, HitStream, Hits, Identity, Inputs, IntoPath, IntoSelection,
    IntoSubscription, Node, NodeBuilder, NodeError, NodeErrorKind, NodeHandle, PublicKey, Reading,
    Removed, RowStream, Setup, SetupKind, SetupPart, StoreGroup, StoreHandle, StoreLimits,
    StoreLock, StoreOptions, StoreTemplate, Watch, WatchEvent,
};
#[doc(hidden)]
pub use dhlrs_node::{FileChange, FileWatch, Follower, MemoryLimit, PROTOCOL_VERSION};
#[cfg(feature = "replicated")]
pub use dhlrs_node::{
    FoundConflict, Listing, SyncError, SyncErrorKind, SyncObstacle, SyncProgress, Synced, join,
};
#[cfg(feature = "replicated")]
#[doc(hidden)]
pub use dhlrs_node::{join_with, joined_name};
pub use dhlrs_path::{Address, NodeName, Path, Pattern, PatternAddress, StoreAddress, StoreName};
pub use dhlrs_policy::Sibling;
#[cfg(feature = "replicated")]
pub use dhlrs_reducer::{ConflictKind, RemovedRecord, TestReplica};
pub use dhlrs_resolver::{Call, ResolveError, ResolveErrorKind, ResolverOptions};
pub use dhlrs_trigger::{Event, Flow, Reactions, Subscription, Target};
pub use dhlrs_wire::{
    BacklogReport, ChangePosition, HistoryBound, Incarnation, LoggedChange, MissingHistory, Note,
    NoteKind, PastPoint, ReadRow, Refusal, RefusalKind, ReplacedBag, Revision, RevisionFrom,
    Selection, SourceReport, Status, Token, View, WatchedChange, WatchedChanges, WriteOutcome,
};

pub mod builders;
#[cfg(doctest)]
mod manual;
pub mod prelude;
#[cfg(feature = "reticulum")]
mod reticulum_identity;

#[cfg(feature = "reticulum")]
pub use reticulum_identity::ReticulumIdentity;
// Its features select the transports that a node has by default.
#[doc(hidden)]
pub use dhlrs_transport_builtin as builtin_transports;
