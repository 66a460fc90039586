//! Starts a node. If a step fails, the earlier steps are cleaned up.

use std::collections::BTreeMap;
use std::mem::take;
use std::path::Path as FilePath;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use dhlrs_engine::Input;
use dhlrs_engine::{AccessList, Config, Engine, REMOTE_RESOLVER, Relaying};
use dhlrs_identity::{Ed25519Verifier, PublicKey};
use dhlrs_link::KeyTenure;
use dhlrs_path::NodeName;
use dhlrs_resolver::{Registry as Resolvable, ResolverOptions};
use dhlrs_rules::FunctionOptions;
use dhlrs_storage::file_names::FORMAT;
use dhlrs_store::ControlKeeper;
use dhlrs_transport::{Registry, TransportUrl};
use dhlrs_transport_builtin::{registry, with_keyed};
use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, watch};

use crate::admin::attributions::collect_attributions;
use crate::admin::history::Upkeep;
use crate::admin::joined::Joined;
use crate::admin::kept_options::KeptOptions;
use crate::admin::memory::follow_system_memory;
use crate::admin::moves::Mover;
use crate::admin::old_copies::{OldCopies, replacement};
use crate::admin::rights::Rights;
use crate::admin::store_tasks::serve_templates;
use crate::admin::stores::RunningStores;
use crate::admin::{ADMIN_CALLS_MAX, Administration};
use crate::api::attachments::fetcher::Fetcher;
use crate::api::attachments::offers::Offers;
use crate::api::node_handle::NodeHandle;
use crate::clock::Clock;
use crate::config::identity::Identity;
use crate::config::memory::MemoryLimit;
use crate::config::store_options::StoreOptions;
use crate::disk::blobs::BlobDisk;
use crate::disk::usage::DiskUsage;
use crate::disk::{DISK_INPUTS_MAX, DataDirectory, Disks};
use crate::entropy::{random_bytes, random_seed};
use crate::error::{NodeError, NodeErrorKind};
use crate::mailbox::command::{AdminCall, COMMANDS_MAX};
use crate::mailbox::neighbours::Neighbours;
use crate::mailbox::principals::Principals;
use crate::mailbox::shared::{PUBLICATIONS_MAX, Readers, Shared};
use crate::mailbox::signals::Signals;
use crate::mailbox::strong_port::{StrongPort, StrongPorts};
use crate::mailbox::turn_times::TurnTimes;
use crate::net::airtime::report_airtime;
use crate::net::dialer::Dialer;
use crate::net::known_keys::KnownKeys;
use crate::net::linker::Linker;
use crate::net::listener::Bound;
use crate::net::mesh::Membership;
use crate::net::transports::{check_link_options, radio, urls};
use crate::node::admission::{principals, rights, user_key};
use crate::node::builder::NodeBuilder;
use crate::node::store_plan::StorePlan;
use crate::node::topic_tasks::TopicTasks;
use crate::node::{Node, Running};
use crate::runtime::driver::{Driver, State};
use crate::runtime::function_tasks::FunctionTasks;
use crate::runtime::opening::Opener;
use crate::runtime::resolver_tasks::ResolverTasks;
use crate::runtime::watchdog::Watchdog;
use crate::setup::merging::Merge;
use crate::supervisor::Tasks;
use crate::topics::messages::commands;
use crate::topics::messages::port::Ports;

/// How long a new root-key node that dials peers waits to learn whether a control log already
/// exists.
const LISTEN_FIRST_MS: u64 = 5_000;

/// Boxing the future keeps the node's code in this crate. An unboxed future would be compiled again in each calling
/// crate, which takes seconds.
pub(crate) fn start(builder: NodeBuilder) -> BoxFuture<'static, Result<Node, NodeError>> {
    Box::pin(assemble(builder))
}

