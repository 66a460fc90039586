//! One simulated process: an engine, its disk, its clocks.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_engine::Input;
use dhlrs_engine::{Engine, REMOTE_RESOLVER};
use dhlrs_identity::{KeyedHashSigner, KeyedHashVerifier, PublicKey};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_resolver::{Limits, Registry, ResolverOptions, Resolvers};
use dhlrs_storage::{Blobs, MemoryVfs};
use dhlrs_store::{Mirroring, RuleConfig};

use crate::cluster::Cluster;
use crate::disk::StoreDisk;

/// A node of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeIndex(pub usize);

/// The data that a crash loses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// The process dies; the disk keeps all that was written.
    Process,
    /// Power fails, and unsynced data is lost.
    Unsynced,
    /// Power fails, and the seed picks the part of the unsynced data that survives.
    Torn,
}

pub(crate) const REALM: [u8; 32] = [0x51; 32];
/// 2023-11-14, the wall clock of a node without skew when a simulation begins.
const WALL_MS: u64 = 1_700_000_000_000;

pub(crate) type Setup = Box<dyn Fn(&mut dhlrs_store::Config)>;

pub(crate) struct Node {
    pub(crate) name: NodeName,
    key: PublicKey,
    pub(crate) announced: bool,
    pub(crate) engine: Option<Engine>,
    pub(crate) vfs: MemoryVfs,
    pub(crate) setups: BTreeMap<StoreName, Setup>,
    /// The settings of the node's rule stores.
    pub(crate) rulings: BTreeMap<StoreName, RuleConfig>,
    /// The settings of the node's mirrors.
    pub(crate) mirrorings: BTreeMap<StoreName, Mirroring>,
    /// The sync deadline in ms of each store that acknowledges writes before syncing.
    sync_within_ms: BTreeMap<StoreName, u64>,
    pub(crate) disks: BTreeMap<StoreName, StoreDisk>,
    /// The attached files of each store that has used any since the last start.
    pub(crate) blobs: BTreeMap<StoreName, Blobs<MemoryVfs>>,
    /// The number of times the node was started. Events from before the last start are ignored.
    pub(crate) life: u64,
    pub(crate) paused: bool,
    /// The inputs that arrived while the process was paused.
    pub(crate) backlog: VecDeque<Input>,
    /// The number of calls and frames that the node's open turn may still accept. `None`: no turn is open.
    pub(crate) turn_room: Option<u64>,
    pub(crate) skew_ms: i64,
    /// The offset of the node's monotonic clock from the cluster's clock.
    pub(crate) monotonic_ahead_ms: u64,
    /// When the node is next woken, in the cluster's time.
    pub(crate) wake_ms: Option<u64>,
}

impl Cluster {
    /// Adds a node with the key and the disk of another node, like a cloned machine. Add its stores as for any other
    /// node.
    pub fn clone_node(&mut self, of: NodeIndex, name: &str) -> NodeIndex {
        let clone = self.add_node(name);
        let own = self
            .nodes
            .get(of.0)
            .map(|own| (own.key, own.vfs.duplicate()));
        self.crash(clone, Loss::Process);
        if let (Some((key, vfs)), Some(node)) = (own, self.nodes.get_mut(clone.0)) {
            node.key = key;
            node.vfs = vfs;
        }
        self.restart(clone);
        clone
    }

    /// Lets an owned store acknowledge writes up to `within_ms` before their sync. Call this before the store is added.
    pub fn defer_syncs(&mut self, node: NodeIndex, store: &str, within_ms: u64) {
        if let Some(own) = self.nodes.get_mut(node.0)
            && let Ok(name) = store.parse()
        {
            own.sync_within_ms.insert(name, within_ms);
        }
    }

    /// The key with which a node authenticates and signs its writes.
    #[must_use]
    pub fn key(&self, node: NodeIndex) -> Option<PublicKey> {
        self.nodes.get(node.0).map(|own| own.key)
    }

    /// Replaces the disk of a node that is down, as restoring a backup would.
    pub fn replace_disk(&mut self, node: NodeIndex, disk: &MemoryVfs) {
        if let Some(own) = self.nodes.get_mut(node.0)
            && own.engine.is_none()
        {
            own.vfs = disk.duplicate();
        }
    }
}

