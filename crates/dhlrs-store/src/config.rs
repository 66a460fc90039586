//! The configuration of a store.

pub(crate) mod derived;
pub(crate) mod outlets;

use std::fmt;
use std::sync::Arc;

use dhlrs_feed::{FeedLimits, StoreId};
use dhlrs_identity::{PublicKey, Signer, Verifier};
use dhlrs_path::{Address, NodeName, Pattern, StoreAddress, StoreName};
use dhlrs_reducer::KindView;
use dhlrs_resolver::Bindings;

use crate::config::derived::Derived;

/// Default for [`Limits::window_changes_max`]: changes that a store keeps so that watches can resume.
pub const WINDOW_CHANGES_MAX: usize = 100_000;
/// Default for [`Limits::window_bytes_max`]: bytes of changes that a store keeps so that watches can resume.
pub const WINDOW_BYTES_MAX: usize = 64 << 20;
/// Default for [`Limits::snapshot_bytes_max`]: estimated bytes of memory that the snapshots of unfinished reads may pin.
pub const SNAPSHOT_BYTES_MAX: u64 = 256 << 20;
/// Default for [`Limits::forward_log_bytes_max`]: bytes of changes that may wait in memory for one forward's target.
pub const FORWARD_LOG_BYTES_MAX: usize = 256 << 20;
/// The most forwards of one store.
pub const FORWARDS_MAX: usize = 64;

/// A durable trigger: it sends each change below a pattern to another store exactly once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Forward {
    /// The nodes whose changes are sent.
    pub pattern: Pattern,
    /// The target. A node's path there is the path of this address, then the steps that follow the pattern's literal leading
    /// steps.
    pub to: Address,
}

impl Forward {
    /// The warning for the start of a process, if the pattern ends in `*`. Such a pattern usually matches records.
    #[doc(hidden)]
    #[must_use]
    pub fn warning(&self) -> Option<String> {
        let ends_in_star = self.pattern.step_texts().next_back() == Some("*");
        self.empty_bags_warning().filter(|_| ends_in_star)
    }

    pub(crate) fn empty_bags_warning(&self) -> Option<String> {
        let (pattern, whole) = (&self.pattern, self.with_content()?);
        Some(format!(
            "the forward of {pattern} sends bags without their content: to send whole records, forward {whole}"
        ))
    }

    /// A pattern that matches the content of the matching bags too. `None`: the pattern does so, or asks for attributes.
    pub(crate) fn with_content(&self) -> Option<Pattern> {
        let text = self.pattern.as_str();
        let below = Pattern::parse(&format!("{text}.**")).ok()?;
        if self.pattern.query().is_some() || self.pattern.includes(&below) {
            return None;
        }
        // This is a pattern only if the last step is `*`.
        Some(Pattern::parse(&format!("{text}*")).unwrap_or(below))
    }
}

/// Default interval at which a replicated store tells its neighbours which events it has, in ms. New events are sent at
/// once, whatever the interval.
pub const GOSSIP_INTERVAL_MS: u64 = 10_000;

/// Default number of events after which the root compacts a store's history.
pub const MARK_EVENTS: u64 = 1_000;
/// Default time after which the root compacts history even if there are fewer events, in ms.
pub const MARK_INTERVAL_MS: u64 = 600_000;

/// Which processes decide what is written to a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Authority {
    /// One process holds the store and decides. Others reach it by messages.
    Owned,
    /// Every process that opens the store holds a replica, and can write to it even while it reaches no other.
    Replicated,
}

impl Authority {
    /// The name of the authority in configuration and messages: `owned` or `replicated`.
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

/// The keys with which a process signs its own events and checks those of others.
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
    /// Limits on the feeds and early runs that the replica keeps.
    pub limits: FeedLimits,
    /// Interval at which the replica tells its neighbours which events it has, in ms; see [`GOSSIP_INTERVAL_MS`].
    pub gossip_interval_ms: u64,
    /// The most bytes a second that the replica sends to one neighbour. `None`: the limit of the link applies.
    pub gossip_bytes_per_s: Option<u64>,
    /// The key that decides which authors may write to the store. `None`: the store has no root, and every process may
    /// write.
    pub root: Option<PublicKey>,
    /// The configuration for keeping control logs. It has an effect only if its key is `root`. `None`: this process keeps
    /// none.
    pub keeper: Option<ControlKeeper>,
    /// Whether this replica keeps the whole history, even if others compact theirs.
    pub retains_all: bool,
}

