//! Starts a member: its directory, its node, its Raft members and its tasks.

use std::collections::BTreeSet;
use std::path::{Path as FilePath, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_engine::ClusterNames;
use dhlrs_node::{Identity, Node, NodeBuilder, PublicKey, Setup, StoreOptions, vfs_for_logs};
use dhlrs_path::{NodeName, Path, Pattern, StoreAddress, StoreName};
use dhlrs_raft::{Member, MemberOptions, Port};
use dhlrs_storage::file_names::{FORMAT, NODE_FOLDER};
use futures_util::FutureExt;
use futures_util::future::pending;
use futures_util::future::{BoxFuture, select_all};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::actor::dispatch::host_actors;
use crate::actor::host::Hosts;
use crate::cluster::Cluster;
use crate::cluster::shutdown::supervise;
use crate::config::directory::{Directory, hide_from_git, host_name};
use crate::config::local::confinement;
use crate::config::secret::{identity_of_name, identity_of_secret, other_key};
use crate::config::{ClusterConfig, Settings};
use crate::discovery::{Discovery, Peer, listen_url};
use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::RESERVED;
use crate::member::MemberHandle;
use crate::process::Process;
use crate::process::claims::{Claims, release_dropped};
use crate::process::session::keep_session;
use crate::process::shard::Shard;
use crate::tasks::delays::wake_delayed;
use crate::tasks::housekeeping::keep_house;
use crate::tasks::status::{is_ready, report_changes};

/// The default size limit of a backlog at a member whose disk is in memory.
const MEMORY_BACKLOG_BYTES_MAX: u64 = 256 << 20;

/// A member whose directory is open, and whose node has not started.
#[doc(hidden)]
pub struct Prepared {
    config: ClusterConfig,
    settings: Settings,
    peers: Vec<Peer>,
    identity: Identity,
    other_key: Option<PublicKey>,
    names: ClusterNames,
    stores: Vec<StoreName>,
    /// The given outlets of each store. Empty until the node's builder has been created.
    outlets: Vec<BTreeSet<String>>,
    /// The given checks of each store. Empty until the node's builder has been created.
    checks: Vec<Vec<dhlrs_store::Check>>,
    node_name: NodeName,
    directory: Directory,
}

impl Prepared {
    /// Checks the configuration, locks a data directory, and reads its logs.
    ///
    /// # Errors
    ///
    /// The errors of [`Cluster::new`].
    pub async fn open(config: ClusterConfig) -> Result<Self, ClusterError> {
        let (settings, name) = (config.settings()?, &config.name);
        let bad_name = |why: &dyn std::fmt::Display| {
            ClusterError::config(format!("{name:?} is not a valid cluster name: {why}"))
        };
        let names = ClusterNames::new(name).map_err(|error| bad_name(&error))?;
        if name.starts_with('.') || name.contains('\\') || name.len() > 200 {
            return Err(bad_name(
                &"it is used as a directory name, so it must have at most 200 bytes, no backslash, and no leading dot",
            ));
        }
        let further = (1..config.shards).map(|shard| format!("{name}-{shard}"));
        let stores = std::iter::once(name.clone())
            .chain(further)
            .map(|store| store.parse());
        let stores: Vec<StoreName> = stores
            .collect::<Result<_, _>>()
            .map_err(|error| bad_name(&error))?;
        let peers = Peer::parse_all(settings.peers.as_deref())?;
        let identity = match &settings.secret {
            Some(secret) => identity_of_secret(secret)?,
            None => identity_of_name(name, confine(&config, &settings).await?.as_deref()),
        };
        let other_key = other_key(settings.secret.as_deref(), settings.other_secret.as_deref())?;
        if config.disk.is_none() && settings.data.join(NODE_FOLDER).join(FORMAT).is_file() {
            let data = settings.data.display();
            return Err(ClusterError::config(format!(
                "{data} is the directory of one member, not a data directory: move it to DATA/{name}/1, and specify DATA \
                 as the data directory"
            )));
        }
        let (parent, disk, wanted) = (
            settings.data.join(name),
            config.disk.clone(),
            stores.clone(),
        );
        let new_id = dhlrs_raft::random()?;
        let keeps_history = config.history.is_some();
        let taken = tokio::task::spawn_blocking(move || match disk {
            Some(disk) => Directory::take(|_| disk.clone(), &parent, &wanted, new_id),
            None => {
                hide_from_git(&parent);
                let had_history =
                    |dir: &FilePath| Setup::read(dir).is_ok_and(|setup| setup.history().is_some());
                let vfs = |dir: &FilePath| vfs_for_logs(keeps_history || had_history(dir));
                Directory::take(vfs, &parent, &wanted, new_id)
            }
        });
        let directory = taken
            .await
            .map_err(|error| ClusterError::caused_by(ClusterErrorKind::Storage, error))??;
        let id = directory
            .logs
            .first()
            .map_or(new_id, dhlrs_raft::MemberLog::id);
        let process = format!("{name}-{}-{:04x}", directory.number, id >> 48);
        let saved = config.disk.is_none().then(|| Setup::read(&directory.path));
        let saved = saved.transpose()?.and_then(|setup| setup.name());
        let node_name = match saved.filter(|saved| saved.process() == process) {
            Some(saved) => saved,
            None => NodeName::new(&host_name(), &process).map_err(|error| bad_name(&error))?,
        };
        Ok(Self {
            config,
            settings,
            peers,
            identity,
            other_key,
            names,
            stores,
            outlets: Vec::new(),
            checks: Vec::new(),
            node_name,
            directory,
        })
    }

    /// The directory that the member has locked.
    #[must_use]
    pub fn directory(&self) -> &FilePath {
        &self.directory.path
    }

    /// The name of the member's node.
    #[must_use]
    pub fn node_name(&self) -> &NodeName {
        &self.node_name
    }

    /// Returns the builder of the member's node, with its strong stores and the configured extension.
    pub fn node_builder(&mut self) -> NodeBuilder {
        let mut builder =
            Node::builder(self.node_name.clone()).require_auth(self.config.requires_auth);
        if self.config.disk.is_none() {
            builder = builder
                .data_dir(self.directory.path.join(NODE_FOLDER))
                .member_dir(self.directory.path.clone());
            builder = self
                .config
                .history
                .into_iter()
                .fold(builder, NodeBuilder::keep_history);
        }
        if let Some(bytes) = self.config.memory_bytes_max {
            builder = builder.memory_max(bytes);
        }
        builder = match self.settings.secret {
            Some(_) => builder.allow(self.identity.key(), None),
            None => builder.derivable_key(),
        };
        if let Some(key) = self.other_key {
            builder = builder.other_member_key(key);
            self.config.reporter.warn(&format!(
                "{}: this member has the key {}, and accepts the key {key} of the other secret too. A node outside the \
                 cluster that lists or pins the old key needs the new key, or a new invitation",
                self.config.name,
                self.identity.key()
            ));
        }
        for (store, spool) in self.stores.iter().zip(&self.directory.spools) {
            let mut options =
                StoreOptions::strong(store.as_str(), self.names.clone()).spool(spool.clone());
            if self.config.disk.is_some() {
                options = options.backlog_bytes_max(MEMORY_BACKLOG_BYTES_MAX);
            }
            let options = (self.config.extend_store)(options);
            let covers_sessions = |pattern: &&Pattern| {
                Path::parse(RESERVED).is_ok_and(|path| pattern.matches_path(&path))
            };
            if let Some(pattern) = options.sent_patterns().find(covers_sessions) {
                let warning = format!(
                    "{store}: the pattern {pattern} would also send the sessions and locks of the members: narrow it to \
                     the bags with your data"
                );
                self.config.reporter.warn(&warning);
            }
            self.outlets.push(options.outlets());
            self.checks.push(options.checks().to_vec());
            builder = builder.store(options);
        }
        std::mem::replace(&mut self.config.extend_node, Box::new(|builder| builder))(builder)
    }

    /// Starts the member, and waits until it is ready.
    ///
    /// # Errors
    ///
    /// The errors of [`Cluster::new`].
    pub async fn start(self, builder: NodeBuilder) -> Result<Cluster, ClusterError> {
        let cluster = self.spawn(builder).await?;
        cluster.ready().await?;
        Ok(cluster)
    }

    /// Starts the member, and does not wait for the other members.
    ///
    /// # Errors
    ///
    /// The errors of [`Cluster::new`].
    pub async fn spawn(self, builder: NodeBuilder) -> Result<Cluster, ClusterError> {
        self.spawn_boxed(builder).await
    }

    /// Boxing the future keeps the Raft code in this crate. An unboxed future would be compiled again in each calling
    /// crate, which takes seconds.
    fn spawn_boxed(
        self,
        builder: NodeBuilder,
    ) -> BoxFuture<'static, Result<Cluster, ClusterError>> {
        Box::pin(self.assemble(builder))
    }

    async fn assemble(self, builder: NodeBuilder) -> Result<Cluster, ClusterError> {
        let (config, settings) = (self.config, self.settings);
        if builder.requires_auth() && settings.secret.is_none() {
            return Err(ClusterError::config(
                "--require-auth needs a secret, because everybody can derive the key of a cluster from its name: set $DHLRS_SECRET",
            ));
        }
        let mut outlets = BTreeSet::new();
        if !self
            .outlets
            .iter()
            .flatten()
            .all(|outlet| outlets.insert(outlet))
        {
            return Err(ClusterError::config(
                "two shards have the same forward or topic, and would undo or repeat each other's work: select one shard with `options.has_name`. A forward of the first shard covers all shards",
            ));
        }
        let sessions = Path::parse(RESERVED).unwrap_or_default();
        if let Some(check) = self
            .checks
            .iter()
            .flatten()
            .find(|check| check.pattern().intersects_subtree(&sessions))
        {
            return Err(ClusterError::config(format!(
                "the check `{check}` would also apply to the sessions of the members: narrow its pattern to the bags with your data"
            )));
        }
        let mut node = builder.identity(self.identity).start().await?;
        let mut shards: Vec<Shard> = Vec::new();
        for ((port, log), shard) in node
            .take_strong_ports()
            .into_iter()
            .zip(self.directory.logs)
            .zip(0..)
        {
            let mut options = MemberOptions::new(settings.size);
            (options.shard, options.checkpoint_bytes_min) = (shard, config.checkpoint_bytes_min);
            (options.awaits_discovery, options.is_alone) =
                (!config.is_isolated, config.is_isolated);
            (options.election_timeout, options.never_votes) =
                (config.election_timeout, config.never_votes);
            options.outlets = lines_hash(&port.outlets);
            options.checks = lines_hash(&port.checks);
            let store = node.handle(&StoreAddress::new(
                self.names.any.clone(),
                port.store.clone(),
            ));
            let port = Port {
                store: port.store,
                inputs: port.inputs,
                outputs: port.outputs,
            };
            let member = Member::start(
                log,
                options,
                port,
                shards.first().map(|first| &first.member),
            )
            .await?;
            shards.push(Shard { member, store });
        }
        if shards.len() != self.stores.len() {
            return Err(ClusterError::config(
                "the function for the store's options must return the options that it receives",
            ));
        }
        let first = shards.remove(0);
        // Address the store by the node's own name, so that session renewals use a separate request session and never
        // wait behind other writes.
        let own_store = node.handle(&StoreAddress::new(
            self.node_name.clone(),
            first.store.address().store().clone(),
        ));
        let (hosts, calls) = Hosts::new();
        let process = Arc::new(Process {
            name: config.name,
            node_name: self.node_name,
            key: node.key(),
            other_key: self.other_key,
            session_timeout: settings.session_timeout,
            drain_timeout: config.drain_timeout,
            first,
            further: shards,
            address: watch::Sender::default(),
            session: watch::Sender::default(),
            offers: watch::Sender::default(),
            claims: Claims::new(),
            turns: dhlrs_node::UpdateQueues::default(),
            problems: Mutex::default(),
            searched_maps: Mutex::default(),
            phase: watch::Sender::default(),
            is_isolated: config.is_isolated,
            reporter: config.reporter,
            ended: watch::Sender::default(),
        });
        let (listen, has_secret) = (
            settings.listen.as_deref().map(listen_url),
            settings.secret.is_some(),
        );
        let discovery = Discovery::new(
            process.clone(),
            node.linker(),
            self.peers,
            listen,
            has_secret,
        );
        let supervisor = dhlrs_node::NodeHandle::from(&node).supervisor().clone();
        let mut tasks = JoinSet::new();
        tasks.spawn(supervisor.service("the member's report", report_changes(process.clone())));
        tasks.spawn(supervisor.service(
            "the member's session",
            keep_session(process.clone(), own_store),
        ));
        tasks.spawn(supervisor.service("the housekeeping", keep_house(process.clone())));
        tasks.spawn(supervisor.service("the release of claims", release_dropped(process.clone())));
        tasks.spawn(supervisor.service("the timer of jobs", wake_delayed(process.clone())));
        let watched = process.clone();
        let hosting = host_actors(process.clone(), hosts.clone(), calls);
        let hosting = supervisor.service("the host of actors", hosting);
        let discovery = supervisor.task("the discovery of members", discovery.run());
        // These tasks keep running while the member closes: its successor may still have to connect, and callers need
        // answers.
        let failure = async move {
            let stopped = select_all(
                watched
                    .shards()
                    .map(|shard| Box::pin(shard.member.stopped())),
            );
            let failed = || {
                supervisor
                    .failed()
                    .map(|why| ClusterError::new(ClusterErrorKind::Closed, why))
            };
            let error = tokio::select! {
                error = failed() => error,
                (error, ..) = stopped => error.into(),
                Some(error) = discovery, if !watched.is_isolated => error,
                never = hosting.then(|()| pending()) => never,
            };
            // When the node fails, the other parts stop too, but do not know why. One of them may be seen first.
            failed().now_or_never().unwrap_or(error)
        };
        let member = MemberHandle::run(process.clone(), node, |node, is_closed| {
            supervise(process, hosts.clone(), node, tasks, failure, is_closed)
        });
        Ok(Cluster { member, hosts })
    }
}