async fn assemble(mut builder: NodeBuilder) -> Result<Node, NodeError> {
    let mut setup = Merge::new(real_dir(&builder).map(FilePath::to_owned), &builder.stores)?;
    if let Some(time) = builder.history.or(setup.saved.history()) {
        builder = builder.keep_history(time);
    }
    let joined = follow_invitation(&mut builder)?;
    let registry = registry(&builder.transports, builder.links_max).map_err(|error| {
        NodeError::caused_by(NodeErrorKind::Transport, error.to_string(), error)
    })?;
    let connects = urls(&registry, &builder.connects)?;
    let listens = urls(&registry, &builder.listens)?;
    check_link_options(&connects, &listens)?;
    let resolvable = resolvable(&builder)?;
    let is_used_dir = real_dir(&builder).is_some_and(|dir| dir.join(FORMAT).is_file());
    let data: Option<Arc<dyn DataDirectory>> = match &builder.data_dir {
        Some(dir) => Some(open_dir(builder.disks.clone(), dir).await?.into()),
        None => None,
    };
    let identity = identity(&builder, data.as_deref())?;
    let registry = Arc::new(with_keyed(registry, &identity.secret_bytes()));
    let mut ports = Ports::new();
    for (name, (url, options)) in take(&mut builder.command_functions) {
        let function = commands::function(&name, (&url, options), &registry, &mut ports)?;
        builder.functions.insert(name, function);
    }
    let mut engine = engine(&builder, &identity)?;
    let mut access = rights(&builder, identity.key(), real_dir(&builder))?;
    if let (Some(joined), Some(rights)) = (&joined, &access) {
        joined.check_admitted(rights);
    }
    let admits_remote_peers = builder.allows_any || !builder.allowed.is_empty() || access.is_some();
    let network = Network::bind(
        &builder.name,
        Arc::new(principals(&builder, identity.key(), &connects)),
        identity.key(),
        registry,
        connects,
        listens,
        admits_remote_peers,
    )
    .await?;
    introduce(&mut engine, &network, data.as_deref());
    let plan = StorePlan::check(
        &mut builder,
        data.as_deref(),
        &network.registry,
        &network.listens,
        &mut setup,
    )?;
    let kept = KeptOptions::new(setup.dir.clone(), &plan.stores);

    engine.set_templates(plan.templates.ledger().prefixes.iter().cloned().collect());
    let weak_data = data.as_ref().map(Arc::downgrade);

    let parts = DriverParts {
        engine,
        key: identity.key(),
        data: data.clone(),
        resolvable,
        inviter: joined.as_ref().and_then(|joined| joined.url.key()),
    };
    let mut functions = builder.worker_functions.clone();
    functions.extend(
        builder
            .functions
            .iter()
            .map(|(name, function)| (name.clone(), function.options)),
    );
    let (mut driver, ends) = wire_driver(&mut builder, parts, &network, &plan)?;
    if let Some(rights) = &access {
        let is_member = matches!(rights, Rights::Cluster(_));
        ends.shared
            .awaits_rights
            .store(is_member, Ordering::Relaxed);
        driver.handle(Input::Access(rights.list()));
    } else if builder.requires_auth {
        driver.handle(Input::Access(AccessList::default()));
    }
    let fetching = plan.fetching_stores();
    let running = run_driver(driver, plan.stores, &functions).await;
    let running = running.map_err(|error| setup.explain(error))?;

    let mut outside = Tasks::new(&ends.shared.supervisor);
    if let Err(error) = setup.save().await {
        tracing::warn!("the set-up is not saved yet: {error}");
        outside.task("saving the set-up", setup.save_later());
    }
    let stores = RunningStores {
        node: NodeHandle {
            shared: ends.shared.clone(),
        },
        defaults: builder.store_defaults.clone(),
        configured: Arc::new(plan.configured),
        data: weak_data,
        dir: real_dir(&builder).map(FilePath::to_owned),
    };
    if let Some(Rights::Cluster(member)) = &mut access
        && let Some(upkeep) = member.start(&stores.node)
    {
        outside.service("the upkeep of the rights", upkeep.run());
    }
    let (mut mover, moves) = Mover::new(stores.node.clone(), data);
    outside.service(
        "the administration",
        Administration::new(stores.clone(), access, kept, moves).run(ends.admin_calls),
    );
    Box::pin(mover.resume()).await;
    outside.task("the moves between stores", mover.run());
    spawn_history_upkeep(&mut outside, &builder, &stores.node);
    if let Some(dir) = real_dir(&builder)
        .filter(|_| joined.is_some())
        .map(FilePath::to_owned)
    {
        outside.task(
            "the return of old replicas",
            OldCopies::hand_over(stores.node.clone(), &dir)
                .await?
                .follow(),
        );
    }
    if builder.memory_limit == Some(MemoryLimit::System) {
        outside.task(
            "the reader of the memory limit",
            follow_system_memory(ends.shared.clone()),
        );
    }
    let topic_tasks = TopicTasks {
        shared: &ends.shared,
        registry: &network.registry,
        dir: real_dir(&builder),
        is_used_dir,
    };
    topic_tasks.spawn(&mut outside, plan.topics, ports)?;
    outside.service(
        "a collector of attributions",
        collect_attributions(stores.node.clone()),
    );
    for store in fetching {
        outside.task(
            "a fetcher of attachments",
            Fetcher::new(stores.node.clone(), store).run(),
        );
    }
    outside.task(
        "the upkeep of templates",
        serve_templates(stores.node.clone()),
    );
    let offers = Offers::new(stores.node.clone());
    if !builder.client {
        outside.task("the offers of attachments", offers.clone().run());
    }
    let inviter = joined.as_ref().map(|joined| &joined.url);
    let listeners = network.dial(
        &mut outside,
        &ends.linker,
        inviter,
        real_dir(&builder),
        builder.is_quiet,
    )?;
    if let Some(joined) = joined {
        joined.await_first_grants(&stores, &plan.stored).await;
        outside.task("the task of the invitation", joined.follow(stores));
    }
    for listener in listeners {
        outside.service("a listener", listener.run(ends.linker.commands.clone()));
    }
    Ok(Node::new(
        ends.shared,
        running,
        outside,
        ends.linker,
        offers,
        ends.ports,
    ))
}

