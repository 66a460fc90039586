//! `serve`: a node with its stores, until it is told to stop.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    path::Path,
};

use dhlrs::{
    Identity, Node, NodeBuilder, PublicKey, StoreOptions,
    cluster::host_name,
    transport::TransportUrl,
    websocket::{Pem, WebSocketTransport},
};
use dhlrs_bag::formats::text_to_json;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_rules::Rules;
use dhlrs_wire::{AuthorStanding, ControlStanding, RefusalKind};

use crate::{
    Allowed, Exit, Failure, FailureKind, MirrorOption, Reacts, RulesOption, StoreKind, StoreOption,
    action::{functions::with_functions, topics::with_brokers},
    brokers,
    client::{node_name, tls_failure},
    command::{DEFAULT_URL, ServeArgs},
    output::Output,
    program::{note, remark},
};

const DEFAULT_STORE: &str = "main";
const DEFAULT_PROCESS: &str = "main";

pub(super) async fn serve(args: ServeArgs, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    // Asked for first, so that a signal that comes early is not lost.
    let stop = Stop::new()?;
    crate::second_signal::ends_the_process()?;
    if let Some(dir) = args.data.as_deref().filter(|dir| dir.is_file()) {
        return Err(
            Failure::new(FailureKind::File, "that is a file, not a directory")
                .at(dir.display())
                .hint("--data wants a directory, which is made if it is not there"),
        );
    }
    if let Some(dir) = args
        .data
        .as_deref()
        .filter(|dir| args.restored && args.root_key.is_none() && is_empty(dir))
    {
        return Err(
            Failure::new(FailureKind::File, "the directory has no restored data")
                .at(dir.display())
                .hint("--restored is for a --data directory that was put back from a backup"),
        );
    }
    if let Some(dir) = args.data.as_deref().filter(|dir| is_of_others(dir)) {
        let message = format!(
            "{} has other files in it, and no data of dhlrs yet",
            dir.display()
        );
        remark(
            "foreign_directory",
            &message,
            "a node puts FORMAT, LOCK, identity and stores beside them",
            json,
        );
    }
    let root_key = args.root_key.as_deref().map(root_key).transpose()?;
    if root_key.is_some() && args.data.is_none() {
        let message = "--root-key needs --data: without the data of the first start, a second start would fork the \
                       control log";
        return Err(Failure::new(FailureKind::BadInput, message)
            .hint("name a directory with --data DIR, which is made if it is not there"));
    }
    let root = root_key.as_ref().map(Identity::key);
    let http = super::http::Server::open(&args).await?;
    let node = builder(&args, root_key)?.start().await?;
    if args.data.is_none() {
        note("everything is kept in memory and ends with this process; --data DIR keeps it");
    }
    let mut is_root = false;
    for store in node.status_of(None).await?.stores {
        if store.authority == "replicated" {
            let control = match node.store(&store.name).await?.control().await {
                Ok(control) => Some(control.standing),
                Err(cause) if cause.refusal() == Some(RefusalKind::Unsupported) => None,
                Err(cause) => return Err(cause.into()),
            };
            let is_own = root.is_some() && root == control.map(|control| control.root);
            is_root |= is_own;
            // This node grants itself what it needs, as soon as it has heard its neighbours.
            if !is_own {
                say_who_writes(&store.name, &node.key(), control);
            }
        }
    }
    if let Some(root) = root.filter(|_| !is_root) {
        let why = format!("no store of this node has the root {root}");
        let hint = "add --store NAME=replicated, or leave --root-key out";
        return Err(Failure::new(FailureKind::Usage, why).hint(hint));
    }
    let urls = node.listen_urls();
    say_who_may_connect(&args, &urls);
    for url in urls.into_iter().chain(http.url()) {
        out.line(&ready_line(node.name(), &node.key(), &url, json))?;
    }
    out.flush()?;
    let serving = http.serve((&node).into());
    let fetching = super::attachments::fetch_all((&node).into(), &args);
    // Requests that are under way get their answers while the node stops.
    let running = async {
        stop.asked_or_let_go(args.until_stdin_ends).await;
        node.shutdown().await;
    };
    tokio::select! {
        never = serving => match never {},
        never = fetching => match never {},
        () = running => {}
    }
    Ok(Exit::Done)
}

