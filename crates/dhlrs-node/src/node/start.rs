//! Starts a node. If a step fails, the earlier steps are cleaned up.

use std::mem::take;
use std::path::Path as FilePath;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use dhlrs_engine::{AccessList, Config, Engine, Input, REMOTE_RESOLVER, Relaying};
use dhlrs_identity::Ed25519Verifier;
use dhlrs_link::KeyTenure;
use dhlrs_node_access::{AccessAdmin, Rights};
use dhlrs_node_core::internal::{
    BoundNetwork, DataDirectory, Disks, DriverParts, DriverTask, GivenStores, RunningStores,
    SavedReplicaOptions, SetupMerge, StorePlan, Tasks, follow_system_memory, link_urls,
    random_bytes, wire_driver,
};
#[cfg(feature = "replicated")]
use dhlrs_node_core::internal::{Fetcher, Offers, serve_templates};
use dhlrs_node_core::{Identity, MemoryLimit, NodeError, NodeErrorKind, NodeHandle};
#[cfg(feature = "topics")]
use dhlrs_node_topics::TopicPlan;
use dhlrs_resolver::{Registry as Resolvable, ResolverOptions};
use dhlrs_storage::file_names::FORMAT;
use dhlrs_store::ControlKeeper;
use dhlrs_transport_builtin::{parse_url, registry, with_keyed};
use futures_util::future::BoxFuture;

use crate::admin::Administration;
use crate::admin::history::Upkeep;
use crate::admin::moves::Mover;
#[cfg(feature = "replicated")]
use crate::admin::{
    attributions::collect_attributions,
    joined::Joined,
    old_replicas::{OldReplicas, replacement},
};
use crate::features::{check_directory, check_options};
use crate::node::Node;
use crate::node::admission::{principals, rights, user_key};
use crate::node::builder::NodeBuilder;

/// How long a new root-key node that dials peers waits to learn whether a control log already
/// exists.
const LISTEN_FIRST_MS: u64 = 5_000;

/// Boxing the future keeps the node's code in this crate. An unboxed future would be compiled again in each calling
/// crate, which takes seconds.
pub(crate) fn start(builder: NodeBuilder) -> BoxFuture<'static, Result<Node, NodeError>> {
    Box::pin(assemble(builder))
}