/// Returns the data directory. `None`: the node has no data directory, or uses a simulated file system.
fn real_dir(builder: &NodeBuilder) -> Option<&FilePath> {
    builder
        .data_dir
        .as_deref()
        .filter(|_| builder.disks.is_real())
}

/// Adds the links and stores of an invited node to the builder. `None`: the node was not invited.
fn follow_invitation(builder: &mut NodeBuilder) -> Result<Option<Joined>, NodeError> {
    real_dir(builder).map(replacement::resume).transpose()?;
    let joined = real_dir(builder).map(Joined::load).transpose()?.flatten();
    if let Some(joined) = &joined {
        joined.extend(
            &mut builder.connects,
            &mut builder.stores,
            &builder.store_defaults,
        )?;
    }
    Ok(joined)
}

/// The transports of a node whose listeners are bound, and accept no connection yet.
struct Network {
    registry: Arc<Registry>,
    connects: Vec<TransportUrl>,
    listens: Vec<TransportUrl>,
    listeners: Vec<Bound>,
    memberships: Vec<Membership>,
    principals: Arc<Principals>,
    admits_remote_peers: bool,
}

impl Network {
    async fn bind(
        name: &NodeName,
        principals: Arc<Principals>,
        key: PublicKey,
        registry: Arc<Registry>,
        connects: Vec<TransportUrl>,
        listens: Vec<TransportUrl>,
        admits_remote_peers: bool,
    ) -> Result<Self, NodeError> {
        let mut listeners = Vec::new();
        let mut memberships = Vec::new();
        for url in &listens {
            memberships.extend(Membership::join(&registry, url, name, key));
            listeners.push(Bound::bind(&registry, url, admits_remote_peers, &principals).await?);
        }
        Ok(Self {
            registry,
            connects,
            listens,
            listeners,
            memberships,
            principals,
            admits_remote_peers,
        })
    }

    fn listen_urls(&self) -> impl Iterator<Item = String> {
        self.listeners.iter().map(|bound| bound.url().to_string())
    }

    /// Starts the tasks that open links. Returns the listeners, which start last.
    fn dial(
        self,
        outside: &mut Tasks,
        linker: &Linker,
        inviter: Option<&TransportUrl>,
        dir: Option<&FilePath>,
        is_quiet: bool,
    ) -> Result<Vec<Bound>, NodeError> {
        let of_radio = self
            .connects
            .iter()
            .chain(&self.listens)
            .find(|url| radio(&linker.registry, url).is_some())
            .cloned();
        for (place, url) in self.connects.into_iter().enumerate() {
            let dialer = Dialer {
                is_inviter: inviter == Some(&url),
                url,
                linker: linker.clone(),
                is_heard: false,
                remembers_key: true,
            };
            outside.service("a dialer", dialer.run(place, is_quiet, random_seed()?));
        }
        for membership in self.memberships {
            let dir = dir.map(FilePath::to_owned);
            outside.service(
                "the discovery in a mesh",
                membership.run(linker.clone(), dir, random_seed()?),
            );
        }
        if let Some(url) = of_radio {
            outside.task("the report of airtime", report_airtime(linker.clone(), url));
        }
        Ok(self.listeners)
    }
}