/// Returns the directory to which the cluster is confined, and reports it. `None`: the cluster is not confined.
async fn confine(
    config: &ClusterConfig,
    settings: &Settings,
) -> Result<Option<PathBuf>, ClusterError> {
    if !config.is_anonymous(settings) {
        return Ok(None);
    }
    let (name, may_write) = (&config.name, config.disk.is_none());
    let parent = settings.data.join(name);
    let found = tokio::task::spawn_blocking(move || confinement(&parent, may_write)).await;
    let directory = found
        .map_err(std::io::Error::from)
        .flatten()
        .map_err(|error| {
            let message = format!(
                "cannot use the directory {}: {error}",
                settings.data.display()
            );
            ClusterError::new(ClusterErrorKind::Storage, message)
        })?;
    if let Some(directory) = &directory {
        let line = format!(
            "{name}: joins only programs that use {}",
            directory.display()
        );
        config.reporter.report(&line, false);
    }
    Ok(directory)
}

/// Returns a hash of the descriptions of a store's outlets or checks, or 0 if there are none.
fn lines_hash(lines: &BTreeSet<String>) -> u64 {
    let hash = |line: &String| {
        blake3::hash(line.as_bytes())
            .as_bytes()
            .first_chunk()
            .copied()
            .map_or(0, u64::from_le_bytes)
    };
    lines.iter().map(hash).fold(0, u64::wrapping_add)
}

