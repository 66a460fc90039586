//! Starting a node: each step may fail, and then nothing of the ones before is left.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path as FilePath;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use dhlrs_engine::{Config, Engine, ExtendedInput, REMOTE_RESOLVER};
use dhlrs_identity::Ed25519Verifier;
use dhlrs_path::{NodeName, Path, Pattern, StoreName};
use dhlrs_resolver::{Limits, Registry as Resolvable, ResolverOptions, Resolvers};
use dhlrs_storage::StorageError;
use dhlrs_store::{Authority, ControlKeeper, Forward, Publication, Replication};
use dhlrs_transport::{Registry, TransportUrl};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;

use crate::clock::Clock;
use crate::config::identity::Identity;
use crate::config::store_options::StoreOptions;
use crate::disk::blobs::{BlobDisk, BlobPlace};
use crate::disk::{DISK_INPUTS_MAX, DataDirectory, Disks};
use crate::entropy::random_bytes;
use crate::error::{NodeError, NodeErrorKind};
use crate::mailbox::command::COMMANDS_MAX;
use crate::mailbox::neighbours::Neighbours;
use crate::mailbox::shared::{Published, Shared};
use crate::mailbox::signals::Signals;
use crate::mailbox::strong_port::StrongPorts;
use crate::net::dialer::Dialer;
use crate::net::linker::Linker;
use crate::net::listener::Bound;
use crate::net::transports::{transports, url, urls, with_keyed};
use crate::node::builder::NodeBuilder;
use crate::node::{Node, Running};
use crate::runtime::driver::{Driver, State};
use crate::runtime::function_tasks::{Function, FunctionTasks};
use crate::runtime::resolver_tasks::ResolverTasks;
use crate::topics::{TopicTask, TopicUse};

/// How long a new root that connects to others waits for them to say whether there is a control log.
const LISTEN_FIRST_MS: u64 = 5_000;

