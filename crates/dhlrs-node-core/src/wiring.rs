//! Creates the driver of a node, with its channels and threads, and runs it.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use dhlrs_engine::Engine;
use dhlrs_expr::FunctionOptions;
use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;
use dhlrs_resolver::Registry as Resolvable;
use dhlrs_store::ControlKeeper;
use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use crate::api::node_handle::NodeHandle;
use crate::clock::Clock;
use crate::config::store_options::StoreOptions;
use crate::disk::blobs::BlobDisk;
use crate::disk::usage::DiskUsage;
use crate::disk::{DISK_INPUTS_MAX, DataDirectory};
use crate::error::{NodeError, NodeErrorKind};
use crate::mailbox::command::{ADMIN_CALLS_MAX, AdminCall, COMMANDS_MAX, Command};
use crate::mailbox::neighbours::Neighbours;
use crate::mailbox::shared::{PUBLICATIONS_MAX, PublishedTrees, Shared};
use crate::mailbox::signals::Signals;
use crate::mailbox::strong_port::{StrongPort, StrongPorts};
use crate::mailbox::turn_times::TurnTimes;
use crate::net::known_keys::KnownKeys;
use crate::net::linker::Linker;
use crate::net::startup::BoundNetwork;
use crate::net::transports::UrlParser;
use crate::plan::StorePlan;
use crate::runtime::driver::{NodeDriver, Patience, State};
use crate::runtime::function_tasks::{Function, FunctionTasks};
use crate::runtime::opening::Opener;
use crate::runtime::resolver_tasks::{Code, ResolverTasks};
use crate::runtime::watchdog::Watchdog;
use crate::supervisor::Supervisor;

/// The options and resources of a start that the driver needs.
pub struct DriverParts<'a> {
    /// The name of the node.
    pub name: NodeName,
    /// The public key of the node.
    pub key: PublicKey,
    /// The key of the node that has invited this one. `None`: this node was not invited.
    pub inviter: Option<PublicKey>,
    /// `None`: the node has no root key.
    pub keeper: Option<ControlKeeper>,
    /// `None`: the node has no data directory.
    pub data: Option<Arc<dyn DataDirectory>>,
    /// The path of the data directory. `None`: the node has none, or uses a simulated file system.
    pub dir: Option<&'a Path>,
    /// The directory with the Raft logs. `None`: the node is not a member.
    pub member_dir: Option<&'a Path>,
    /// Whether the stores were restored from a backup.
    pub restored: bool,
    /// A planted fault: the stores open without their logs after the last checkpoint.
    pub skips_replay: bool,
    /// `None`: the node asks for no heartbeats.
    pub patience: Option<Patience>,
    /// Parses the URLs that the running node is asked to dial or listen at.
    pub parse_url: UrlParser,
    /// The options of the resolvers.
    pub resolvable: Resolvable,
    /// The code of the resolvers.
    pub resolvers: BTreeMap<String, Code>,
    /// The functions that run in this process.
    pub functions: BTreeMap<String, Function>,
    /// The options of functions whose calls workers fetch.
    pub worker_functions: BTreeMap<String, FunctionOptions>,
}

/// The ends of the driver's channels that other tasks hold.
pub struct DriverEnds {
    /// Sends requests to the driver.
    pub node: NodeHandle,
    /// Opens links and listeners.
    pub linker: Linker,
    /// The requests of admins.
    pub admin_calls: mpsc::Receiver<AdminCall>,
    /// The ports of the strong stores.
    pub ports: Vec<StrongPort>,
}