pub(super) fn ready_line(name: &NodeName, key: &PublicKey, url: &str, json: bool) -> String {
    if !json {
        return format!("ready {name} {key} {url}");
    }
    let (name, url) = (text_to_json(name.as_str()), text_to_json(url));
    format!(r#"{{"ready":{{"node":{name},"key":"{key}","url":{url}}}}}"#)
}

pub(super) fn say_who_may_connect(args: &ServeArgs, urls: &[String]) {
    if args.allow.contains(&Allowed::Any) {
        note(
            "--allow any lets everybody who reaches a listener read and write the stores of this node",
        );
    } else if let Some(url) = open_listener(urls, !args.allow.is_empty()) {
        note(&format!(
            "{url} accepts every program on this machine, and no other machine; --allow applies to the other listeners"
        ));
    }
}

fn say_who_writes(store: &str, key: &PublicKey, control: Option<ControlStanding>) {
    match control {
        None => note(&format!(
            "store {store} has no root: every connected node may write to it, and its history is never compacted"
        )),
        Some(control) if control.author == AuthorStanding::NotGranted => note(&format!(
            "store {store} can only be read here until its root lets this node write: dhlrs grant '//{store}' {key}"
        )),
        Some(_) => {}
    }
}

// A mistyped name must not make another root.
fn root_key(file: &Path) -> Result<Identity, Failure> {
    if !file.exists() {
        return Err(Failure::new(FailureKind::File, "there is no such key file")
            .at(file.display())
            .hint(format!(
                "`dhlrs key --identity {}` makes one",
                file.display()
            )));
    }
    Identity::load_or_create(file).map_err(|cause| {
        // What helps with a node's own key, to make another one, would cost the store its root.
        Failure::new(
            FailureKind::Identity,
            "the root's key cannot be used: others may read the file, or it contains no key",
        )
        .at(file.display())
        .hint("`chmod 600` the file, or restore it from a copy; no other key can replace the root's key")
        .caused_by(cause)
    })
}

fn is_empty(dir: &std::path::Path) -> bool {
    std::fs::read_dir(dir).map_or(true, |mut files| files.next().is_none())
}

// Whether something is there that neither a node nor a new file system puts there.
fn is_of_others(dir: &Path) -> bool {
    const EXPECTED: [&str; 5] = ["LOCK", "identity", "stores", "lost+found", "FORMAT.tmp"];
    let files = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let names: Vec<_> = files.map(|file| file.file_name()).collect();
    let is_there = |name: &str| names.iter().any(|own| own == name);
    !is_there("FORMAT")
        && names
            .iter()
            .any(|own| !EXPECTED.iter().any(|name| own == name))
}

// The first listener at which `--allow` keeps nobody out, if there is an `--allow`.
fn open_listener(urls: &[String], allows: bool) -> Option<&str> {
    let is_local = |url: &&String| {
        let url: Result<TransportUrl, _> = url.parse();
        url.is_ok_and(|url| {
            let address: Result<IpAddr, _> = url.host().parse();
            let is_here =
                url.host() == "localhost" || address.is_ok_and(|address| address.is_loopback());
            is_here && !brokers::is_broker(&url) && url.scheme() != "rns"
        })
    };
    urls.iter()
        .filter(|_| allows)
        .find(is_local)
        .map(String::as_str)
}

fn builder(args: &ServeArgs, root_key: Option<Identity>) -> Result<NodeBuilder, Failure> {
    let name = match &args.name {
        Some(name) => name.clone(),
        None => node_name(&host_name(), DEFAULT_PROCESS)?,
    };
    let mut builder = Node::builder(name.clone()).restored(args.restored);
    builder = match &args.data {
        Some(dir) => builder.data_dir(dir),
        None => builder.identity(Identity::ephemeral()?),
    };
    let default = [DEFAULT_URL.to_owned()];
    let listen = if args.listen.is_empty() {
        default.as_slice()
    } else {
        args.listen.as_slice()
    };
    if let Some(key) = root_key {
        builder = builder.root_key(key);
    }
    extended(builder, args, &name, listen)
}

/// Adds the options that a node has with and without a cluster.
pub(super) fn extended(
    mut builder: NodeBuilder,
    args: &ServeArgs,
    name: &NodeName,
    listen: &[String],
) -> Result<NodeBuilder, Failure> {
    let stores = stores(args, name)?;
    for url in listen {
        builder = builder.listen(url);
    }
    for url in &args.connect {
        builder = builder.connect(url);
    }
    for allow in &args.allow {
        builder = match allow {
            Allowed::Any => builder.allow_any(),
            Allowed::Key(allow) => builder.allow(allow.key, allow.name.clone()),
        };
    }
    for key in &args.admin {
        builder = builder.admin(*key);
    }
    if let Some(wait) = args.evict_after {
        builder = builder.evict_after_ms(u64::try_from(wait.as_millis()).unwrap_or(u64::MAX));
    }
    for options in stores {
        builder = builder.store(options);
    }
    builder = with_functions(builder, args)?;
    #[cfg(feature = "_planted-faults")]
    if std::env::var_os("DHLRS_PLANTED_FAULT").is_some_and(|fault| fault == "skip-log-replay") {
        builder = builder.skip_log_replay();
    }
    builder = with_brokers(builder, args)?;
    if args.tls_cert.is_some() || args.tls_ca.is_some() {
        builder = builder.web_socket(web_socket(args)?);
    }
    Ok(builder)
}

fn stores(args: &ServeArgs, node: &NodeName) -> Result<Vec<StoreOptions>, Failure> {
    let mut kinds: BTreeMap<StoreName, StoreKind> = BTreeMap::new();
    for StoreOption {
        name, kind, mirror, ..
    } in &args.store
    {
        let known = *kinds.entry(name.clone()).or_insert(*kind);
        let is_other_mirror = |other: &StoreOption| other.name == *name && other.mirror != *mirror;
        if known != *kind || args.store.iter().any(is_other_mirror) {
            let why = format!("store {name} is given twice, with different options");
            return Err(Failure::new(FailureKind::Usage, why).hint("name it once with --store"));
        }
    }
    let strong: Option<StoreName> = args
        .member
        .cluster
        .as_ref()
        .and_then(|name| name.parse().ok());
    if kinds.is_empty() && strong.is_none() {
        let default = DEFAULT_STORE.parse().ok();
        kinds.extend(default.map(|name| (name, StoreKind::Owned)));
    }
    let names: BTreeSet<&StoreName> = kinds.keys().chain(&strong).collect();
    let resolves = args
        .resolve
        .iter()
        .map(|resolve| ("--resolve", &resolve.store));
    let forwards = args
        .forward
        .iter()
        .map(|forward| ("--forward", &forward.store));
    let published = args.publish.iter();
    let published = published.map(|topic| ("--publish", &topic.store));
    let consumed = args.consume.iter();
    let consumed = consumed.map(|topic| ("--consume", &topic.store));
    if let Some((flag, store)) = resolves
        .chain(forwards)
        .chain(published)
        .chain(consumed)
        .find(|(_, store)| !names.contains(store))
    {
        let known: Vec<&str> = names.iter().map(|name| name.as_str()).collect();
        return Err(Failure::new(
            FailureKind::Usage,
            format!(
                "{flag} names store {store}, but the options give only {}",
                known.join(", ")
            ),
        )
        .hint(format!(
            "add --store {store}, with its kind, also if the data directory has it"
        )));
    }
    kinds
        .iter()
        .map(|(name, kind)| store(args, node, name, *kind))
        .collect()
}

/// A store that the rules in a file make.
fn ruled(node: &NodeName, name: &StoreName, rules: &RulesOption) -> Result<StoreOptions, Failure> {
    let file = rules.file.display();
    let text = super::rule_file::text(&rules.file, None)?;
    let checked = Rules::parse_file(&file.to_string(), &text);
    let checked = checked.map_err(|mistakes| {
        Failure::new(FailureKind::BadInput, format!("{mistakes}"))
            .hint("`dhlrs rules check FILE` checks rules without a node")
    })?;
    for warning in checked.warnings() {
        note(&format!("{file}:{warning}"));
    }
    let mut options = StoreOptions::rules(name.as_str(), &text);
    match &rules.reacts {
        Some(Reacts::Here) => options = options.reacts(node.as_str()),
        Some(Reacts::At(node)) => options = options.reacts(node.as_str()),
        Some(Reacts::LeaderOf(store)) => options = options.reacts(&format!("//{store}")),
        None => {}
    }
    if let Some(brake) = rules.brake {
        options = options.brake(brake);
    }
    Ok(options)
}

fn mirrored(name: &StoreName, mirror: &MirrorOption) -> StoreOptions {
    let every_ms = u64::try_from(mirror.every.as_millis()).unwrap_or(u64::MAX);
    let options =
        StoreOptions::mirror(name.as_str(), &mirror.original.to_string()).every_ms(every_ms);
    (mirror.or.iter()).fold(options, |options, store| options.or(&store.to_string()))
}

fn store(
    args: &ServeArgs,
    node: &NodeName,
    name: &StoreName,
    kind: StoreKind,
) -> Result<StoreOptions, Failure> {
    let mut same = args.store.iter().filter(|store| store.name == *name);
    let mirror = same.clone().find_map(|store| store.mirror.as_ref());
    let rules = same.find_map(|store| store.rules.as_ref());
    let mut options = match kind {
        _ if let Some(mirror) = mirror => mirrored(name, mirror),
        StoreKind::Owned => match rules {
            Some(rules) => ruled(node, name, rules)?,
            // The default store may be in the data directory as another kind.
            None if args.store.is_empty() => StoreOptions::found(name.as_str()),
            None => StoreOptions::owned(name.as_str()),
        },
        StoreKind::Replicated { root, retains_all } => {
            let interval_ms = args.gossip_interval.as_millis();
            let mut options = StoreOptions::replicated(name.as_str())
                .gossip_interval_ms(u64::try_from(interval_ms).unwrap_or(u64::MAX))
                .authors_max(usize::try_from(args.authors_max).unwrap_or(usize::MAX));
            if let Some(root) = root {
                options = options.root(root);
            }
            if retains_all {
                options = options.retain_all();
            }
            match args.gossip_rate {
                Some(bytes) => options.gossip_bytes_per_s(bytes),
                None => options,
            }
        }
    };
    options = options.blob_limits(args.blob_max, args.blob_quota);
    Ok(with_bindings(options, args, name.as_str()))
}

/// Adds the resolvers, forwards and topics of the store with this name.
pub(super) fn with_bindings(
    mut options: StoreOptions,
    args: &ServeArgs,
    name: &str,
) -> StoreOptions {
    for resolve in args
        .resolve
        .iter()
        .filter(|resolve| resolve.store.as_str() == name)
    {
        let cache_ms = i64::try_from(resolve.cache.as_millis()).unwrap_or(i64::MAX);
        options = options.resolve(resolve.pattern.as_str(), &resolve.address, cache_ms);
    }
    for forward in args
        .forward
        .iter()
        .filter(|forward| forward.store.as_str() == name)
    {
        options = options.forward(forward.pattern.as_str(), &forward.address.to_string());
    }
    let replicated = args
        .store
        .iter()
        .filter(|store| store.name.as_str() == name);
    for url in replicated.flat_map(|store| &store.topics) {
        options = options.topic(&url.to_string());
    }
    for topic in args
        .publish
        .iter()
        .filter(|topic| topic.store.as_str() == name)
    {
        options = options.publish(topic.pattern.as_str(), &topic.url.to_string());
    }
    for topic in args
        .consume
        .iter()
        .filter(|topic| topic.store.as_str() == name)
    {
        options = options.consume(topic.pattern.as_str(), &topic.url.to_string());
    }
    options
}

fn web_socket(args: &ServeArgs) -> Result<WebSocketTransport, Failure> {
    let mut transport = WebSocketTransport::builder();
    if let (Some(cert), Some(key)) = (&args.tls_cert, &args.tls_key) {
        transport = transport.tls_cert(Pem::file(cert)).tls_key(Pem::file(key));
    }
    if let Some(ca) = &args.tls_ca {
        transport = transport.tls_ca(Pem::file(ca));
    }
    transport.build().map_err(tls_failure)
}

// Whoever started the process has gone, or lets it go.
async fn stdin_ends() {
    // What comes means nothing, and an error is an end too.
    let _ = tokio::io::copy(&mut tokio::io::stdin(), &mut tokio::io::sink()).await;
}

/// The signals that ask a process to stop.
pub(crate) struct Stop {
    #[cfg(unix)]
    interrupt: tokio::signal::unix::Signal,
    #[cfg(unix)]
    terminate: tokio::signal::unix::Signal,
}

impl Stop {
    /// Waits for a signal or, if it `watches_stdin`, for the end of that.
    pub(super) async fn asked_or_let_go(self, watches_stdin: bool) {
        tokio::select! {
            () = self.asked() => {}
            () = stdin_ends(), if watches_stdin => {}
        }
    }

    #[cfg(unix)]
    pub(crate) fn new() -> Result<Self, Failure> {
        use tokio::signal::unix::{SignalKind, signal};

        let listen = |kind| {
            signal(kind).map_err(|cause| {
                Failure::new(
                    FailureKind::File,
                    format!("cannot listen for signals: {cause}"),
                )
                .hint("check the limit on open files with `ulimit -n`")
                .caused_by(cause)
            })
        };
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
        })
    }

    #[cfg(unix)]
    pub(crate) async fn asked(mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }

    #[cfg(not(unix))]
    pub(crate) fn new() -> Result<Self, Failure> {
        Ok(Self {})
    }

    #[cfg(not(unix))]
    pub(crate) async fn asked(self) {
        if tokio::signal::ctrl_c().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}