impl Node {
    pub(crate) fn new(index: usize, name: NodeName) -> Self {
        let mut key = [0; 32];
        key[0] = 1;
        key[1..9].copy_from_slice(&(index as u64).to_le_bytes());
        Self {
            name,
            key: PublicKey::from_bytes(key),
            announced: true,
            engine: None,
            vfs: MemoryVfs::new(),
            setups: BTreeMap::new(),
            rulings: BTreeMap::new(),
            mirrorings: BTreeMap::new(),
            sync_within_ms: BTreeMap::new(),
            disks: BTreeMap::new(),
            blobs: BTreeMap::new(),
            life: 0,
            paused: false,
            backlog: VecDeque::new(),
            turn_room: None,
            skew_ms: 0,
            monotonic_ahead_ms: 0,
            wake_ms: None,
        }
    }

    /// Creates the engine each time the process starts. Stores are opened one by one afterwards.
    pub(crate) fn start(&mut self, seed: u64) {
        self.life += 1;
        let mut entropy = blake3::Hasher::new();
        entropy.update(&seed.to_le_bytes());
        entropy.update(self.name.as_str().as_bytes());
        entropy.update(&self.life.to_le_bytes());
        let mut link = dhlrs_link::Config::new(self.name.clone());
        link.admission.allow_any();
        let mut engine = Engine::new(dhlrs_engine::Config {
            link,
            signer: Arc::new(KeyedHashSigner::new(REALM, self.key)),
            verifier: Arc::new(KeyedHashVerifier::new(REALM)),
            announced: self.announced,
            entropy: *entropy.finalize().as_bytes(),
        });
        engine.set_relaying(dhlrs_engine::Relaying::Always);
        self.engine = Some(engine);
        self.disks.clear();
        self.blobs.clear();
        self.wake_ms = None;
        self.turn_room = None;
    }

    /// Adds a store to the engine. Returns whether the store has a log to recover, or an error.
    pub(crate) fn open_store(&mut self, name: &StoreName) -> Result<bool, String> {
        let (Some(engine), Some(setup)) = (&mut self.engine, self.setups.get(name)) else {
            return Ok(false);
        };
        let entropy = engine.entropy_for(name);
        let mut config = dhlrs_store::Config::new(self.name.clone(), name.clone(), entropy);
        config.replication = Some(dhlrs_store::Replication::new(engine.keys()));
        setup(&mut config);
        let logged = config.logged;
        let id = config.store_id();
        let replica = config
            .replication
            .clone()
            .map(|replication| (id, replication));
        let opened = match (self.rulings.get(name), self.mirrorings.get(name)) {
            (Some(rule_config), _) => engine.open_rules(config, resolvers()?, rule_config.clone()),
            (_, Some(mirroring)) => engine.open_mirror(config, resolvers()?, mirroring.clone()),
            _ => engine.open_store(config, resolvers()?),
        };
        opened.map_err(|error| error.to_string())?;
        if let Some(within_ms) = self.sync_within_ms.get(name)
            && let Some(store) = engine.store_mut(name)
        {
            store.defer_syncs(*within_ms);
        }
        if logged {
            let disk = StoreDisk::new(self.vfs.clone(), name.as_str(), replica);
            self.disks.insert(name.clone(), disk);
        }
        Ok(logged)
    }

    pub(crate) fn time(&self, now_ms: u64) -> Time {
        Time {
            wall_ms: (WALL_MS + now_ms).saturating_add_signed(self.skew_ms),
            monotonic_ms: now_ms + self.monotonic_ahead_ms,
        }
    }

    /// When the engine wants to be woken, in the cluster's time.
    pub(crate) fn wants_wake_ms(&self) -> Option<u64> {
        let wake_ms = self.engine.as_ref()?.next_wake_ms()?;
        Some(wake_ms.saturating_sub(self.monotonic_ahead_ms))
    }
}

/// The resolvers registered in every process: only the remote resolver, for stores that bind it.
fn resolvers() -> Result<Resolvers, String> {
    let mut registry = Registry::new();
    let options = ResolverOptions {
        bindings_only: true,
        ..ResolverOptions::default()
    };
    registry
        .register(REMOTE_RESOLVER, options)
        .map_err(|error| error.to_string())?;
    Ok(Resolvers::new(registry, Limits::default()))
}
