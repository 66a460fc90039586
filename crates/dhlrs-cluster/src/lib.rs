//! A Raft cluster embedded in your program: a strong (linearizable) store with distributed maps, locks, queues, topics and
//! actors.
//!
//! Start the same program three times. The processes discover each other, and each holds a full replica of the store.
//! The store stays available when one process fails, because the other two form a quorum. Each error reports whether
//! the call may have been applied.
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
//! See `docs/guides/cluster.md` for the guide. `dhlrs-raft` provides consensus. A member uses the same store, links and
//! messages as any other node.

#[macro_use]
mod examples;

mod actor;
mod arguments;
mod clock;
mod cluster;
mod config;
mod discovery;
mod error;
mod json;
mod layout;
mod lock;
mod map;
mod member;
mod migrate;
mod mutex;
mod process;
mod queue;
mod tasks;
mod topic;

// Its feature `websocket` gives the node of each member that transport.
#[doc(hidden)]
pub use dhlrs_transport_builtin as builtin_transports;

pub use actor::context::HostOptions;
pub use actor::effects::ACTOR_JOBS_MAX;
pub use actor::{ACTOR_ARGUMENTS_BYTES_MAX, ACTOR_CALLS_MAX, Actor};
#[doc(hidden)]
pub use actor::{ActorRef, Dispatched, arguments_from, result_to};
pub use arguments::Given;
pub use cluster::Cluster;
pub use cluster::actor_context::ActorContext;
#[doc(hidden)]
pub use cluster::start::Prepared;
pub use config::directory::{Recovery, recover};
#[doc(hidden)]
pub use config::directory::{default_data, hide_from_git, host_name};
pub use config::secret::{SECRET_CHARS_MIN, identity_of_secret};
pub use config::{ClusterConfig, SHARDS_MAX};
pub use dhlrs_cluster_macros::actor;
pub use error::{ClusterError, ClusterErrorKind, DHashMapError};
pub use layout::retries::QUEUE_TRIES_MAX;
pub use lock::{DLock, LockGuard};
pub use map::clearing::Clear;
pub use map::reading::MapRead;
pub use map::sharded::ShardedMap;
pub use map::watching::{MapEvent, MapWatch};
pub use map::writing::{Compute, Insert, Remove};
pub use map::{DHashMap, Entry};
pub use process::shard::ReadLevel;
pub use queue::dead::DeadJob;
pub use queue::options::QueueOptions;
pub use queue::taken::Taken;
pub use queue::{DQueue, QueueCounts};
pub use tasks::readiness::Readiness;
pub use topic::{DPubSub, Inbox, Subscribe};
