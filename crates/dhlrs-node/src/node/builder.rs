//! The options of a node.

use std::collections::BTreeMap;
use std::future::Future;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use dhlrs_bag::Content;
use dhlrs_engine::Relaying;
use dhlrs_expr::FunctionOptions;
use dhlrs_identity::PublicKey;
use dhlrs_node_core::internal::{
    Code, Disks, Function, Patience, Shared, StoreDefaults, VfsDisks, code, ms,
};
use dhlrs_node_core::{
    Error, FunctionCall, FunctionError, Identity, MemoryLimit, NodeError, NodeHandle, StoreOptions,
    StoreTemplate, vfs_for_logs,
};
use dhlrs_path::NodeName;
use dhlrs_resolver::{Call, ResolveError, ResolverOptions};
use dhlrs_storage::Vfs;
use dhlrs_transport::Transport;

use crate::node::Node;
use crate::node::start::start;

/// The configuration of a node. Call [`start`](Self::start) to run it.
#[must_use = "a builder does nothing until it is started"]
pub struct NodeBuilder {
    pub(crate) name: NodeName,
    pub(crate) identity: Option<Identity>,
    pub(crate) data_dir: Option<PathBuf>,
    pub(crate) disks: Arc<dyn Disks>,
    pub(crate) restored: bool,
    pub(crate) history: Option<Duration>,
    /// The directory with the Raft logs of a member.
    pub(crate) member_dir: Option<PathBuf>,
    pub(crate) transports: Vec<(String, Arc<dyn Transport>)>,
    pub(crate) listens: Vec<String>,
    pub(crate) connects: Vec<String>,
    pub(crate) allowed: Vec<(PublicKey, Option<NodeName>)>,
    /// The key of the cluster's other secret. `None`: the node is not a member, or the secret is not being rotated.
    pub(crate) other_member_key: Option<PublicKey>,
    /// Whether everybody can derive the node's key, as that of a cluster without a secret.
    pub(crate) has_derivable_key: bool,
    pub(crate) allows_any: bool,
    pub(crate) access_file: Option<PathBuf>,
    pub(crate) requires_auth: bool,
    pub(crate) first_admin: Option<PublicKey>,
    pub(crate) store_defaults: StoreDefaults,
    pub(crate) client: bool,
    pub(crate) patience: Option<Patience>,
    /// Whether a failed link is left out of the log.
    pub(crate) is_quiet: bool,
    pub(crate) relaying: Relaying,
    /// `None`: the default limit, and a single key may use all links.
    pub(crate) links_max: Option<usize>,
    pub(crate) memory_limit: Option<MemoryLimit>,
    pub(crate) stores: Vec<StoreOptions>,
    pub(crate) templates: Vec<StoreTemplate>,
    pub(crate) root_key: Option<Identity>,
    pub(crate) admins: Vec<PublicKey>,
    pub(crate) evict_after_ms: Option<u64>,
    pub(crate) resolvers: Vec<(String, ResolverOptions)>,
    pub(crate) code: BTreeMap<String, Code>,
    /// The node, for its resolvers. It is set before the first call.
    pub(crate) started: Arc<OnceLock<Weak<Shared>>>,
    pub(crate) functions: BTreeMap<String, Function>,
    /// The URL and the options of each function that publishes its calls.
    pub(crate) command_functions: BTreeMap<String, (String, FunctionOptions)>,
    /// The options of functions whose calls workers fetch.
    pub(crate) worker_functions: BTreeMap<String, FunctionOptions>,
    pub(crate) skips_replay: bool,
}