pub(crate) async fn start(builder: NodeBuilder) -> Result<Node, NodeError> {
    let registry = transports(&builder)?;
    let connects = urls(&registry, &builder.connects)?;
    let listens = urls(&registry, &builder.listens)?;
    let resolvable = resolvable(&builder)?;
    let data = match &builder.data_dir {
        Some(dir) => Some(open_dir(builder.disks.clone(), dir).await?),
        None => None,
    };
    let identity = identity(&builder, data.as_deref())?;
    let registry = Arc::new(with_keyed(registry, &identity));
    let mut engine = engine(&builder, &identity)?;
    engine.set_relay(builder.relays);
    let somebody_is_allowed = builder.allows_any || !builder.allowed.is_empty();
    let mut bound = Vec::new();
    for url in &listens {
        bound.push(Bound::bind(&registry, url, somebody_is_allowed).await?);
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
    let mut stores = stores(builder.stores, data.as_deref())?;
    let stored = data.as_deref().map(DataDirectory::stores).transpose()?;
    check_rules(&mut stores, &stored.unwrap_or_default(), &builder.functions)?;
    let any = check_member(&stores, &listens, builder.root_key.is_some())?;
    let strong = stores.iter().filter(|own| own.cluster.is_some());
    let (strong, ports) = StrongPorts::new(strong.filter_map(|own| own.name.clone().ok()));
    let topics = topics(&registry, &stores)?;
    let (to_commands, commands) = mpsc::channel(COMMANDS_MAX);
    let (to_driver, from_disks) = mpsc::channel(DISK_INPUTS_MAX);
    let (neighbours, seen) = watch::channel(Neighbours::new(connects.len()));
    let mut open = Opened {
        keeper: builder.root_key.as_ref().map(|key| ControlKeeper {
            admins: builder.admins,
            evict_after_ms: builder.evict_after_ms,
            listen_first_ms: match connects.is_empty() {
                true => 0,
                false => LISTEN_FIRST_MS,
            },
            ..ControlKeeper::new(Arc::new(key.signer()))
        }),
        ..Opened::default()
    };
    for options in stores {
        let restored = builder.restored;
        let durable = data.as_deref().filter(|_| !options.in_memory);
        open.open(
            &mut engine,
            options,
            &resolvable,
            restored,
            durable,
            &to_driver,
            builder.skips_replay,
        )?;
    }
    engine.know_functions(&builder.functions.keys().cloned().collect());
    // From here on only the threads of the stores and of their blobs have one, so that its end is theirs.
    let blobs = BlobDisk::start(data, open.blob_places, to_driver).map_err(|error| {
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
        published: open.readers,
        acknowledged: ports
            .iter()
            .map(|port| (port.store.clone(), AtomicU64::new(0)))
            .collect(),
        neighbours: seen,
        driver: is_there,
    };
    let driver = Driver {
        engine,
        clock: Clock::new(),
        commands,
        to_commands: to_commands.clone(),
        from_disks,
        strong,
        signals,
        calls,
        disks: open.disks,
        blobs,
        opening: open.opening,
        published: open.published,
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
    let mut outside = JoinSet::new();
    let running = Running::new(tokio::spawn(driver.run()));
    open.opened.all().await?;

    for bound in bound {
        outside.spawn(bound.run(to_commands.clone()));
    }
    let shared = Arc::new(shared);
    for (number, (store, pattern, url, used_for)) in topics.into_iter().enumerate() {
        let seed = random_bytes()?;
        let task = TopicTask {
            shared: shared.clone(),
            registry: registry.clone(),
            number,
            store,
            pattern,
            url,
            used_for,
            seed: u64::from_le_bytes(*seed.first_chunk().unwrap_or(&[0; 8])),
            warned: Default::default(),
        };
        outside.spawn(task.run());
    }
    let linker = Linker {
        registry,
        commands: to_commands,
        neighbours,
        somebody_is_allowed,
    };
    for (place, url) in connects.into_iter().enumerate() {
        let seed = u64::from_le_bytes(*random_bytes()?.first_chunk().unwrap_or(&[0; 8]));
        let linker = linker.clone();
        outside.spawn(Dialer { url, linker }.run(place, seed));
    }
    Ok(Node::new(shared, running, outside, linker, ports))
}

/// Refuses what a member of a cluster cannot have. Returns its name as any member. `None`: the node has no strong store.
fn check_member(
    stores: &[StoreOptions],
    listens: &[TransportUrl],
    has_root_key: bool,
) -> Result<Option<NodeName>, NodeError> {
    let Some(cluster) = stores.iter().find_map(|own| own.cluster.as_ref()) else {
        return Ok(None);
    };
    let has_topics = |own: &StoreOptions| {
        !(own.publications.is_empty() && own.consumed.is_empty() && own.topics.is_empty())
    };
    let mistake = if stores
        .iter()
        .any(|own| own.cluster.is_some() && has_topics(own))
    {
        "a strong store cannot publish or consume topics: use an owned store for the topic"
    } else if has_root_key || stores.iter().any(|own| own.root.is_some()) {
        "the members of a cluster share one key, so a member cannot hold a replicated store with a root: run that store in \
         another process"
    } else if listens.iter().any(|url| url.scheme() == "rns") {
        "the members of a cluster share one key, so a member cannot listen at rns://"
    } else {
        return Ok(Some(cluster.any.clone()));
    };
    Err(NodeError::new(NodeErrorKind::Config, mistake))
}

/// Refuses rules with mistakes, and those that read or call what is not there. `stored` names the stores of the data
/// directory.
fn check_rules(
    stores: &mut [StoreOptions],
    stored: &[String],
    functions: &BTreeMap<String, Function>,
) -> Result<(), NodeError> {
    let names = stores.iter().map(|own| own.name.clone());
    let names: BTreeSet<StoreName> = names.collect::<Result<_, _>>()?;
    let mut known: BTreeMap<StoreName, BTreeSet<StoreName>> = names
        .into_iter()
        .map(|name| (name, BTreeSet::new()))
        .collect();
    let named = |is: fn(&StoreOptions) -> bool| -> BTreeSet<StoreName> {
        stores
            .iter()
            .filter(|own| is(own))
            .filter_map(|own| own.name.clone().ok())
            .collect()
    };
    let (mirrors, strong) = (
        named(|own| own.mirroring.is_some()),
        named(|own| own.cluster.is_some()),
    );
    let paths = stores.iter().filter_map(|own| {
        Some((
            own.name.clone().ok()?,
            own.mirroring.as_ref()?.path().clone(),
        ))
    });
    let paths: BTreeMap<StoreName, Path<'static>> = paths.collect();
    for options in stores {
        let Some(ruling) = &mut options.ruling else {
            continue;
        };
        ruling.calls = Some(functions.keys().cloned().collect());
        let name = options.name.clone()?;
        let wrong = |what| NodeError::new(NodeErrorKind::Config, format!("store {name}: {what}"));
        let leader_of = options.leader_of.as_ref();
        if let Some(store) = leader_of.filter(|store| !strong.contains(*store)) {
            return Err(wrong(format!(
                "reacts=//{store} needs a strong store of that name: add --cluster {store}"
            )));
        }
        let Some(rules) = ruling.check(&name, &known).map_err(wrong)? else {
            continue;
        };
        dhlrs_store::check_writes(&rules, &mirrors, leader_of).map_err(wrong)?;
        // Each `not` over such facts would hold.
        for source in rules.types().iter().filter_map(|fact| fact.source()) {
            let (store, pattern) = (source.store(), source.pattern());
            if let Some(path) = paths.get(store).filter(|path| {
                !pattern.intersects_subtree(path)
                    && !(0..path.depth()).any(|depth| pattern.matches_path(&path.head(depth)))
            }) {
                return Err(wrong(format!(
                    "the rules read {store}/{pattern}, and the mirror {store} has only {path}: compare the two paths"
                )));
            }
        }
        // Only its log tells whether a store has this text already. If it has not, it refuses the text when it opens.
        if !stored.iter().any(|own| own == name.as_str()) {
            rules
                .check_zones()
                .map_err(|error| wrong(error.to_string()))?;
        }
        known.insert(name, dhlrs_store::rules_read(&rules));
    }
    Ok(())
}

/// The topics of all stores, each with the nodes that it is about.
fn topics(
    registry: &Registry,
    stores: &[StoreOptions],
) -> Result<Vec<(StoreName, Pattern, TransportUrl, TopicUse)>, NodeError> {
    let mut topics = Vec::new();
    for options in stores {
        let name = options.name.clone()?;
        let published = options.publications.iter().enumerate();
        let published = published.map(|(number, topic)| (topic, TopicUse::Changes(number)));
        let consumed = options.consumed.iter();
        let consumed = consumed.map(|topic| (topic, TopicUse::Commands));
        let whole = Pattern::subtree_of(&Path::default());
        let whole = whole.map_err(|error| {
            NodeError::caused_by(NodeErrorKind::Config, error.to_string(), error)
        })?;
        let all: Vec<(Pattern, String)> = (options.topics.iter())
            .map(|url| (whole.clone(), url.clone()))
            .collect();
        let replicated = all.iter().map(|topic| (topic, TopicUse::Replicas));
        for ((pattern, text), used_for) in published.chain(consumed).chain(replicated) {
            let url = url(registry, text).map_err(NodeError::connecting)?;
            if url.lists() && !matches!(used_for, TopicUse::Changes(_)) {
                let message = format!("{url}: only a published topic has the option ?lists");
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
            let bare = |url: &TransportUrl| {
                url.with_topic(url.topic().unwrap_or_default())
                    .map(TransportUrl::without_also)
                    .ok()
            };
            if topics
                .iter()
                .any(|(_, _, known, _)| bare(known) == bare(&url))
            {
                let message = format!(
                    "{url} is named twice: a topic has one use, so give each pattern and each store its own topic"
                );
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
            // The store notes how far each was read by the name of the topic.
            let is_same =
                |(store, _, known, its): &(StoreName, Pattern, TransportUrl, TopicUse)| {
                    let both = matches!((its, used_for), (TopicUse::Commands, TopicUse::Commands));
                    both && *store == name && known.path() == url.path()
                };
            if topics.iter().any(is_same) {
                let message = format!(
                    "{url}: store {name} takes commands from a topic of this name already: give one of them another name"
                );
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
            topics.push((name.clone(), pattern.clone(), url, used_for));
        }
    }
    Ok(topics)
}

/// The resolvers that every store knows.
fn resolvable(builder: &NodeBuilder) -> Result<Resolvable, NodeError> {
    let mut registry = Resolvable::new();
    // What others write must not make this process ask anybody.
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

/// The stores that were asked for, and those that the directory holds.
fn stores(
    asked: Vec<StoreOptions>,
    data: Option<&dyn DataDirectory>,
) -> Result<Vec<StoreOptions>, NodeError> {
    let mut names = BTreeSet::new();
    let mut stores = Vec::new();
    let found = data
        .map(DataDirectory::stores)
        .transpose()?
        .unwrap_or_default();
    for options in asked {
        if let Some(mistake) = options.mistake {
            return Err(mistake);
        }
        let name = options.name.clone()?;
        if !names.insert(name.as_str().to_owned()) {
            let message = format!("store {name} is configured twice");
            return Err(NodeError::new(NodeErrorKind::Config, message));
        }
        stores.push(options);
    }
    let others = found.into_iter().filter(|name| !names.contains(name));
    stores.extend(others.map(|name| StoreOptions::found(&name)));
    Ok(stores)
}

/// Warns if the newest log file of a store was deleted. The rest of the log is like a restored backup.
fn has_lost_changes(
    data: Option<&dyn DataDirectory>,
    store: &StoreName,
) -> Result<bool, NodeError> {
    let missing = data.map(|data| data.missing_log_file(store)).transpose()?;
    let Some(error) = missing.flatten() else {
        return Ok(false);
    };
    tracing::warn!(
        %store,
        %error,
        "the newest log file is missing. The store begins a new incarnation without the changes in it, as with --restored. \
         Do not put the file back now: it would replace newer changes"
    );
    Ok(true)
}

/// Stores that are open, or whose logs are being read.
#[derive(Default)]
struct Opened {
    /// What keeps the control logs of the stores that have its key as their root.
    keeper: Option<ControlKeeper>,
    disks: BTreeMap<StoreName, crate::disk::Disk>,
    blob_places: BTreeMap<StoreName, BlobPlace>,
    opening: BTreeMap<StoreName, oneshot::Sender<Result<(), NodeError>>>,
    published: BTreeMap<StoreName, watch::Sender<Published>>,
    readers: BTreeMap<StoreName, watch::Receiver<Published>>,
    opened: Waits,
}

#[derive(Default)]
struct Waits {
    waits: Vec<Wait>,
}

/// For a log to be read, and for its store to open.
struct Wait {
    store: StoreName,
    ready: oneshot::Receiver<Result<(), StorageError>>,
    opened: oneshot::Receiver<Result<(), NodeError>>,
}

impl Opened {
    #[expect(clippy::too_many_arguments, reason = "all that a store is made of")]
    fn open(
        &mut self,
        engine: &mut Engine,
        options: StoreOptions,
        resolvable: &Resolvable,
        restored: bool,
        durable: Option<&dyn DataDirectory>,
        inputs: &mpsc::Sender<ExtendedInput>,
        skips_replay: bool,
    ) -> Result<(), NodeError> {
        let name = options.name?;
        let entropy = engine.entropy_for(&name);
        let mut config = dhlrs_store::Config::new(engine.node().clone(), name.clone(), entropy);
        config.authority = options.authority;
        let mut replication = Replication::new(engine.keys());
        replication.gossip_interval_ms = options.gossip_interval_ms;
        replication.gossip_bytes_per_s = options.gossip_bytes_per_s;
        if let Some(feeds) = options.authors_max {
            replication.limits.authors_max = feeds;
        }
        let authority = config.authority;
        let own_root = self
            .keeper
            .as_ref()
            .map(|keeper| keeper.signer.public_key());
        replication.root = options.root.or(own_root);
        replication.keeper = self.keeper.clone();
        replication.retains_all = options.retains_all;
        config.replication = Some(replication.clone());
        let store_id = config.store_id();
        config.logged = durable.is_some();
        config.restored = has_lost_changes(durable, &name)? || restored;
        config.bindings = options.bindings;
        for warning in options.forwards.iter().filter_map(Forward::warning) {
            tracing::warn!("store {name}: {warning}");
        }
        config.forwards = options.forwards;
        config.derived = options.derived;
        config.views = options.views;
        config.limits = options.limits;
        let resolvers = Resolvers::new(resolvable.clone(), Limits::default());
        let added = match (options.cluster, options.ruling, options.mirroring) {
            (Some(cluster), ..) => engine.open_strong(config, resolvers, cluster),
            (_, Some(ruling), _) => match options.leader_of {
                Some(strong) => {
                    dhlrs_store::Store::ruled_by_leader(config, resolvers, ruling, strong)
                        .map(|store| engine.add_rules(store))
                }
                None => engine.open_rules(config, resolvers, ruling),
            },
            (.., Some(mirroring)) => engine.open_mirror(config, resolvers, mirroring),
            _ => engine.open_store(config, resolvers),
        };
        added.map_err(|error| {
            let what = format!("store {name}: {error}");
            NodeError::caused_by(NodeErrorKind::Config, what, error)
        })?;
        let publications = options.publications.iter();
        let publications = publications.map(|(pattern, url)| Publication {
            pattern: pattern.clone(),
            // Further servers do not make it another topic.
            topic: (url
                .parse()
                .ok()
                .filter(|url: &TransportUrl| url.also().next().is_some()))
            .map_or_else(|| url.clone(), |url| url.without_also().to_string()),
        });
        let publications: Vec<Publication> = publications.collect();
        if let Some(store) = engine.store_mut(&name) {
            store.publish(&publications).map_err(|error| {
                let what = format!("store {name}: {error}");
                NodeError::caused_by(NodeErrorKind::Config, what, error)
            })?;
        }
        if let Some(store) = engine.store_mut(&name) {
            store.set_policies(options.policies);
            if options.continues_feed {
                store.continue_feed();
            }
        }
        let Some(store) = engine.store(&name) else {
            return Ok(());
        };
        let first = Published {
            tree: store.published().clone(),
            revision: store.revision(),
        };
        let (published, reader) = watch::channel(first);
        self.published.insert(name.clone(), published);
        self.readers.insert(name.clone(), reader);
        let place = BlobPlace::new(
            durable.is_some(),
            options.blob_bytes_max,
            options.all_blob_bytes_max,
        );
        self.blob_places.insert(name.clone(), place);
        let Some(data) = durable else { return Ok(()) };
        let may_be_replica = authority != Some(Authority::Owned);
        let replica = may_be_replica.then_some((store_id, replication));
        let id = random_bytes()?;
        let id = *id.first_chunk().unwrap_or(&[0; 16]);
        let opening = data
            .open_store(&name, id, inputs.clone(), skips_replay, replica)
            .map_err(|error| {
                let what = format!("cannot start the thread of store {name}: {error}");
                NodeError::caused_by(NodeErrorKind::Storage, what, error)
            })?;
        let (is_open, opened) = oneshot::channel();
        self.disks.insert(name.clone(), opening.disk);
        self.opening.insert(name.clone(), is_open);
        let ready = opening.ready;
        self.opened.waits.push(Wait {
            store: name,
            ready,
            opened,
        });
        Ok(())
    }
}

impl Waits {
    async fn all(self) -> Result<(), NodeError> {
        for Wait {
            store,
            ready,
            opened,
        } in self.waits
        {
            match ready.await {
                Ok(read) => read?,
                Err(_) => {
                    let message = format!("the thread of store {store} has ended");
                    return Err(NodeError::new(NodeErrorKind::Storage, message));
                }
            }
            if let Ok(opened) = opened.await {
                opened?;
            }
        }
        Ok(())
    }
}