/// The configuration of the process that acts as the root of a store: it decides which authors may write, and compacts
/// history.
#[derive(Clone)]
pub struct ControlKeeper {
    /// Signs with the root key.
    pub signer: Arc<dyn Signer>,
    /// The keys of neighbours that may ask the root for decisions. Callers from the same machine always may.
    pub admins: Vec<PublicKey>,
    /// The time that compaction waits for an author before the root ends the author's feed, in ms. `None`: the root never
    /// ends a feed for that.
    pub evict_after_ms: Option<u64>,
    /// Events after which the root compacts history; a store with many bag nodes needs more. See [`MARK_EVENTS`].
    pub mark_events: u64,
    /// Time after which the root compacts history even if there are fewer events, in ms; see [`MARK_INTERVAL_MS`].
    pub mark_interval_ms: u64,
    /// The time that the root listens for an existing control log before it begins one, in ms. It stops listening as soon as
    /// a neighbour has said that there is none. 0: it begins at once.
    pub listen_first_ms: u64,
}

impl ControlKeeper {
    /// The defaults with the root key: only callers from the same machine may ask for decisions, and no feed is ended
    /// because compaction waits for it.
    #[must_use]
    pub fn new(signer: Arc<dyn Signer>) -> Self {
        Self {
            signer,
            admins: Vec::new(),
            evict_after_ms: None,
            mark_events: MARK_EVENTS,
            mark_interval_ms: MARK_INTERVAL_MS,
            listen_first_ms: 0,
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
    /// The default limits and interval, for a store without a root.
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
        }
    }

    pub(crate) fn keeps_control_log(&self) -> bool {
        let key = self
            .keeper
            .as_ref()
            .map(|keeper| keeper.signer.public_key());
        key.is_some() && key == self.root
    }
}

/// Limits of one store. They hold whatever a peer sends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The most changes that the store keeps so that watches can resume.
    pub window_changes_max: usize,
    /// The most bytes of changes that the store keeps so that watches can resume.
    pub window_bytes_max: usize,
    /// Estimated bytes of memory that the snapshots of unfinished reads may pin. The estimate counts everything replaced
    /// since the snapshot was taken: values and attributes by their size, and the tree around them by pages. Over the limit,
    /// the store ends the oldest reads. Trees that are kept to tell late watches of branches may pin a quarter of the limit
    /// in addition.
    pub snapshot_bytes_max: u64,
    /// The most bytes of changes that may wait for one forward's target. Over the limit, the forward stops.
    ///
    /// In a node, the default bounds only stores in memory, whose forwards then give up their oldest changes. Any other value
    /// replaces the bound of the backlog.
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
    /// Which processes decide what is written. `None`: the authority that the log names, or owned if the log is new.
    pub authority: Option<Authority>,
    /// The configuration for a replicated store. `None`: replicated stores cannot be opened.
    pub replication: Option<Replication>,
    /// Whether the store has a log. Without one, its content ends with the process.
    pub logged: bool,
    /// Whether the log comes from a backup. If so, the store begins a new incarnation and forgets its sessions.
    pub restored: bool,
    /// 32 random bytes, different for each store and each start. The names of sessions and incarnations are derived from
    /// them.
    pub entropy: [u8; 32],
    /// The patterns whose nodes this process resolves, with their resolvers.
    pub bindings: Bindings,
    /// The forwards of the store, at most [`FORWARDS_MAX`].
    pub forwards: Vec<Forward>,
    /// The derived values of the store, at most [`DERIVED_MAX`](crate::DERIVED_MAX), in any order.
    pub derived: Vec<Derived>,
    /// The views that readers of a replicated store can ask for beside its tree.
    /// [`FieldRecords`](dhlrs_reducer::FieldRecords) is always there as `records`. If two views have one name, the first is
    /// used.
    pub views: Vec<KindView>,
    /// The store's limits.
    pub limits: Limits,
}

impl Config {
    /// The defaults: an owned store without a log, bindings, forwards or derived values.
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
            views: Vec::new(),
            limits: Limits::default(),
        }
    }

    /// The id that replicas of the store share. It has no meaning for an owned store.
    #[must_use]
    pub fn store_id(&self) -> StoreId {
        let replication = self.replication.as_ref();
        let root = replication.and_then(|replication| replication.root);
        StoreId::new(self.name.as_str(), root.as_ref())
    }

    /// The store's address.
    #[must_use]
    pub fn address(&self) -> StoreAddress {
        StoreAddress::new(self.node.clone(), self.name.clone())
    }
}