impl NodeBuilder {
    pub(crate) fn new(name: NodeName) -> Self {
        Self {
            name,
            identity: None,
            data_dir: None,
            disks: Arc::new(VfsDisks {
                vfs: vfs_for_logs(false),
                is_real: true,
            }),
            restored: false,
            history: None,
            member_dir: None,
            transports: Vec::new(),
            listens: Vec::new(),
            connects: Vec::new(),
            allowed: Vec::new(),
            other_member_key: None,
            has_derivable_key: false,
            allows_any: false,
            access_file: None,
            requires_auth: false,
            first_admin: None,
            store_defaults: Arc::new(|options| options),
            client: false,
            patience: None,
            is_quiet: false,
            relaying: Relaying::default(),
            links_max: None,
            memory_limit: None,
            stores: Vec::new(),
            templates: Vec::new(),
            root_key: None,
            admins: Vec::new(),
            evict_after_ms: None,
            resolvers: Vec::new(),
            code: BTreeMap::new(),
            started: Arc::default(),
            functions: BTreeMap::new(),
            command_functions: BTreeMap::new(),
            worker_functions: BTreeMap::new(),
            skips_replay: false,
        }
    }

    /// Sets the key with which the node authenticates. By default it uses the key in the data directory, which the first
    /// start generates. Without a data directory, each start generates a new key.
    pub fn identity(mut self, identity: Identity) -> Self {
        self.identity = Some(identity);
        self
    }

    /// Persists stores in this directory, and also opens the stores that it already contains. Only one process can use a
    /// directory at a time. Without a data directory, all data is lost when the process exits.
    ///
    /// The directory also saves the [`Setup`](crate::Setup), so a check or a forward outlives a start that omits it.
    pub fn data_dir(mut self, dir: impl Into<PathBuf>) -> Self {
        self.data_dir = Some(dir.into());
        self
    }

    /// Keeps the data directory on another file system: for tests that inject failures or lose unsynced data. The identity
    /// is not kept there.
    pub fn vfs(mut self, vfs: impl Vfs) -> Self {
        self.disks = Arc::new(VfsDisks {
            vfs,
            is_real: false,
        });
        self
    }

    /// Declares that a backup was restored: each durable store begins a new incarnation and forgets its request sessions.
    pub fn restored(mut self, restored: bool) -> Self {
        self.restored = restored;
        self
    }

    /// Keeps old logs, checkpoints and attachments in the data directory for this long, for point-in-time recovery with
    /// `dhlrs restore`. A replica reads its compacted history and past trees from them too.
    ///
    /// Without this call, owned and strong stores keep their log for 7 days, within 256 MiB for the node, while the disk has
    /// room. This call ends both limits of size.
    pub fn keep_history(mut self, time: Duration) -> Self {
        self.history = Some(time);
        if self.disks.is_real() {
            self.disks = Arc::new(VfsDisks {
                vfs: vfs_for_logs(true),
                is_real: true,
            });
        }
        self
    }

    /// Sets the directory with a member's Raft logs, whose history the node trims too.
    #[doc(hidden)]
    pub fn member_dir(mut self, dir: PathBuf) -> Self {
        self.member_dir = Some(dir);
        self
    }

    /// Uses `transport` for URLs with this `scheme`. The features `websocket`, `tcp`, `nats`, `redis`, `kafka` and `mqtt`
    /// of `dhlrs` provide default transports without credentials or certificates, for the schemes that are not given here.
    pub fn transport(mut self, scheme: &str, transport: impl Transport + 'static) -> Self {
        self.transports
            .push((scheme.to_owned(), Arc::new(transport)));
        self
    }

    /// Uses this transport for `ws://` and `wss://`, for example to configure certificates.
    pub fn web_socket(mut self, transport: impl Transport + 'static) -> Self {
        let transport: Arc<dyn Transport> = Arc::new(transport);
        self.transports.push(("ws".to_owned(), transport.clone()));
        self.transports.push(("wss".to_owned(), transport));
        self
    }

    /// Listens at a URL; call it once for each URL. A listener on loopback admits the programs of this user, on Linux. Any
    /// other listener needs [`allow`](Self::allow), [`allow_any`](Self::allow_any) or an [access file](Self::access_file).
    pub fn listen(mut self, url: impl Into<String>) -> Self {
        self.listens.push(url.into());
        self
    }

