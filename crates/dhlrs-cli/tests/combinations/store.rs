//! The row of stores, and the nodes that hold the store of a case.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fs::{self, File};
use std::io::Write;
use std::net::SocketAddr;
#[cfg(unix)]
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use dhlrs::cluster::{Cluster, ClusterConfig, Prepared};
use dhlrs::feed::Capability;
use dhlrs::http::{Listener, Options, Tokens, router};
use dhlrs::transport::{MemoryBus, MemoryLink};
use dhlrs::{Identity, Node, NodeBuilder, NodeHandle, StoreAddress, StoreHandle, StoreOptions};
use dhlrs_process_testkit::PATIENCE;
use tempfile::TempDir;
use tokio::task::JoinSet;

use crate::Result;
use crate::case::Case;
use crate::client::{Client, Doors};
use crate::waiting::until;
use crate::way_in::WRITING_RULES;

pub(crate) const BROKER: &str = "memory://broker";

/// The node that takes the writes of the case, as long as it runs.
pub(crate) const HOME: usize = 0;
/// The second replica. It holds the root key.
pub(crate) const PEER: usize = 1;
/// A third replica, which only meets [`HOME`].
pub(crate) const VISITOR: usize = 2;
const CLIENT: usize = 3;
const ADMIN: usize = 40;
pub(crate) const TOKEN: &str = "the-token-of-the-combinations";
/// In the cases with an odd seed, each node has such a file.
const ACCESS_FILE: &str = "access";

row!(Store {
    Owned,
    Replicated,
    /// Replicated, with a root.
    Rooted,
    Strong,
});

impl Store {
    pub(crate) fn is_replicated(self) -> bool {
        matches!(self, Self::Replicated | Self::Rooted)
    }

    pub(crate) fn copies(self) -> usize {
        match self {
            Self::Owned => 1,
            Self::Replicated | Self::Rooted => 2,
            Self::Strong => 3,
        }
    }

    pub(crate) fn address(self) -> &'static str {
        match self {
            Self::Strong => "main/any/main",
            _ => "n0/main/main",
        }
    }

    /// The option `reacts` of rules over this store.
    pub(crate) fn reacts(self) -> &'static str {
        match self {
            Self::Strong => "//main",
            _ => "n0/main",
        }
    }
}

/// The nodes with a replica of the store `main`. Their links are in memory, and their data is on disk.
pub(crate) struct Site {
    case: Case,
    bus: MemoryBus,
    members: BTreeMap<usize, Member>,
    dir: TempDir,
}

pub(crate) struct Member {
    pub(crate) store: StoreHandle,
    node: NodeHandle,
    process: Process,
    url: String,
    http: SocketAddr,
    _http_server: JoinSet<Infallible>,
}

enum Process {
    Node(Box<Node>),
    Cluster(Cluster),
}

impl Site {
    pub(crate) async fn start(case: Case) -> Result<Self> {
        let mut site = Self {
            case,
            bus: MemoryBus::new(),
            members: BTreeMap::new(),
            dir: tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?,
        };
        for at in HOME..=VISITOR {
            fs::write(
                site.dir.path().join(format!("{ACCESS_FILE}{at}")),
                access_lines(at),
            )?;
        }
        site.start_all().await?;
        if case.store == Store::Rooted {
            let (root, client) = (&site.peer().store, identity(CLIENT).key());
            let grant = root.grant(client, Capability::default());
            grant.timeout(PATIENCE).await?;
            // The client has no replica, so compaction must not wait for it.
            root.evict(client).timeout(PATIENCE).await?;
            let grant = site
                .peer()
                .store
                .grant(site.home().node.key(), Capability::default());
            grant.timeout(PATIENCE).await?;
            until(async || Ok(site.home().store.set("granted", true).await?)).await?;
        }
        Ok(site)
    }

    pub(crate) async fn client(&self) -> Result<Client> {
        let mut node = Client::node()
            .identity(identity(CLIENT))
            .transport("memory", self.bus.endpoint("client")?);
        // If it were linked to two replicas, the client would provide a route around a partition.
        let store = self.case.store;
        for at in (0..store.copies()).filter(|at| *at == HOME || store == Store::Strong) {
            node = node.connect(format!("memory://n{at}"));
        }
        let node = self.case.way_out.extend_client(node, store);
        Client::start(node, store, Box::new(self.bus.endpoint("program")?), BROKER).await
    }