/// Creates the driver, with its channels and threads.
pub fn wire_driver(
    mut engine: Engine,
    parts: DriverParts<'_>,
    network: &BoundNetwork,
    plan: &StorePlan,
) -> Result<(NodeDriver, DriverEnds), NodeError> {
    engine.set_templates(plan.templates.ledger().prefixes.iter().cloned().collect());
    let known_keys = match parts.dir.map(KnownKeys::open).transpose() {
        Err(_) if network.connects.is_empty() => None,
        opened => opened?,
    };
    let mut known_keys = known_keys.unwrap_or_default();
    engine.set_dialled_names(known_keys.set_connects(&network.connects));
    let (strong, ports) = StrongPorts::new(plan.strong_stores());
    let (to_commands, commands) = mpsc::channel(COMMANDS_MAX);
    let (to_driver, from_disks) = mpsc::channel(DISK_INPUTS_MAX);
    let (neighbours, seen) = watch::channel(Neighbours::new(&network.connects));
    let (admin_calls, to_admin) = mpsc::channel(ADMIN_CALLS_MAX);
    let opener = Opener {
        keeper: parts.keeper,
        resolvable: parts.resolvable,
        restored: parts.restored,
        data: parts.data.clone(),
        inputs: to_driver.downgrade(),
        skips_replay: parts.skips_replay,
        readers: PublishedTrees::default(),
        templates: plan.templates.clone(),
        inviter: parts.inviter,
    };
    let supervisor = parts
        .data
        .as_ref()
        .map(|data| data.supervisor().clone())
        .unwrap_or_default();
    // From here on, only the log and blob threads hold a sender, so the channel closes when they
    // have ended.
    let has_stores = !plan.stores.is_empty() || !plan.templates.given.is_empty();
    let blobs =
        BlobDisk::start(parts.data, has_stores, to_driver, &supervisor).map_err(|error| {
            let what = format!("cannot start the thread for blobs: {error}");
            NodeError::caused_by(NodeErrorKind::Storage, what, error)
        })?;

    let neighbours = Arc::new(neighbours);
    let signals = Arc::new(Signals::default());
    let calls = Arc::new(AtomicU64::new(0));
    let (here, is_there) = watch::channel(());
    let shared = Shared {
        disk_usage: parts
            .dir
            .map(|dir| Arc::new(DiskUsage::of(parts.member_dir.unwrap_or(dir)))),
        turns: Default::default(),
        updates: Default::default(),
        notes: Default::default(),
        runtime: tokio::runtime::Handle::current(),
        node: parts.name,
        any: plan.any.clone(),
        key: parts.key,
        awaits_rights: false.into(),
        rights: strong.rights.subscribe(),
        listen_urls: network.listen_urls().collect(),
        principals: network.principals.clone(),
        commands: to_commands.clone(),
        signals: signals.clone(),
        turn_times: Arc::new(TurnTimes::new()),
        calls: calls.clone(),
        published: opener.readers.clone(),
        templates: plan.templates.clone(),
        publications: tokio::sync::broadcast::Sender::new(PUBLICATIONS_MAX),
        moving: Default::default(),
        reloads: watch::Sender::default(),
        releases: watch::Sender::default(),
        acknowledged: ports
            .iter()
            .map(|port| (port.store.clone(), AtomicU64::new(0)))
            .collect(),
        neighbours: seen,
        driver: is_there,
        supervisor: supervisor.clone(),
    };
    let driver = NodeDriver {
        engine,
        clock: Clock::new(),
        commands,
        to_commands: to_commands.clone(),
        from_disks,
        strong,
        signals,
        calls,
        disks: BTreeMap::new(),
        blobs,
        opener,
        admin_calls,
        opening: BTreeMap::new(),
        published: BTreeMap::new(),
        publications: shared.publications.clone(),
        neighbours: neighbours.clone(),
        resolvers: ResolverTasks::new(parts.resolvers),
        functions: FunctionTasks::new(parts.functions),
        #[cfg(feature = "rules")]
        desks: BTreeMap::new(),
        #[cfg(feature = "rules")]
        late_successes: Default::default(),
        worker_functions: parts.worker_functions,
        state: State::new(),
        watchdog: Watchdog::start(shared.turn_times.clone()).map_err(|error| {
            let what = format!("cannot start the thread of the watchdog: {error}");
            NodeError::caused_by(NodeErrorKind::Storage, what, error)
        })?,
        patience: parts.patience,
        supervisor,
        _here: here,
    };
    let linker = Linker {
        registry: network.registry.clone(),
        parse_url: parts.parse_url,
        commands: to_commands,
        neighbours,
        admits_remote_peers: network.admits_remote_peers,
        principals: network.principals.clone(),
        known_keys: Arc::new(known_keys),
    };
    let ends = DriverEnds {
        node: NodeHandle::new(Arc::new(shared)),
        linker,
        admin_calls: to_admin,
        ports,
    };
    Ok((driver, ends))
}

/// The driver's task, which ends when this is dropped.
#[derive(Debug)]
pub struct DriverTask {
    task: JoinHandle<()>,
    supervisor: Supervisor,
}

impl DriverTask {
    /// Spawns the driver, and waits until its stores are open. Boxing the future keeps the driver's code in this crate.
    pub fn start(
        mut driver: NodeDriver,
        stores: Vec<StoreOptions>,
        functions: BTreeMap<String, FunctionOptions>,
    ) -> BoxFuture<'static, Result<Self, NodeError>> {
        Box::pin(async move {
            let opening = match driver.open_first_stores(stores) {
                Ok(opening) => opening,
                Err(error) => {
                    driver.abandon().await;
                    return Err(error);
                }
            };
            #[cfg(feature = "rules")]
            driver.engine.know_functions(&functions);
            let running = Self {
                supervisor: driver.supervisor.clone(),
                task: tokio::spawn(driver.run()),
            };
            for store in opening {
                store.wait().await?;
            }
            Ok(running)
        })
    }

    /// Stops the driver, and waits until its tasks and threads have ended.
    pub async fn shut_down(&mut self, shared: &Shared) {
        let (stopped, has_stopped) = oneshot::channel();
        if shared
            .commands
            .send(Command::Shutdown(stopped))
            .await
            .is_ok()
        {
            // An error also means that the driver has stopped.
            let _ = has_stopped.await;
        }
        let _ = (&mut self.task).await;
    }
}

impl Drop for DriverTask {
    fn drop(&mut self) {
        self.supervisor.note_dropped();
        self.task.abort();
    }
}