    /// Connects to a URL, and reconnects for as long as the node runs. Call it once for each URL.
    ///
    /// The peer must have the key in `?key=KEY`, or else the key that first answered at the URL. It may only sync the
    /// replicated stores of this node, unless it is [allowed](Self::allow) or a program of this user.
    pub fn connect(mut self, url: impl Into<String>) -> Self {
        self.connects.push(url.into());
        self
    }

    /// Lets a key connect to any listener, and read and write all stores. With a name, the key may use only this name,
    /// and no other key may use it.
    pub fn allow(mut self, key: PublicKey, name: Option<NodeName>) -> Self {
        self.allowed.push((key, name));
        self
    }

    /// Lets a key connect with the rights of this member's own key.
    #[doc(hidden)]
    pub fn other_member_key(mut self, key: PublicKey) -> Self {
        self.other_member_key = Some(key);
        self.allow(key, None)
    }

    /// Declares that everybody can derive the node's key, so that it counts only from a program of this user.
    #[doc(hidden)]
    pub fn derivable_key(mut self) -> Self {
        self.has_derivable_key = true;
        self
    }

    /// Lets every key connect to every listener, and so read and write the stores. Names that [`allow`](Self::allow) reserves
    /// stay reserved, and only an [`admin`](Self::admin) or the node's own user may grant and revoke.
    pub fn allow_any(mut self) -> Self {
        self.allows_any = true;
        self
    }

    /// Gives each key the rights of its lines in this file: `KEY[=NAME] read|write|admin [nodes] [STORE[/PATH]]...`. The node
    /// creates a missing file, and reads it again when it changes. This implies [`require_auth`](Self::require_auth).
    pub fn access_file(mut self, file: impl Into<PathBuf>) -> Self {
        self.access_file = Some(file.into());
        self
    }