    /// Starts the nodes that do not run, and waits until all are ready.
    pub(crate) async fn start_all(&mut self) -> Result {
        for at in (0..self.case.store.copies()).rev() {
            if !self.members.contains_key(&at) {
                self.start_node(at, false).await?;
            }
        }
        for member in self.members() {
            if let Process::Cluster(cluster) = &member.process {
                let ready = tokio::time::timeout(PATIENCE, cluster.ready()).await;
                ready.map_err(|_| cluster.state())??;
            }
        }
        Ok(())
    }

    pub(crate) async fn start_node(&mut self, at: usize, restored: bool) -> Result {
        let (node, process) = if self.case.store == Store::Strong {
            let cluster = Box::pin(self.cluster_member(at)).await?;
            (cluster.node()?, Process::Cluster(cluster))
        } else {
            let node = Box::pin(self.plain_node(at)?.restored(restored).start()).await?;
            ((&node).into(), Process::Node(Box::new(node)))
        };
        let store = match &process {
            Process::Node(node) => node.store("main").await?,
            Process::Cluster(cluster) => cluster.store(),
        };
        let urls = until(async || Ok(node.status_of(None).await?.listen)).await?;
        let url = urls.into_iter().find(|url| url.starts_with("ws:")).unwrap();
        let listener = Listener::bind("127.0.0.1:0".parse()?).await?;
        let (http, mut server) = (listener.address(), JoinSet::new());
        let tokens = Tokens::parse(&format!("{TOKEN} write nodes"))?;
        server.spawn(listener.serve(router(node.clone(), Options::new().tokens(tokens))));
        self.members.insert(
            at,
            Member {
                store,
                node,
                process,
                url,
                http,
                _http_server: server,
            },
        );
        Ok(())
    }

    fn plain_node(&self, at: usize) -> Result<NodeBuilder> {
        let root = Identity::from_seed([7; 32]);
        let replica = StoreOptions::replicated("main").gossip_interval_ms(500);
        let store = match self.case.store {
            Store::Replicated => replica,
            Store::Rooted => replica.root(root.key()),
            _ => StoreOptions::owned("main"),
        };
        let node = Node::builder(format!("n{at}/main").parse()?)
            .data_dir(self.data(at))
            .identity(identity(at));
        let node = self
            .with_transports(node, at)?
            .listen(format!("memory://n{at}"));
        if at == HOME {
            return Ok(with_rules(
                self.case,
                node.store(with_ways(self.case, store)),
            ));
        }
        let node = node.store(store).connect(format!("memory://n{HOME}"));
        Ok(match (at, self.case.store) {
            (PEER, Store::Rooted) => node.root_key(root),
            _ => node,
        })
    }

    async fn cluster_member(&self, at: usize) -> Result<Cluster> {
        let case = self.case;
        let config = ClusterConfig::new("main")
            .size(case.store.copies())
            .secret("a secret of more than thirty-two characters")
            .data(self.data(at))
            .peers((0..case.store.copies()).map(|other| format!("memory://n{other}")))
            .listen(format!("memory://n{at}"))
            .report(|state| tracing::info!("{state}"))
            .store(move |store| with_ways(case, store));
        let mut prepared = Prepared::open(config).await?;
        let node = self.with_transports(prepared.node_builder(), at)?;
        Ok(prepared.spawn(with_rules(case, node)).await?)
    }

    fn with_transports(&self, node: NodeBuilder, at: usize) -> Result<NodeBuilder> {
        let node = node.transport("memory", self.bus.endpoint(&format!("n{at}"))?);
        let node = node.listen("ws://127.0.0.1:0");
        Ok(match self.case.seed % 2 {
            0 => node.allow_any(),
            _ => node.access_file(self.dir.path().join(format!("{ACCESS_FILE}{at}"))),
        })
    }

    pub(crate) async fn stop_node(&mut self, at: usize) -> Result {
        let process = self.members.remove(&at).unwrap().process;
        match process {
            Process::Node(node) => node.shutdown().await,
            Process::Cluster(cluster) => cluster.close().await,
        }
        // A disk thread, or a child that another case has just forked, can hold the directory a moment longer.
        until(async || {
            for path in files(&self.data(at))? {
                let file = File::open(path)?;
                file.try_lock()?;
                file.unlock()?;
            }
            Ok(())
        })
        .await
    }

