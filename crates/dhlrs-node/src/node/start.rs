//! Starting a node: each step may fail, and then nothing of the ones before is left.

use std::collections::BTreeMap;
use std::path::Path as FilePath;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use dhlrs_engine::port::Input;
use dhlrs_engine::{Config, Engine, REMOTE_RESOLVER};
use dhlrs_identity::Ed25519Verifier;
use dhlrs_resolver::{Registry as Resolvable, ResolverOptions};
use dhlrs_store::ControlKeeper;
use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use crate::admin::access_file::AccessFile;
use crate::admin::history::tend_history;
use crate::admin::joined::Joined;
use crate::admin::known_keys::follow_keys;
use crate::admin::stores::RunningStores;
use crate::admin::{ADMIN_CALLS_MAX, Administration};
use crate::api::node_handle::NodeHandle;
use crate::clock::Clock;
use crate::config::identity::Identity;
use crate::disk::blobs::BlobDisk;
use crate::disk::{DISK_INPUTS_MAX, DataDirectory, Disks};
use crate::entropy::random_bytes;
use crate::error::{NodeError, NodeErrorKind};
use crate::mailbox::command::COMMANDS_MAX;
use crate::mailbox::neighbours::Neighbours;
use crate::mailbox::shared::{Readers, Shared};
use crate::mailbox::signals::Signals;
use crate::mailbox::strong_port::StrongPorts;
use crate::net::airtime::report_airtime;
use crate::net::dialer::Dialer;
use crate::net::linker::Linker;
use crate::net::listener::Bound;
use crate::net::mesh::Membership;
use crate::net::transports::{check_link_options, radio, transports, urls, with_keyed};
use crate::node::builder::NodeBuilder;
use crate::node::checks::{check_member, check_rules, stores, topics, warn_of_lacking_targets};
use crate::node::{Node, Running};
use crate::runtime::driver::{Driver, State};
use crate::runtime::function_tasks::FunctionTasks;
use crate::runtime::opening::Opener;
use crate::runtime::resolver_tasks::ResolverTasks;
use crate::topics::TopicTask;

/// How long a new root that connects to others waits for them to say whether there is a control log.
const LISTEN_FIRST_MS: u64 = 5_000;

/// The box keeps the code of a node in this crate. Each caller's crate would compile a plain future again, for seconds.
pub(crate) fn start(builder: NodeBuilder) -> BoxFuture<'static, Result<Node, NodeError>> {
    Box::pin(assemble(builder))
}