    /// Sets whether every caller needs a known key or a token. Then neither the node's own user nor a dialled URL gives
    /// rights, and no HTTP router of the node trusts a caller without a token.
    pub fn require_auth(mut self, requires: bool) -> Self {
        self.requires_auth = requires;
        self
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn requires_auth(&self) -> bool {
        self.requires_auth
    }

    /// Makes this key an admin while no [access file](Self::access_file) has one. By default, that is the key in the user's
    /// key file. If the node has to create its access file, it also writes a line for this key.
    pub fn first_admin(mut self, key: PublicKey) -> Self {
        self.first_admin = Some(key);
        self
    }

    /// Changes nothing: a link between machines is always encrypted.
    pub fn require_encryption(self, _requires: bool) -> Self {
        self
    }

    /// Sets a function that supplies default options for the stores that are added later, joined, or found in the data
    /// directory.
    #[doc(hidden)]
    pub fn store_defaults(
        mut self,
        complete: impl Fn(StoreOptions) -> StoreOptions + Send + Sync + 'static,
    ) -> Self {
        self.store_defaults = Arc::new(complete);
        self
    }

    /// Makes the node a client: it never relays, its name is never announced, and answers return to it along the route of
    /// its requests.
    pub fn client(mut self, client: bool) -> Self {
        self.client = client;
        self
    }

    /// For a client: while its node reports that it is working, calls in flight time out only after this much silence.
    /// `on_wait` is called about once a second meanwhile.
    #[doc(hidden)]
    pub fn patience(mut self, silence: Duration, on_wait: fn()) -> Self {
        self.patience = Some(Patience {
            silence_ms: ms(silence),
            on_wait,
        });
        self
    }

    /// Does not log failed links. Intended for a client whose caller reports connection errors itself.
    pub(crate) fn quiet(mut self) -> Self {
        self.is_quiet = true;
        self
    }

    /// Sets whether the node relays requests between all of its neighbours, or between none. A relayed request has this
    /// node's rights. By default, the node relays, except between two peers that it has dialled. Its replicated stores
    /// exchange changes with all neighbours in any case.
    pub fn relay(mut self, relays: bool) -> Self {
        self.relaying = if relays {
            Relaying::Always
        } else {
            Relaying::Never
        };
        self
    }

    /// Sets the maximum number of links, 1,024 by default. One key may use nine tenths of them. Each link needs a file
    /// descriptor. A transport that the program supplies keeps its own connection limit.
    pub fn links_max(mut self, links: usize) -> Self {
        self.links_max = Some(links);
        self
    }

    /// Limits the estimated memory of all stores to this many bytes. By default, there is no limit.
    ///
    /// Replay windows shrink as the data grows. From 80 % on, the status has a problem. At the limit, writes that add data
    /// are refused as `StoreFull`, until data is removed. The process also needs memory for requests in flight, so choose
    /// about half of what it may use.
    pub fn memory_max(self, bytes: u64) -> Self {
        self.memory_limit(Some(MemoryLimit::Fixed(bytes)))
    }

    /// Like [`memory_max`](Self::memory_max), also for the defaults of the program.
    #[doc(hidden)]
    pub fn memory_limit(mut self, limit: Option<MemoryLimit>) -> Self {
        self.memory_limit = limit;
        self
    }

    /// Adds a store.
    pub fn store(mut self, options: StoreOptions) -> Self {
        self.stores.push(options);
        self
    }

    /// Adds a template, which creates stores at their first use.
    pub fn template(mut self, template: StoreTemplate) -> Self {
        self.templates.push(template);
        self
    }

    /// Makes this node maintain the control logs of the stores that have this key as their
    /// [`root`](StoreOptions::root). Replicated stores that are created here without a root get this key as their root.
    /// This process then decides which keys write to these stores, and where their history is compacted.
    ///
    /// Only one process may use the key at a time. Using it in two processes forks the control logs.
    pub fn root_key(mut self, key: Identity) -> Self {
        self.root_key = Some(key);
        self
    }

    /// Lets a key ask the process with the [`root_key`](Self::root_key) to grant, revoke and evict. An admin of the
    /// node may always ask. The key has to be connected directly. Call it once for each key.
    pub fn admin(mut self, key: PublicKey) -> Self {
        self.admins.push(key);
        self
    }

    /// Sets how long the process with the [`root_key`](Self::root_key) waits for a replica to acknowledge the events that
    /// are due for compaction, in ms. After that time the replica's feed ends, and its writes in the meantime become drafts
    /// when it returns. By default, compaction waits for ever.
    pub fn evict_after_ms(mut self, wait_ms: u64) -> Self {
        self.evict_after_ms = Some(wait_ms);
        self
    }

    /// Registers a resolver's code under a name that the bag nodes and bindings of every store can use. The resolver
    /// runs as a separate task. A panic in the task fails the read, and the task is dropped when no reader waits any
    /// more.
    pub fn resolver<F, R>(mut self, name: &str, options: ResolverOptions, run: F) -> Self
    where
        F: Fn(Call) -> R + Send + Sync + 'static,
        R: Future<Output = Result<Content, ResolveError>> + Send + 'static,
    {
        self.resolvers.push((name.to_owned(), options));
        self.code.insert(name.to_owned(), code(run));
        self
    }

    /// Like [`resolver`](Self::resolver), and the code also gets a handle to this node, with which it can read any store.
    /// A resolver that reads its own path waits for itself, until its timeout.
    ///
    /// ```
    /// use dhlrs_node::{Node, StoreOptions};
    ///
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let node = Node::builder("shop/main".parse()?)
    ///     .store(StoreOptions::owned("prices").bind("gross", "with_tax", None))
    ///     .resolver_with_node("with_tax", Default::default(), |_call, node| async move {
    ///         let net: Option<i64> = node.store("prices")?.get_as("net").await?;
    ///         Ok(net.map_or(0, |net| net * 120 / 100).into())
    ///     })
    ///     .start()
    ///     .await?;
    /// let prices = node.store("prices").await?;
    /// prices.set("net", 50).await?;
    /// assert_eq!(prices.get_as("gross").await?, Some(60_i64));
    /// # Ok(())
    /// # }
    /// ```
    pub fn resolver_with_node<F, R>(self, name: &str, options: ResolverOptions, run: F) -> Self
    where
        F: Fn(Call, NodeHandle) -> R + Send + Sync + 'static,
        R: Future<Output = Result<Content, ResolveError>> + Send + 'static,
    {
        let started = Arc::clone(&self.started);
        self.resolver(name, options, move |call| {
            let shared = started.get().and_then(Weak::upgrade);
            let running = shared.map(|shared| run(call, NodeHandle::new(shared)));
            async move { running.ok_or_else(Error::closed)?.await }
        })
    }

    /// Registers a function that the [`rules`](StoreOptions::rules) of this node's stores call by that name. Its answer
    /// is a string, or JSON. A call times out after five minutes. After a crash a call may be retried, with the same
    /// idempotency key.
    pub fn function<F, R>(self, name: &str, run: F) -> Self
    where
        F: Fn(FunctionCall) -> R + Send + Sync + 'static,
        R: Future<Output = Result<String, FunctionError>> + Send + 'static,
    {
        self.function_with(name, FunctionOptions::new(), run)
    }

    /// Like [`function`](Self::function), with options for the timeout, the number of attempts, the maximum calls in
    /// flight, and ordered calls.
    pub fn function_with<F, R>(mut self, name: &str, options: FunctionOptions, run: F) -> Self
    where
        F: Fn(FunctionCall) -> R + Send + Sync + 'static,
        R: Future<Output = Result<String, FunctionError>> + Send + 'static,
    {
        self.functions
            .insert(name.to_owned(), Function::new(options, run));
        self
    }

    /// Registers a function that publishes each call to an MQTT broker, such as `mqtt://localhost/zigbee2mqtt/{id}/set`.
    ///
    /// Arguments fill the `{…}` of the topic, and the others form a JSON object. A sole argument `payload` is sent as it is.
    /// Unless the options say otherwise, the calls to one topic are ordered, and a call that no device has received expires
    /// after a minute.
    #[cfg(feature = "topics")]
    pub fn command_function(mut self, name: &str, url: &str, options: FunctionOptions) -> Self {
        self.command_functions
            .insert(name.to_owned(), (url.to_owned(), options));
        self
    }

    /// Sets the options of a function that is not registered, so that workers fetch its calls over HTTP. Without a timeout in the
    /// options, an attempt lasts as long as its worker is connected.
    pub fn worker_function(mut self, name: &str, options: FunctionOptions) -> Self {
        self.worker_functions
            .insert(name.to_owned(), options.fetched(0));
        self
    }

    /// Opens stores without replaying their logs after the last checkpoint. Tests inject this fault to show that they detect
    /// it.
    #[cfg(feature = "_planted-faults")]
    #[doc(hidden)]
    pub fn skip_log_replay(mut self) -> Self {
        self.skips_replay = true;
        self
    }

    /// Starts the node: locks the data directory, binds every listener, recovers and opens every store, and begins to
    /// connect. It does not wait for the connections; see [`Node::connected`].
    ///
    /// The start takes as long as reading the stores' logs. Must be called within a tokio runtime with time and IO enabled.
    /// Dropping the future leaves nothing behind.
    ///
    /// # Errors
    ///
    /// [`NodeErrorKind`](crate::NodeErrorKind) identifies the cause that the operator has to fix.
    pub async fn start(self) -> Result<Node, NodeError> {
        start(self).await
    }
}

impl std::fmt::Debug for NodeBuilder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeBuilder")
            .field("name", &self.name)
            .field("data_dir", &self.data_dir)
            .field("listens", &self.listens)
            .field("connects", &self.connects)
            .field("stores", &self.stores)
            .finish_non_exhaustive()
    }
}
