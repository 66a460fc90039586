//! The configuration of a store.

pub mod check;
pub mod coverage;
pub mod derived;
pub mod outlets;
pub mod shard;

use std::fmt;
use std::sync::Arc;

use dhlrs_feed::{FeedLimits, StoreId};
use dhlrs_identity::{PublicKey, Signer, Verifier};
use dhlrs_path::{Address, NodeName, Pattern, StoreAddress, StoreName};
use dhlrs_resolver::Bindings;

use crate::config::derived::Derived;
use crate::error::{StoreError, StoreErrorKind};

#[cfg(feature = "replicated")]
use dhlrs_reducer::KindView;

/// Default for [`Limits::window_changes_max`]: changes that a store keeps so that watches can resume.
pub const WINDOW_CHANGES_MAX: usize = 100_000;
/// Default for [`Limits::window_bytes_max`]: bytes of changes that a store keeps so that watches can resume.
pub const WINDOW_BYTES_MAX: usize = 64 << 20;
/// Default for [`Limits::snapshot_bytes_max`]: estimated bytes of memory that the snapshots of unfinished reads may pin.
pub const SNAPSHOT_BYTES_MAX: u64 = 256 << 20;
/// Default for [`Limits::forward_log_bytes_max`]: bytes of changes that may wait in memory for one forward's target.
pub const FORWARD_LOG_BYTES_MAX: usize = 256 << 20;
/// The maximum number of forwards per store.
pub const FORWARDS_MAX: usize = 64;

/// A durable trigger: it sends each change below a pattern to another store exactly once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Forward {
    /// The bag nodes whose changes are sent, with their content unless the pattern has a query.
    pub pattern: Pattern,
    /// The target address. Its path replaces the pattern's literal prefix. For example, with the pattern `orders.**`
    /// and the target path `copy`, the node `orders.7` is written to `copy.7`.
    pub to: Address,
}

/// Default interval at which a replicated store tells its neighbours which events it has, in ms. New events are sent at
/// once, whatever the interval.
pub const GOSSIP_INTERVAL_MS: u64 = 10_000;

/// Default number of events after which the root-key node compacts a store's history.
pub const COMPACTION_EVENTS: u64 = 1_000;
/// Default time in ms after which the root-key node compacts history, even with fewer than `COMPACTION_EVENTS` new events.
pub const COMPACTION_INTERVAL_MS: u64 = 600_000;

/// Which processes order the writes of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Authority {
    /// One process holds the store and orders all writes. Other processes send it requests.
    Owned,
    /// Every process that opens the store has a replica, and can write to it even while offline.
    Replicated,
}

impl Authority {
    /// Returns the name of the authority in configuration and messages: `owned` or `replicated`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Owned => "owned",
            Self::Replicated => "replicated",
        }
    }
}

impl fmt::Display for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The keys with which a process signs its own events and verifies the events of other processes.
#[derive(Clone)]
pub struct Keys {
    /// Signs events with the key of the process.
    pub signer: Arc<dyn Signer>,
    /// Checks the signatures of other processes.
    pub verifier: Arc<dyn Verifier>,
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Keys")
            .field(&self.signer.public_key())
            .finish()
    }
}

/// The configuration that a store needs to be a replica.
#[derive(Clone, Debug)]
pub struct Replication {
    /// The keys of the process.
    pub keys: Keys,
    /// Limits on the feeds and out-of-order signed event batches that the replica keeps.
    pub limits: FeedLimits,
    /// Interval at which the replica tells its neighbours which events it has, in ms; see [`GOSSIP_INTERVAL_MS`].
    pub gossip_interval_ms: u64,
    /// The maximum bytes per second that the replica sends to one neighbour. `None`: the link's limit applies.
    pub gossip_bytes_per_s: Option<u64>,
    /// The key that decides which authors may write to the store. `None`: the store has no root key, and every process
    /// may write.
    pub root: Option<PublicKey>,
    /// The configuration for acting as the root-key node. It applies only if its key equals `root`. `None`: this
    /// process writes no control log.
    pub keeper: Option<ControlKeeper>,
    /// Whether this replica keeps the whole history, even if other replicas compact their history.
    pub retains_all: bool,
    /// The key with which the log has begun, if the data directory comes from a backup without a private key. `None`: the key
    /// of the process.
    pub first_key: Option<PublicKey>,
}

/// The configuration of the root-key node: the process that decides which authors may write, and that compacts history.
#[derive(Clone)]
pub struct ControlKeeper {
    /// Signs with the root key.
    pub signer: Arc<dyn Signer>,
    /// The keys of neighbours that may send control requests to the root-key node. Admins of the node are always
    /// allowed.
    pub admins: Vec<PublicKey>,
    /// How long compaction waits for an author before the root-key node closes the author's feed, in ms. `None`:
    /// only browsers are evicted automatically, after 30 days.
    pub evict_after_ms: Option<u64>,
    /// The number of events after which the root-key node compacts history. The threshold is higher for a store with
    /// many bag nodes. See [`COMPACTION_EVENTS`].
    pub mark_events: u64,
    /// Time in ms after which the root-key node compacts history, even with fewer than `mark_events` new events; see
    /// [`COMPACTION_INTERVAL_MS`].
    pub mark_interval_ms: u64,
    /// How long the root-key node listens for an existing control log before it creates a new log, in ms. The wait ends
    /// early when a neighbour reports that no log exists. 0: no wait.
    pub listen_first_ms: u64,
    /// Whether the root-key node continues its control log after a restore or a fork, without waiting for an admin. The
    /// replicas on another branch must then rejoin.
    pub adopts_by_itself: bool,
}