async fn assemble(mut builder: NodeBuilder) -> Result<Node, NodeError> {
    let real_dir = builder.data_dir.clone().filter(|_| builder.disks.is_real());
    let joined = real_dir.as_deref().map(Joined::load).transpose()?.flatten();
    if let Some(joined) = &joined {
        joined.extend(
            &mut builder.connects,
            &mut builder.stores,
            &builder.store_defaults,
        )?;
    }
    let registry = transports(&builder.transports, builder.links_max)?;
    let connects = urls(&registry, &builder.connects)?;
    let listens = urls(&registry, &builder.listens)?;
    check_link_options(&connects, &listens)?;
    let resolvable = resolvable(&builder)?;
    let data: Option<Arc<dyn DataDirectory>> = match &builder.data_dir {
        Some(dir) => Some(open_dir(builder.disks.clone(), dir).await?.into()),
        None => None,
    };
    let identity = identity(&builder, data.as_deref())?;
    let registry = Arc::new(with_keyed(registry, &identity));
    let mut engine = engine(&builder, &identity)?;
    engine.set_relay(builder.relays);
    if let Some(links) = builder.links_max {
        engine.limit_links(links);
    }
    let access = access_file(&builder, &identity)?;
    if let (Some(joined), Some(file)) = (&joined, &access) {
        joined.check_admitted(file);
    }
    let admits_remote_peers = builder.allows_any || !builder.allowed.is_empty() || access.is_some();
    let (mut bound, mut memberships) = (Vec::new(), Vec::new());
    for url in &listens {
        memberships.extend(Membership::join(
            &registry,
            url,
            &builder.name,
            identity.key(),
        ));
        bound.push(Bound::bind(&registry, url, admits_remote_peers).await?);
    }
    let listen_urls: Vec<String> = bound.iter().map(|bound| bound.url().to_string()).collect();
    engine.describe(
        listen_urls.iter().cloned(),
        &registry.schemes().collect::<Vec<_>>(),
    );

    engine.recall_names(
        data.as_deref()
            .map(crate::disk::names::load)
            .unwrap_or_default(),
    );
    let mut stores = stores(builder.stores, data.as_deref(), &builder.store_defaults)?;
    let stored = data
        .as_deref()
        .map(DataDirectory::stores)
        .transpose()?
        .unwrap_or_default();
    check_rules(&mut stores, &stored, &builder.functions)?;
    warn_of_lacking_targets(&builder.name, &stores);
    let any = check_member(&stores, &listens, builder.root_key.is_some())?;
    let strong = stores
        .iter()
        .filter(|options| options.kind.cluster().is_some());
    let (strong, ports) = StrongPorts::new(strong.filter_map(|options| options.name.clone().ok()));
    let topics = topics(&registry, &stores)?;
    let (to_commands, commands) = mpsc::channel(COMMANDS_MAX);
    let (to_driver, from_disks) = mpsc::channel(DISK_INPUTS_MAX);
    let (neighbours, seen) = watch::channel(Neighbours::new(&connects));
    let (admin_calls, to_admin) = mpsc::channel(ADMIN_CALLS_MAX);
    let opener = Opener {
        keeper: builder.root_key.as_ref().map(|key| ControlKeeper {
            admins: builder.admins,
            evict_after_ms: builder.evict_after_ms,
            listen_first_ms: match connects.is_empty() {
                true => 0,
                false => LISTEN_FIRST_MS,
            },
            ..ControlKeeper::new(Arc::new(key.signer()))
        }),
        resolvable,
        restored: builder.restored,
        data: data.clone(),
        inputs: to_driver.downgrade(),
        skips_replay: builder.skips_replay,
        readers: Readers::default(),
    };
    let functions = builder
        .functions
        .iter()
        .map(|(name, function)| (name.clone(), function.options))
        .collect();
    // From here on only the threads of the stores and of their blobs have one, so that its end is theirs.
    let blobs = BlobDisk::start(data, !stores.is_empty(), to_driver).map_err(|error| {
        let what = format!("cannot start the thread for blobs: {error}");
        NodeError::caused_by(NodeErrorKind::Storage, what, error)
    })?;

    let neighbours = Arc::new(neighbours);
    let signals = Arc::new(Signals::default());
    let calls = Arc::new(AtomicU64::new(0));
    let (here, is_there) = watch::channel(());
    let shared = Shared {
        node: builder.name,
        any,
        key: identity.key(),
        listen_urls,
        commands: to_commands.clone(),
        signals: signals.clone(),
        calls: calls.clone(),
        published: opener.readers.clone(),
        reloads: watch::Sender::default(),
        acknowledged: ports
            .iter()
            .map(|port| (port.store.clone(), AtomicU64::new(0)))
            .collect(),
        neighbours: seen,
        driver: is_there,
    };
    let mut driver = Driver {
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
        requires_encryption: builder.requires_encryption,
        opening: BTreeMap::new(),
        published: BTreeMap::new(),
        neighbours: neighbours.clone(),
        resolvers: ResolverTasks::new(builder.code),
        functions: FunctionTasks::new(builder.functions),
        state: State::new(),
        watchdog: crate::runtime::watchdog::Watchdog::start().map_err(|error| {
            let what = format!("cannot start the thread of the watchdog: {error}");
            NodeError::caused_by(NodeErrorKind::Storage, what, error)
        })?,
        _here: here,
    };
    if let Some(file) = &access {
        driver.handle(Input::Access(file.list()));
    }
    let opening = match driver.open_first_stores(stores) {
        Ok(opening) => opening,
        Err(error) => {
            driver.abandon().await;
            return Err(error);
        }
    };
    driver.engine.know_functions(&functions);
    let mut outside = JoinSet::new();
    let running = Running::new(tokio::spawn(driver.run()));
    for store in opening {
        store.wait().await?;
    }

    let shared = Arc::new(shared);
    let node = NodeHandle {
        shared: shared.clone(),
    };
    let stores = RunningStores {
        node: node.clone(),
        defaults: builder.store_defaults,
    };
    outside.spawn(Administration::new(stores.clone(), access).run(to_admin));
    if let Some(dir) = real_dir.clone() {
        outside.spawn(tend_history(
            shared.clone(),
            [dir].into_iter().chain(builder.member_dir).collect(),
            builder.history,
        ));
    }
    if let Some(dir) = real_dir.filter(|_| !connects.is_empty()) {
        outside.spawn(follow_keys(node, dir, connects.clone()));
    }
    for (number, (store, pattern, url, used_for)) in topics.into_iter().enumerate() {
        let task = TopicTask {
            shared: shared.clone(),
            registry: registry.clone(),
            number,
            store,
            pattern,
            url,
            used_for,
            seed: random_seed()?,
            warned: Default::default(),
            lead: None,
        };
        outside.spawn(task.run());
    }
    let linker = Linker {
        registry,
        commands: to_commands,
        neighbours,
        admits_remote_peers,
    };
    let of_radio = connects
        .iter()
        .chain(&listens)
        .find(|url| radio(&linker.registry, url).is_some())
        .cloned();
    for (place, url) in connects.into_iter().enumerate() {
        let dialer = Dialer {
            url,
            linker: linker.clone(),
            is_heard: false,
        };
        outside.spawn(dialer.run(place, builder.is_quiet, random_seed()?));
    }
    for membership in memberships {
        outside.spawn(membership.run(linker.clone(), random_seed()?));
    }
    if let Some(url) = of_radio {
        outside.spawn(report_airtime(linker.clone(), url));
    }
    if let Some(joined) = joined {
        joined.await_first_grants(&stores, &stored).await;
        outside.spawn(joined.follow(stores));
    }
    for bound in bound {
        outside.spawn(bound.run(linker.commands.clone()));
    }
    Ok(Node::new(shared, running, outside, linker, ports))
}