/// Gives the engine the node's URLs and schemes, and the saved names of its neighbours.
fn introduce(engine: &mut Engine, network: &Network, data: Option<&dyn DataDirectory>) {
    let schemes: Vec<_> = network.registry.schemes().collect();
    engine.describe(network.listen_urls(), &schemes);
    if let Some(rows) = data.map(crate::disk::roster::load) {
        engine.recall_roster(rows);
    }
    engine.recall_names(data.map(crate::disk::names::load).unwrap_or_default());
}

struct DriverParts {
    inviter: Option<PublicKey>,
    engine: Engine,
    key: PublicKey,
    data: Option<Arc<dyn DataDirectory>>,
    resolvable: Resolvable,
}

/// The ends of the driver's channels that other tasks hold.
struct DriverEnds {
    shared: Arc<Shared>,
    linker: Linker,
    admin_calls: mpsc::Receiver<AdminCall>,
    ports: Vec<StrongPort>,
}

/// Creates the driver, with its channels and threads. Moves the resolvers and functions out of the builder.
fn wire_driver(
    builder: &mut NodeBuilder,
    parts: DriverParts,
    network: &Network,
    plan: &StorePlan,
) -> Result<(Driver, DriverEnds), NodeError> {
    let known_keys = match real_dir(builder).map(KnownKeys::open).transpose() {
        Err(_) if network.connects.is_empty() => None,
        opened => opened?,
    };
    let (strong, ports) = StrongPorts::new(plan.strong_stores());
    let (to_commands, commands) = mpsc::channel(COMMANDS_MAX);
    let (to_driver, from_disks) = mpsc::channel(DISK_INPUTS_MAX);
    let (neighbours, seen) = watch::channel(Neighbours::new(&network.connects));
    let (admin_calls, to_admin) = mpsc::channel(ADMIN_CALLS_MAX);
    let opener = Opener {
        keeper: control_keeper(builder),
        resolvable: parts.resolvable,
        restored: builder.restored,
        data: parts.data.clone(),
        inputs: to_driver.downgrade(),
        skips_replay: builder.skips_replay,
        readers: Readers::default(),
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
        disk_usage: real_dir(builder)
            .map(|dir| Arc::new(DiskUsage::of(builder.member_dir.as_deref().unwrap_or(dir)))),
        turns: Default::default(),
        updates: Default::default(),
        notes: Default::default(),
        runtime: tokio::runtime::Handle::current(),
        node: builder.name.clone(),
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
    let driver = Driver {
        engine: parts.engine,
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
        resolvers: ResolverTasks::new(take(&mut builder.code)),
        functions: FunctionTasks::new(take(&mut builder.functions)),
        desks: BTreeMap::new(),
        late_successes: Default::default(),
        worker_functions: take(&mut builder.worker_functions),
        state: State::new(),
        watchdog: Watchdog::start(shared.turn_times.clone()).map_err(|error| {
            let what = format!("cannot start the thread of the watchdog: {error}");
            NodeError::caused_by(NodeErrorKind::Storage, what, error)
        })?,
        patience: builder.patience,
        supervisor,
        _here: here,
    };
    let linker = Linker {
        registry: network.registry.clone(),
        commands: to_commands,
        neighbours,
        admits_remote_peers: network.admits_remote_peers,
        principals: network.principals.clone(),
        known_keys: Arc::new(known_keys.unwrap_or_default()),
    };
    let shared = Arc::new(shared);
    builder.started.get_or_init(|| Arc::downgrade(&shared));
    let ends = DriverEnds {
        shared,
        linker,
        admin_calls: to_admin,
        ports,
    };
    Ok((driver, ends))
}

/// `None`: the node has no root key.
fn control_keeper(builder: &NodeBuilder) -> Option<ControlKeeper> {
    builder.root_key.as_ref().map(|key| ControlKeeper {
        admins: builder.admins.clone(),
        evict_after_ms: builder.evict_after_ms,
        listen_first_ms: match builder.connects.is_empty() {
            true => 0,
            false => LISTEN_FIRST_MS,
        },
        ..ControlKeeper::new(Arc::new(key.signer()))
    })
}

/// Spawns the driver, and waits until its stores are open.
async fn run_driver(
    mut driver: Driver,
    stores: Vec<StoreOptions>,
    functions: &BTreeMap<String, FunctionOptions>,
) -> Result<Running, NodeError> {
    let opening = match driver.open_first_stores(stores) {
        Ok(opening) => opening,
        Err(error) => {
            driver.abandon().await;
            return Err(error);
        }
    };
    driver.engine.know_functions(functions);
    let supervisor = driver.supervisor.clone();
    let running = Running::new(tokio::spawn(driver.run()), supervisor);
    for store in opening {
        store.wait().await?;
    }
    Ok(running)
}

fn spawn_history_upkeep(outside: &mut Tasks, builder: &NodeBuilder, node: &NodeHandle) {
    let Some(dir) = real_dir(builder) else {
        return;
    };
    let upkeep = Upkeep::new(dir.to_owned(), builder.member_dir.clone(), builder.history);
    outside.task("the upkeep of history", upkeep.run(node.shared.clone()));
}

/// Returns the resolvers that are available to every store.
fn resolvable(builder: &NodeBuilder) -> Result<Resolvable, NodeError> {
    let mut registry = Resolvable::new();
    // A write from another node must not make this process send requests.
    let remote = ResolverOptions {
        bindings_only: true,
        ..ResolverOptions::default()
    };
    let remote = (REMOTE_RESOLVER.to_owned(), remote);
    for (name, options) in builder.resolvers.iter().chain([&remote]) {
        registry.register(name, options.clone()).map_err(|error| {
            NodeError::caused_by(NodeErrorKind::Config, error.to_string(), error)
        })?;
    }
    Ok(registry)
}

async fn open_dir(
    disks: Arc<dyn Disks>,
    dir: &FilePath,
) -> Result<Box<dyn DataDirectory>, NodeError> {
    let path = dir.to_path_buf();
    let opened = tokio::task::spawn_blocking(move || disks.open(&path)).await;
    match opened {
        Ok(opened) => Ok(opened?),
        Err(error) => {
            let what = format!("opening {} was interrupted", dir.display());
            Err(NodeError::caused_by(NodeErrorKind::Storage, what, error))
        }
    }
}

fn identity(
    builder: &NodeBuilder,
    data: Option<&dyn DataDirectory>,
) -> Result<Identity, NodeError> {
    match (&builder.identity, data) {
        (Some(identity), _) => Ok(identity.clone()),
        (None, Some(data)) if builder.disks.is_real() => {
            Identity::load_or_create(data.identity_path())
        }
        _ => Identity::ephemeral(),
    }
}

fn engine(builder: &NodeBuilder, identity: &Identity) -> Result<Engine, NodeError> {
    let mut link = dhlrs_link::Config::new(builder.name.clone());
    for (key, name) in &builder.allowed {
        link.admission.allow(*key, name.clone());
    }
    link.admission.allow(identity.key(), None);
    if builder.has_derivable_key {
        link.admission.mark_derivable(identity.key());
    }
    link.tenure = match builder.other_member_key {
        Some(other) => KeyTenure::Rotating(other),
        None if identity.is_ephemeral => KeyTenure::Ephemeral,
        None => KeyTenure::Lasting,
    };
    if builder.allows_any {
        link.admission.allow_any();
    }
    let mut engine = Engine::new(Config {
        link,
        signer: Arc::new(identity.signer()),
        verifier: Arc::new(Ed25519Verifier),
        announced: !builder.client,
        entropy: random_bytes()?,
    });
    engine.set_relaying(if builder.client {
        Relaying::Never
    } else {
        builder.relaying
    });
    if let Some(key) = user_key(builder) {
        engine.set_user_key(key);
    }
    if let Some(key) = builder.other_member_key {
        engine.set_other_member_key(key);
    }
    if let Some(links) = builder.links_max {
        engine.limit_links(links);
    }
    if let Some(bytes) = builder.memory_limit.and_then(MemoryLimit::bytes) {
        engine.limit_memory(bytes);
    }
    Ok(engine)
}