async fn assemble(mut builder: NodeBuilder) -> Result<Node, NodeError> {
    check_options(&builder.stores, &builder.templates)?;
    let dir = real_dir(&builder).map(FilePath::to_owned);
    let mut setup = SetupMerge::new(dir.clone(), &builder.stores)?;
    if let Some(time) = builder.history.or(setup.saved.history()) {
        builder = builder.keep_history(time);
    }
    #[cfg(feature = "replicated")]
    let joined = follow_invitation(&mut builder)?;
    #[cfg(feature = "replicated")]
    let inviter = joined.as_ref().map(|joined| &joined.url);
    #[cfg(not(feature = "replicated"))]
    let inviter: Option<&dhlrs_transport::TransportUrl> = None;
    let registry = registry(&builder.transports, builder.links_max).map_err(|error| {
        NodeError::caused_by(NodeErrorKind::Transport, error.to_string(), error)
    })?;
    let (connects, listens) = link_urls(&registry, parse_url, &builder.connects, &builder.listens)?;
    let resolvable = resolvable(&builder)?;
    let is_used_dir = dir.as_deref().is_some_and(|dir| dir.join(FORMAT).is_file());
    let data: Option<Arc<dyn DataDirectory>> = match &builder.data_dir {
        Some(dir) => Some(open_dir(builder.disks.clone(), dir).await?.into()),
        None => None,
    };
    if let Some(data) = &data {
        check_directory(&**data, dir.as_deref())?;
    }
    let identity = identity(&builder, data.as_deref())?;
    let registry = Arc::new(with_keyed(registry, &identity.secret_bytes()));
    #[cfg(feature = "topics")]
    let mut topics = TopicPlan::new(registry.clone(), parse_url);
    #[cfg(feature = "topics")]
    for (name, (url, options)) in take(&mut builder.command_functions) {
        let function = topics.command_function(&name, &url, options)?;
        builder.functions.insert(name, function);
    }
    let mut engine = engine(&builder, &identity)?;
    let access = rights(&builder, identity.key(), dir.as_deref())?;
    #[cfg(feature = "replicated")]
    if let (Some(joined), Some(rights)) = (&joined, &access) {
        joined.check_admitted(rights);
    }
    let admits_remote_peers = builder.allows_any || !builder.allowed.is_empty() || access.is_some();
    let network = BoundNetwork::bind(
        &builder.name,
        Arc::new(principals(&builder, identity.key(), &connects)),
        identity.key(),
        registry,
        connects,
        listens.clone(),
        admits_remote_peers,
    )
    .await?;
    network.introduce(&mut engine, data.as_deref());
    let given = GivenStores {
        node: &builder.name,
        stores: take(&mut builder.stores),
        templates: take(&mut builder.templates),
        defaults: &builder.store_defaults,
        history: builder.history,
        has_root_key: builder.root_key.is_some(),
    };
    let mut plan = StorePlan::check(given, data.as_deref(), &listens, &mut setup)?;
    #[cfg(feature = "topics")]
    topics.set_running(plan.topics()?)?;
    plan.add_saved(&setup)?;
    check_options(&plan.stores, &[]).map_err(|error| setup.explain(error))?;
    #[cfg(feature = "topics")]
    topics.pause_others(plan.topics()?)?;
    let replica_options = SavedReplicaOptions::new(dir.clone(), &plan.stores);

    let weak_data = data.as_ref().map(Arc::downgrade);

    let mut functions = builder.worker_functions.clone();
    functions.extend(
        builder
            .functions
            .iter()
            .map(|(name, function)| (name.clone(), function.options)),
    );
    let parts = DriverParts {
        name: builder.name.clone(),
        key: identity.key(),
        inviter: inviter.and_then(|url| url.key()),
        keeper: control_keeper(&builder),
        data: data.clone(),
        dir: dir.as_deref(),
        member_dir: builder.member_dir.as_deref(),
        restored: builder.restored,
        skips_replay: builder.skips_replay,
        patience: builder.patience,
        parse_url,
        resolvable,
        resolvers: take(&mut builder.code),
        functions: take(&mut builder.functions),
        worker_functions: take(&mut builder.worker_functions),
    };
    let (mut driver, ends) = wire_driver(engine, parts, &network, &plan)?;
    let shared = ends.node.shared().clone();
    builder.started.get_or_init(|| Arc::downgrade(&shared));
    if let Some(rights) = &access {
        let is_member = !matches!(rights, Rights::File(_));
        shared.awaits_rights.store(is_member, Ordering::Relaxed);
        driver.handle(Input::Access(rights.list()));
    } else if builder.requires_auth {
        driver.handle(Input::Access(AccessList::default()));
    }
    let fetching = plan.fetching_stores();
    let running = DriverTask::start(driver, plan.stores, functions).await;
    let running = running.map_err(|error| setup.explain(error))?;

    let mut outside = Tasks::new(&shared.supervisor);
    if let Err(error) = setup.save().await {
        tracing::warn!("the set-up is not saved yet: {error}");
        outside.task("saving the set-up", setup.save_later());
    }
    let stores = RunningStores {
        node: ends.node,
        defaults: builder.store_defaults.clone(),
        configured: Arc::new(plan.configured),
        data: weak_data,
        dir: dir.clone(),
    };
    let access = AccessAdmin::start(stores.node.clone(), access, &mut outside);
    let (mut mover, moves) = Mover::new(stores.node.clone(), data);
    outside.service(
        "the administration",
        Administration::new(stores.clone(), access, replica_options, moves).run(ends.admin_calls),
    );
    Box::pin(mover.resume()).await;
    outside.task("the moves between stores", mover.run());
    spawn_history_upkeep(&mut outside, &builder, &stores.node);
    #[cfg(feature = "replicated")]
    if let Some(dir) = dir.as_deref().filter(|_| joined.is_some()) {
        outside.task(
            "the return of old replicas",
            OldReplicas::hand_over(stores.node.clone(), dir)
                .await?
                .follow(),
        );
    }
    if builder.memory_limit == Some(MemoryLimit::System) {
        outside.task(
            "the reader of the memory limit",
            follow_system_memory(shared.clone()),
        );
    }
    #[cfg(feature = "topics")]
    topics.spawn(&mut outside, &shared, dir.as_deref(), is_used_dir)?;
    #[cfg(feature = "replicated")]
    let offers = spawn_replica_tasks(&mut outside, &stores, fetching, builder.client);
    let listeners = network.dial(
        &mut outside,
        &ends.linker,
        inviter,
        dir.as_deref(),
        builder.is_quiet,
    )?;
    #[cfg(feature = "replicated")]
    if let Some(joined) = joined {
        joined.await_first_grants(&stores, &plan.stored).await;
        outside.task("the task of the invitation", joined.follow(stores));
    }
    for listener in listeners {
        outside.service("a listener", listener);
    }
    Ok(Node {
        shared,
        driver: running,
        outside,
        linker: ends.linker,
        #[cfg(feature = "replicated")]
        offers,
        ports: ends.ports,
    })
}

/// Returns the data directory. `None`: the node has no data directory, or uses a simulated file system.
fn real_dir(builder: &NodeBuilder) -> Option<&FilePath> {
    builder
        .data_dir
        .as_deref()
        .filter(|_| builder.disks.is_real())
}

/// Adds the links and stores of an invited node to the builder. `None`: the node was not invited.
#[cfg(feature = "replicated")]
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

#[cfg(feature = "replicated")]
fn spawn_replica_tasks(
    outside: &mut Tasks,
    stores: &RunningStores,
    fetching: Vec<dhlrs_path::StoreName>,
    is_client: bool,
) -> Offers {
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
    if !is_client {
        outside.task("the offers of attachments", offers.clone().run());
    }
    offers
}

fn spawn_history_upkeep(outside: &mut Tasks, builder: &NodeBuilder, node: &NodeHandle) {
    let Some(dir) = real_dir(builder) else {
        return;
    };
    let upkeep = Upkeep::new(dir.to_owned(), builder.member_dir.clone(), builder.history);
    outside.task("the upkeep of history", upkeep.run(node.shared().clone()));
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
        None if identity.is_ephemeral() => KeyTenure::Ephemeral,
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