fn random_seed() -> Result<u64, NodeError> {
    Ok(u64::from_le_bytes(
        *random_bytes()?.first_chunk().unwrap_or(&[0; 8]),
    ))
}

/// The resolvers that every store knows.
fn resolvable(builder: &NodeBuilder) -> Result<Resolvable, NodeError> {
    let mut registry = Resolvable::new();
    // A write of another node must not make this process send requests.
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
    if builder.allows_any {
        link.admission.allow_any();
    }
    Ok(Engine::new(Config {
        link,
        signer: Arc::new(identity.signer()),
        verifier: Arc::new(Ed25519Verifier),
        announced: !builder.client,
        entropy: random_bytes()?,
    }))
}

fn access_file(
    builder: &NodeBuilder,
    identity: &Identity,
) -> Result<Option<AccessFile>, NodeError> {
    let Some(path) = &builder.access_file else {
        return Ok(None);
    };
    let unlimited = builder
        .allowed
        .iter()
        .map(|(key, _)| *key)
        .chain([identity.key()]);
    let opened = match builder.allows_any {
        true => Err(
            "--allow any would give every key all rights, so it cannot stand beside --access"
                .to_owned(),
        ),
        false => AccessFile::open(path.clone(), unlimited.collect()),
    };
    opened
        .map(Some)
        .map_err(|why| NodeError::new(NodeErrorKind::Access, why))
}