/// Waits until the process is ready. It must have a cluster session, each store must be confirmed as up to date, and
/// its role as voter or learner must be settled in each Raft group. With `--access`, it must enforce the cluster's rights.
pub(crate) async fn become_ready(process: &Process) {
    const LOOK_TIME: Duration = Duration::from_millis(20);
    let _ = process
        .address
        .subscribe()
        .wait_for(|url| url.is_some() || process.is_isolated)
        .await;
    let _ = process.session.subscribe().wait_for(Option::is_some).await;
    for shard in process.shards() {
        shard.member.confirm().await;
        while !is_ready(&shard.member.status()) || process.awaits_rights() {
            sleep(LOOK_TIME).await;
        }
    }
}

impl std::fmt::Debug for Prepared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Prepared")
            .field("config", &self.config)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Members link only if their keys are equal. A started member would dial the default ports of this machine.
    async fn key(config: ClusterConfig, data: PathBuf) -> PublicKey {
        let prepared = Prepared::open(config.data(data).report(|_| {})).await;
        prepared.unwrap().identity.key()
    }

    #[tokio::test]
    async fn the_cluster_default_is_confined_to_a_new_directory() {
        let dir = tempfile::tempdir().unwrap();
        let (at, default) = (
            |name| dir.path().join(name),
            || ClusterConfig::new("default"),
        );
        let in_memory = key(default().in_memory(), at("a")).await;
        assert!(!at("a").exists());
        for spelling in ["a", "a", "a/../a/."] {
            assert_eq!(key(default(), at(spelling)).await, in_memory);
        }
        assert_ne!(key(default(), at("b")).await, in_memory);

        let shop = || ClusterConfig::new("shop");
        assert_eq!(key(shop(), at("a")).await, key(shop(), at("b")).await);
        let secret = || default().secret("s".repeat(32));
        assert_eq!(key(secret(), at("a")).await, key(secret(), at("b")).await);
    }

    #[tokio::test]
    async fn members_with_peers_or_with_earlier_data_keep_the_key_of_their_name() {
        let dir = tempfile::tempdir().unwrap();
        let of_name = Identity::from_seed(blake3::derive_key("dhlrs cluster name 1", b"default"));
        for name in ["a", "b"] {
            let default = ClusterConfig::new("default");
            // Like a member of 0.1, this one leaves a directory without a mark.
            let with_peers = default.peers(["127.0.0.1:1"]);
            assert_eq!(key(with_peers, dir.path().join(name)).await, of_name.key());
            assert_eq!(
                key("default".into(), dir.path().join(name)).await,
                of_name.key()
            );
        }
    }
}