impl ControlKeeper {
    /// Returns the default configuration for a root key: only admins of the node may send control requests,
    /// and only browsers are evicted automatically.
    #[must_use]
    pub fn new(signer: Arc<dyn Signer>) -> Self {
        Self {
            signer,
            admins: Vec::new(),
            evict_after_ms: None,
            mark_events: COMPACTION_EVENTS,
            mark_interval_ms: COMPACTION_INTERVAL_MS,
            listen_first_ms: 0,
            adopts_by_itself: false,
        }
    }
}

impl fmt::Debug for ControlKeeper {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ControlKeeper")
            .field("key", &self.signer.public_key())
            .field("admins", &self.admins)
            .field("evict_after_ms", &self.evict_after_ms)
            .finish()
    }
}

impl Replication {
    /// Returns the default limits and gossip interval, for a store without a root key.
    #[must_use]
    pub fn new(keys: Keys) -> Self {
        Self {
            keys,
            limits: FeedLimits::default(),
            gossip_interval_ms: GOSSIP_INTERVAL_MS,
            gossip_bytes_per_s: None,
            root: None,
            keeper: None,
            retains_all: false,
            first_key: None,
        }
    }

    /// Returns the configuration of a replica.
    ///
    /// # Errors
    ///
    /// [`Config`](StoreErrorKind::Config) if the process has no replication configuration.
    pub fn required(replication: Option<&Self>) -> Result<&Self, StoreError> {
        replication.ok_or_else(|| {
            let what = "the store is replicated, but `Config::replication` is missing";
            StoreError::new(StoreErrorKind::Config, what)
        })
    }

    /// The author of the log's own events, until the log names another one.
    pub fn first_author(&self) -> PublicKey {
        self.first_key
            .unwrap_or_else(|| self.keys.signer.public_key())
    }

    pub fn keeps_control_log(&self) -> bool {
        let key = self
            .keeper
            .as_ref()
            .map(|keeper| keeper.signer.public_key());
        key.is_some() && key == self.root
    }
}

/// The limits of one store. They are enforced regardless of what a peer sends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum number of changes that the store keeps so that watches can resume.
    pub window_changes_max: usize,
    /// The maximum number of bytes of changes that the store keeps so that watches can resume.
    pub window_bytes_max: usize,
    /// Estimated bytes of memory that the snapshots of unfinished reads may pin. The estimate counts everything
    /// replaced since the snapshot was taken: values and attributes by their size, and the tree around them by pages.
    /// Over the limit, the store ends the oldest reads. Trees that are retained to send branch changes to lagging
    /// watches may pin another quarter of the limit.
    pub snapshot_bytes_max: u64,
    /// The maximum number of bytes of changes that may wait for one forward's target. Over the limit, the forward
    /// stops.
    ///
    /// In a node, the default applies only to in-memory stores, whose forwards drop their oldest changes at the limit.
    /// Any other value overrides the backlog's size limit.
    pub forward_log_bytes_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            window_changes_max: WINDOW_CHANGES_MAX,
            window_bytes_max: WINDOW_BYTES_MAX,
            snapshot_bytes_max: SNAPSHOT_BYTES_MAX,
            forward_log_bytes_max: FORWARD_LOG_BYTES_MAX,
        }
    }
}

/// The configuration of one store.
#[derive(Debug)]
pub struct Config {
    /// The name of the process.
    pub node: NodeName,
    /// The name of the store in this process.
    pub name: StoreName,
    /// Which processes order the writes. `None`: the authority recorded in the log, or owned if the log is new.
    pub authority: Option<Authority>,
    /// The configuration for a replicated store. `None`: replicated stores cannot be opened.
    pub replication: Option<Replication>,
    /// Whether the store has a log. Without a log, the content is lost when the process exits.
    pub logged: bool,
    /// Whether the log comes from a backup. If so, the store begins a new incarnation and forgets its sessions.
    pub restored: bool,
    /// 32 random bytes, different for each store and each start. The ids of sessions and incarnations are derived from
    /// these bytes.
    pub entropy: [u8; 32],
    /// The patterns whose nodes this process resolves, with their resolvers.
    pub bindings: Bindings,
    /// The forwards of the store, at most [`FORWARDS_MAX`].
    pub forwards: Vec<Forward>,
    /// The derived values of the store, at most [`DERIVED_MAX`](crate::config::derived::DERIVED_MAX), in any order.
    pub derived: Vec<Derived>,
    /// The views that readers of a replicated store can request in addition to its tree.
    /// [`FieldRecords`](dhlrs_reducer::FieldRecords) is always available as `records`. If two views have the same name,
    /// the first is used.
    #[cfg(feature = "replicated")]
    pub views: Vec<KindView>,
    /// The store's limits.
    pub limits: Limits,
}

impl Config {
    /// Returns the default configuration: an owned store without a log, bindings, forwards or derived values.
    #[must_use]
    pub fn new(node: NodeName, name: StoreName, entropy: [u8; 32]) -> Self {
        Self {
            node,
            name,
            authority: None,
            replication: None,
            logged: false,
            restored: false,
            entropy,
            bindings: Bindings::default(),
            forwards: Vec::new(),
            derived: Vec::new(),
            #[cfg(feature = "replicated")]
            views: Vec::new(),
            limits: Limits::default(),
        }
    }

    /// Returns the id that replicas of the store share. It has no meaning for an owned store.
    #[must_use]
    pub fn store_id(&self) -> StoreId {
        let replication = self.replication.as_ref();
        let root = replication.and_then(|replication| replication.root);
        StoreId::new(self.name.as_str(), root.as_ref())
    }

    /// Returns the store's address.
    #[must_use]
    pub fn address(&self) -> StoreAddress {
        StoreAddress::new(self.node.clone(), self.name.clone())
    }
}