    pub(crate) async fn stop_all(&mut self) -> Result {
        while let Some(at) = self.members.keys().next().copied() {
            self.stop_node(at).await?;
        }
        Ok(())
    }

    /// Waits until each running replica has the changes of all others.
    pub(crate) async fn sync(&self) -> Result {
        for from in self.members().filter(|_| self.case.store.is_replicated()) {
            for to in self.members() {
                to.catch_up_with(from).await?;
            }
        }
        Ok(())
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = &Member> {
        self.members.values()
    }

    pub(crate) fn home(&self) -> &Member {
        self.members().next().unwrap()
    }

    /// The node of the other writer: the last one that runs.
    pub(crate) fn peer(&self) -> &Member {
        self.members.values().next_back().unwrap()
    }

    pub(crate) fn leader(&self) -> Option<usize> {
        self.members.iter().find_map(|(at, member)| {
            matches!(&member.process, Process::Cluster(own) if own.is_leader()).then_some(*at)
        })
    }

    /// The line between the two replicas.
    pub(crate) fn line(&self) -> MemoryLink {
        self.bus.link(&format!("n{HOME}"), &format!("n{PEER}"))
    }

    pub(crate) fn data(&self, at: usize) -> PathBuf {
        self.dir.path().join(format!("n{at}"))
    }

    pub(crate) fn doors(&self) -> Doors {
        let home = self.home();
        let with_rules = self.members().take(match self.case.store {
            Store::Strong => usize::MAX,
            _ => 1,
        });
        Doors {
            store: home.store.clone(),
            url: home.url.clone(),
            http: home.http,
            rules: with_rules
                .map(|member| member.other_store(WRITING_RULES))
                .collect(),
        }
    }
}

impl Member {
    pub(crate) fn other_store(&self, name: &str) -> StoreHandle {
        self.node.handle(&StoreAddress::new(
            self.node.name().clone(),
            name.parse().unwrap(),
        ))
    }

    pub(crate) async fn catch_up_with(&self, other: &Self) -> Result {
        // Each attempt takes a new token, because the events of an older one may have been withdrawn.
        until(async || {
            self.store.reach(&other.store.token().await?).await?;
            Ok(())
        })
        .await
    }
}

fn with_ways(case: Case, store: StoreOptions) -> StoreOptions {
    case.way_out.extend_store(case.way_in.extend_store(store))
}

fn with_rules(case: Case, node: NodeBuilder) -> NodeBuilder {
    case.way_out
        .extend_node(case.way_in.extend_node(node, case.store), case.store)
}

/// All files below a directory.
pub(crate) fn files(dir: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        match entry?.path() {
            path if path.is_dir() => found.extend(files(&path)?),
            path => found.push(path),
        }
    }
    Ok(found)
}

fn identity(at: usize) -> Identity {
    Identity::from_seed([at as u8 + 20; 32])
}

/// The other replicas may access the whole store, and the client only the test's branch.
fn access_lines(at: usize) -> String {
    let copies = (HOME..=VISITOR)
        .filter(|other| *other != at)
        .map(|other| format!("{}=n{other} write main\n", identity(other).key()));
    copies
        .chain([format!(
            "{}=client write main/data\n",
            identity(CLIENT).key()
        )])
        .chain([format!("{} admin\n", identity(ADMIN).key())])
        .collect()
}

/// Writes the key with which commands are admins of each node.
pub(crate) fn write_admin_key(path: &Path) -> Result {
    let mut options = File::options();
    #[cfg(unix)]
    options.mode(0o600);
    let mut file = options.write(true).create(true).truncate(true).open(path)?;
    Ok(file.write_all(format!("{:02x}", ADMIN + 20).repeat(32).as_bytes())?)
}

/// Writes the key of the home node into a data directory. The node has it from its program.
pub(crate) fn keep_key(dir: &Path) -> Result {
    Ok(fs::write(
        dir.join("identity"),
        format!("{:02x}", HOME + 20).repeat(32),
    )?)
}
