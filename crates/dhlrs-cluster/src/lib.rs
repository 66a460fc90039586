//! A cluster inside your program: one strong store, with maps, locks, queues, topics and actors in it.
//!
//! Start the same program three times. The processes find each other, and each holds a full copy of the store. The store
//! goes on when one of them dies, and each error says whether the call was applied.
//!
//! ```
//! use dhlrs_cluster::Cluster;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! // `Cluster::new("shop")` would wait for two more processes.
//! let cluster = Cluster::for_test().await?;
//! let urls = cluster.dhashmap::<String, String>("urls").await?;
//! urls.insert("rust", "https://www.rust-lang.org").await?;
//! assert_eq!(urls.get("rust").await?.as_deref(), Some("https://www.rust-lang.org"));
//! cluster.close().await;
//! # Ok(())
//! # }
//! ```
//!
//! `docs/guides/cluster.md` is the manual. Raft is in `dhlrs-raft`; the store, its links and its messages are those of any node.

mod actor;
mod claims;
mod clock;
mod closing;
mod cluster;
mod config;
mod directory;
mod discovery;
mod error;
mod given;
mod housekeeping;
mod json;
mod layout;
mod lock;
mod map;
mod process;
mod queue;
mod secret;
mod session;
mod shard;
mod start;
mod status;
mod threads;
mod topic;

pub use actor::context::{ActorContext, HostOptions};
pub use actor::{ACTOR_ARGUMENTS_BYTES_MAX, ACTOR_CALLS_MAX, Actor};
#[doc(hidden)]
pub use actor::{ActorRef, Dispatched, arguments_from, result_to};
pub use cluster::Cluster;
pub use config::{ClusterConfig, SHARDS_MAX};
pub use dhlrs_cluster_macros::actor;
#[doc(hidden)]
pub use directory::host_name;
pub use directory::{Recovery, recover};
pub use error::{ClusterError, ClusterErrorKind, DHashMapError};
pub use given::Given;
pub use lock::{DLock, LockGuard};
pub use map::reading::{MapRead, ReadLevel};
pub use map::sharded::ShardedMap;
pub use map::watching::{MapEvent, MapWatch};
pub use map::writing::{Compute, Insert, Remove};
pub use map::{DHashMap, Entry};
pub use queue::dead::DeadJob;
pub use queue::options::QueueOptions;
pub use queue::taken::Taken;
pub use queue::{DQueue, QUEUE_TRIES_MAX, QueueCounts};
pub use secret::{SECRET_CHARS_MIN, identity_of_secret};
#[doc(hidden)]
pub use start::Prepared;
pub use topic::{DPubSub, Inbox, Subscribe};
