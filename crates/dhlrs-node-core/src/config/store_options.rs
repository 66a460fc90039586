//! The options of one store.

#[cfg(feature = "rules")]
mod rules;

use std::fmt::Display;
use std::num::NonZeroU64;

use dhlrs_bag::{Content, Value};
use dhlrs_engine::ClusterNames;
use dhlrs_identity::PublicKey;
use dhlrs_path::{Pattern, StoreName};
use dhlrs_policy::{Policies, Sibling};
#[cfg(feature = "replicated")]
use dhlrs_reducer::{KindReducer, KindView};
use dhlrs_resolver::{Binding, Bindings, ResolverOptions, Template};
use dhlrs_store::{
    BACKLOG_BYTES_MAX, Check, DeriveError, Derived, Forward, ForwardMode, GOSSIP_INTERVAL_MS,
    IndexedField, Inputs, Limits, Mirroring, OutletOptions,
};
use dhlrs_wire::access::JoinedStore;

use crate::config::store_kind::StoreKind;
use crate::error::{NodeError, NodeErrorKind};

/// The configuration of one store. The node reports invalid options when it starts.
///
/// ```
/// # use dhlrs_node as dhlrs;
/// use dhlrs::StoreOptions;
///
/// let orders = StoreOptions::owned("orders")
///     .resolve("customers.*", "crm/main/people/{id}", 60_000)
///     .forward("done.**", "archive/main/orders/2026");
/// ```
#[derive(Debug)]
pub struct StoreOptions {
    pub(crate) name: Result<StoreName, NodeError>,
    pub(crate) kind: StoreKind,
    pub(crate) gossip_interval_ms: u64,
    pub(crate) gossip_bytes_per_s: Option<u64>,
    pub(crate) authors_max: Option<usize>,
    pub(crate) continues_feed: bool,
    /// Whether a replica refuses writes.
    pub(crate) is_read_only: bool,
    pub(crate) root: Option<PublicKey>,
    pub(crate) retains_all: bool,
    pub(crate) fetches_attachments: bool,
    pub(crate) shares_principals: bool,
    pub(crate) in_memory: bool,
    /// `None`: each write is synced before it is acknowledged.
    pub(crate) sync_within_ms: Option<u64>,
    pub(crate) bindings: Bindings,
    pub(crate) forwards: Vec<Forward>,
    /// The modes of the forwards, the bound of a backlog, and the spool of a strong store.
    pub(crate) outlets: OutletOptions,
    /// The given or saved limit of each backlog, which replaces the default in `outlets`.
    pub(crate) backlog_bytes_max: Option<u64>,
    pub(crate) pace: Option<NonZeroU64>,
    /// Each published pattern, with the URL of the topic that receives its changes.
    pub(crate) publications: Vec<(Pattern, String)>,
    /// The URL of each consumed topic, with the pattern of the paths that its commands may write.
    pub(crate) consumed: Vec<(Pattern, String)>,
    /// The URLs of topics through which replicas exchange events.
    pub(crate) topics: Vec<String>,
    pub(crate) derived: Vec<Derived>,
    pub(crate) indexes: Vec<IndexedField>,
    pub(crate) checks: Vec<Check>,
    #[cfg(feature = "replicated")]
    pub(crate) views: Vec<KindView>,
    pub(crate) policies: Policies,
    pub(crate) limits: Limits,
    pub(crate) blob_bytes_max: Option<u64>,
    pub(crate) all_blob_bytes_max: Option<u64>,
    /// The first configuration error.
    pub(crate) mistake: Option<NodeError>,
}

impl StoreOptions {
    /// A store that this process owns, and that other processes access remotely. It is durable if the node has a data
    /// directory.
    #[must_use]
    pub fn owned(name: &str) -> Self {
        Self::of(name, StoreKind::Owned)
    }

    /// An eventually consistent store (a CRDT), with a replica in every process that opens it under this name. Each replica
    /// accepts writes, even offline. Replicas relay each other's writes and converge to the same state. The store is durable
    /// if the node has a data directory.
    ///
    /// Without a [`root`](Self::root), every process that is linked with a replica may write, no writer can be revoked,
    /// and the whole history is kept.
    #[must_use]
    pub fn replicated(name: &str) -> Self {
        Self::of(name, StoreKind::Replicated)
    }

    /// A store whose bag nodes are derived by rules from the other stores of this process. Its bag node `rules` contains the
    /// rule set. If `text` has changed since the last start, it replaces that bag node. Otherwise, any rule set that was
    /// written there since stays in effect.
    ///
    /// ```
    /// # use dhlrs_node as dhlrs;
    /// use dhlrs::StoreOptions;
    ///
    /// let alarms = StoreOptions::rules("alarms", r#"
    ///     fact Well(level: number, place)  at "field/wells.{well}"
    ///     fact Dry(well, place)            key well
    ///     rule "dry"
    ///     when w: Well(level < 2)
    ///     then emit Dry(well: w.well, place: w.place)
    /// "#);
    /// ```
    #[must_use]
    pub fn rules(name: &str, text: &str) -> Self {
        let kind = StoreKind::Rules {
            #[cfg(feature = "rules")]
            rule_config: dhlrs_store::RuleConfig {
                text: Some(text.to_owned()),
                ..Default::default()
            },
        };
        Self::of(name, kind)
    }

    /// Opens the store with this name in the data directory, whatever its kind. If there is none, creates an owned store.
    #[doc(hidden)]
    #[must_use]
    pub fn found(name: &str) -> Self {
        Self::of(name, StoreKind::Stored)
    }

    /// A strong store of a cluster. It does nothing until a Raft group drives its [`StrongPort`](crate::StrongPort).
    #[doc(hidden)]
    #[must_use]
    pub fn strong(name: &str, cluster: ClusterNames) -> Self {
        Self {
            in_memory: true,
            ..Self::of(name, StoreKind::Strong(cluster))
        }
    }

    /// Makes the store a replica of the inviter's store. `None`: the options specify another kind or root key.
    #[doc(hidden)]
    #[must_use]
    pub fn joined(self, store: &JoinedStore) -> Option<Self> {
        let fits = matches!(self.kind, StoreKind::Stored | StoreKind::Replicated)
            && (self.root.is_none() || self.root == store.root);
        fits.then(|| Self {
            kind: StoreKind::Replicated,
            root: store.root,
            is_read_only: !store.is_writable,
            ..self
        })
    }

    /// Returns each optional feature that these options need, after the kind or the option that needs it.
    #[doc(hidden)]
    pub fn needed_features(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let has_replica_topic = !self.topics.is_empty();
        let others = self.publications.iter().chain(&self.consumed);
        let mut urls = self.topics.iter().chain(others.map(|(_, url)| url));
        let topic_feature = urls.next().map(|url| {
            let scheme = url.split([':', '+']).next();
            let mut brokers = ["nats", "redis", "kafka", "mqtt"].into_iter();
            brokers
                .find(|name| scheme == Some(*name))
                .unwrap_or("topics")
        });
        let needs = [
            matches!(self.kind, StoreKind::Replicated)
                .then_some(("a store of the kind `replicated`", "replicated")),
            matches!(self.kind, StoreKind::Rules { .. })
                .then_some(("a store of the kind `rules`", "rules")),
            self.fetches_attachments
                .then_some(("the option `fetch_attachments`", "replicated")),
            has_replica_topic.then_some(("the option `topic`", "replicated")),
            topic_feature.map(|feature| ("a broker topic", feature)),
        ];
        needs.into_iter().flatten()
    }

    /// # Errors
    ///
    /// The name is invalid.
    #[doc(hidden)]
    pub fn name(&self) -> Result<StoreName, NodeError> {
        self.name.clone()
    }

    /// Whether these are the options of the store with this name.
    #[doc(hidden)]
    #[must_use]
    pub fn has_name(&self, name: &str) -> bool {
        self.name
            .as_ref()
            .is_ok_and(|parsed| parsed.as_str() == name)
    }

    /// A read-only mirror of `MACHINE/PROCESS/STORE[/PATH]`. It follows that source store, and keeps answering reads while
    /// the source is unreachable.
    ///
    /// The mirror contains the stored values and attributes at and below PATH, under the same paths. Until the initial
    /// copy is complete, the mirror refuses reads as `Unavailable`, and its [`snapshot`](crate::StoreHandle::snapshot)
    /// is empty.
    #[must_use]
    pub fn mirror(name: &str, source: &str) -> Self {
        Self::of(name, StoreKind::Stored).change(|options| {
            let what = format!("invalid mirror source address {source:?}");
            options.kind =
                StoreKind::Mirror(Mirroring::of(&source.parse().map_err(mistake(what))?));
            Ok(())
        })
    }

    /// Adds `MACHINE/PROCESS/STORE` as a fallback source. When a request fails, the mirror tries its sources in turn.
    #[must_use]
    pub fn or(self, store: &str) -> Self {
        self.change_mirror(|mirroring| {
            let what = format!("invalid store address {store:?}");
            Ok(mirroring.or(store.parse().map_err(mistake(what))?))
        })
    }

    /// Makes a mirror pause this long after each answer. By default it polls again immediately.
    #[must_use]
    pub fn every_ms(self, pause_ms: u64) -> Self {
        self.change_mirror(|mirroring| Ok(mirroring.every_ms(pause_ms)))
    }

    fn change_mirror(self, change: impl FnOnce(Mirroring) -> Result<Mirroring, NodeError>) -> Self {
        self.change(|options| {
            let no_mirror = || {
                NodeError::new(
                    NodeErrorKind::Config,
                    "only a mirror supports `or` and `every_ms`",
                )
            };
            options.kind = StoreKind::Mirror(change(
                options.kind.mirroring().cloned().ok_or_else(no_mirror)?,
            )?);
            Ok(())
        })
    }

    fn of(name: &str, kind: StoreKind) -> Self {
        let name = name
            .parse()
            .map_err(mistake(format!("{name:?} is not a valid store name")));
        Self {
            name,
            kind,
            gossip_interval_ms: GOSSIP_INTERVAL_MS,
            gossip_bytes_per_s: None,
            authors_max: None,
            continues_feed: false,
            is_read_only: false,
            root: None,
            retains_all: false,
            shares_principals: false,
            fetches_attachments: false,
            in_memory: false,
            sync_within_ms: None,
            bindings: Bindings::new(),
            forwards: Vec::new(),
            pace: None,
            outlets: OutletOptions {
                backlog_bytes_max: BACKLOG_BYTES_MAX,
                modes: Vec::new(),
                records: Vec::new(),
                starting_now: Vec::new(),
                paused: 0,
                spares_unknown: false,
                topics: Vec::new(),
                spool: None,
                spooled: Vec::new(),
                room_bytes: None,
            },
            backlog_bytes_max: None,
            publications: Vec::new(),
            consumed: Vec::new(),
            topics: Vec::new(),
            derived: Vec::new(),
            indexes: Vec::new(),
            checks: Vec::new(),
            #[cfg(feature = "replicated")]
            views: Vec::new(),
            policies: Policies::default(),
            limits: Limits::default(),
            blob_bytes_max: None,
            all_blob_bytes_max: None,
            mistake: None,
        }
    }

    /// Keeps the store in memory, even if the node has a data directory.
    #[must_use]
    pub fn in_memory(mut self) -> Self {
        self.in_memory = true;
        self
    }

    /// Lets an owned store acknowledge a write before it is synced, which happens within this time. This reduces wear
    /// on flash memory. With 0, the default, each write is synced before it is acknowledged.
    ///
    /// A killed process loses nothing. A power cut loses at most the writes of this interval, and the store then begins a new
    /// incarnation. Forwards and publications send only synced revisions. Locks, incoming forwards, consumed commands and the
    /// writes of rules are still acknowledged after the sync.
    #[must_use]
    pub fn sync_within_ms(self, within_ms: u64) -> Self {
        self.change(|options| {
            if !matches!(options.kind, StoreKind::Owned) {
                let message = "only an owned store supports `sync_within_ms`";
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
            options.sync_within_ms = (within_ms > 0).then_some(within_ms);
            Ok(())
        })
    }

    /// Sets the interval in ms at which a replica announces its progress to its neighbours, in addition to sending changes
    /// as they happen. The default is 10,000.
    #[must_use]
    pub fn gossip_interval_ms(mut self, interval_ms: u64) -> Self {
        self.gossip_interval_ms = interval_ms.max(1);
        self
    }

    /// Limits the bytes a second that a replica sends to one neighbour. By default there is no limit. A message is sent
    /// whole, so the rate may be exceeded at the start and after a pause.
    #[must_use]
    pub fn gossip_bytes_per_s(mut self, bytes: u64) -> Self {
        self.gossip_bytes_per_s = Some(bytes.max(1));
        self
    }

    /// Sets the root key, which decides which keys may write to a replicated store and where its history is compacted. The
    /// process with this key maintains the store's control log: see `NodeBuilder::root_key`.
    /// While that process is offline, only grants, evictions and compaction are delayed.
    ///
    /// Stores with the same name but different root keys are different stores.
    #[must_use]
    pub fn root(mut self, key: PublicKey) -> Self {
        self.root = Some(key);
        self
    }

    /// Lets a replica fetch each attached file in the background, one at a time. It retries until a node with the file is
    /// reachable. By default, a replica gets a file only when a caller fetches it.
    #[must_use]
    pub fn fetch_attachments(mut self) -> Self {
        self.fetches_attachments = true;
        self
    }

    /// Exchanges the principals and reasons of writes with the other replicas that have this option, so that the history
    /// of each shows them. Nodes that this node has invited follow its option. By default, only the node that accepted a
    /// write knows them.
    #[must_use]
    pub fn share_principals(mut self) -> Self {
        self.shares_principals = true;
        self
    }

    /// Keeps the whole history of a store with a root key, even when other replicas compact it. The root-key node cannot use
    /// this option.
    #[must_use]
    pub fn retain_all(mut self) -> Self {
        self.retains_all = true;
        self
    }

    /// Limits the feeds of a replicated store without a root. The default is 100,000. Each process
    /// that writes begins a feed. Above the limit, or once a key has 10,000 feeds, a process
    /// continues the last feed of its data directory, and a restored backup has to be started with
    /// `NodeBuilder::restored`. Only a process without an earlier feed is refused.
    #[must_use]
    pub fn authors_max(mut self, feeds: usize) -> Self {
        self.authors_max = Some(feeds.max(1));
        self
    }

    /// Continues the previous process's feed, in a replicated store without a root key. Use it for programs that restart
    /// often, such as once per measurement. The data directory must then never be copied or restored from a backup.
    #[must_use]
    pub fn continues_feed(mut self, continues: bool) -> Self {
        self.continues_feed = continues;
        self
    }

    /// Resolves the bag nodes that match `pattern` by reading the bag node at `address` in another store. `{attribute}`
    /// in the address is replaced by that attribute of the matching bag node. The value is cached for `cache_ms`: 0
    /// disables the cache, and a negative number caches the value until it is invalidated.
    #[must_use]
    pub fn resolve(self, pattern: &str, address: &str, cache_ms: i64) -> Self {
        let options = ResolverOptions {
            cache_time_ms: cache_ms,
            ..ResolverOptions::default()
        };
        self.change(|store| {
            let what = format!("invalid resolver address {address:?}");
            let template = Template::parse(address).map_err(mistake(what))?;
            let resolver = dhlrs_engine::REMOTE_RESOLVER;
            store.add_binding(pattern, resolver, Some(options), Some(template))
        })
    }

    /// Resolves the bag nodes that match `pattern` with the resolver that the node's builder registered under that
    /// name. `options` replace the registered options.
    #[must_use]
    pub fn bind(self, pattern: &str, resolver: &str, options: Option<ResolverOptions>) -> Self {
        self.change(|store| store.add_binding(pattern, resolver, options, None))
    }

    /// Forwards the present values below `pattern` to `address`, and then each change exactly once, even if a process is killed
    /// meanwhile. The steps after the pattern's leading literal steps are appended to the address. The first copy writes only
    /// the data that the target lacks; [`starting_now`](Self::starting_now) leaves it out. Refused changes are retried.
    #[must_use]
    pub fn forward(self, pattern: &str, address: &str) -> Self {
        self.forward_with(pattern, address, ForwardMode::Plain)
    }

    /// Like [`forward`](Self::forward), with a mode. A forward keeps its cursor and its backlog when its mode changes. The
    /// target of an exact forward must not overlap that of another forward of the node.
    #[must_use]
    pub fn forward_with(self, pattern: &str, address: &str, mode: ForwardMode) -> Self {
        self.change(|options| {
            let what = format!("invalid forward pattern {pattern:?}");
            let pattern = pattern.parse().map_err(mistake(what))?;
            let what = format!("invalid forward target address {address:?}");
            let to = address.parse().map_err(mistake(what))?;
            options.forwards.push(Forward { pattern, to });
            options.outlets.modes.push(mode);
            options.outlets.records.push(None);
            Ok(())
        })
    }

    /// Publishes the bag nodes that match `pattern` to a broker topic that any program can read. Values are published
    /// as JSON, keyed by path. The store needs a data directory, and the node needs a
    /// transport that supports topics.
    ///
    /// A topic has one publisher, and reflects the store's content even after either side has lost
    /// data. If the pattern contains `**`, each scalar is a record. Otherwise each matching bag
    /// node, with its descendants, is a record.
    ///
    /// With MQTT, as in `publish("desired.{id}", "mqtt://HOST/dev/{id}/desired")`, each match is one retained message.
    #[must_use]
    pub fn publish(self, pattern: &str, url: &str) -> Self {
        self.change(|options| {
            let what = format!("invalid publication pattern {pattern:?}");
            let pattern = pattern.parse().map_err(mistake(what))?;
            options.publications.push((pattern, url.to_owned()));
            Ok(())
        })
    }

    /// Lets replicas of the store exchange events through the topic of a broker, even if they are never online together.
    /// Each reader of the topic can read the store. Without a [`root`](Self::root), each writer of the topic can write to
    /// the store.
    #[must_use]
    pub fn topic(self, url: &str) -> Self {
        self.change(|options| {
            options.topics.push(url.to_owned());
            Ok(())
        })
    }

    /// Executes the commands that any program writes to the topic of a broker. The key of a record is a path that
    /// matches `pattern`, and the body is the new value as JSON. A record without a body removes the bag node. Each
    /// command is executed once, as one revision, in the order of the topic. A command that can never succeed goes to the dead-letter
    /// topic `TOPIC-refused`, with the reason.
    ///
    /// With `mqtt://HOST/TOPIC`, the levels below `TOPIC` are the labels below the fixed beginning of the pattern. Placeholders
    /// choose the levels, as in `consume("sensors.{id}", "mqtt://HOST/tele/{id}/SENSOR")`. Each message is stored at least once,
    /// with its time of arrival in the attribute `at`.
    #[must_use]
    pub fn consume(self, pattern: &str, url: &str) -> Self {
        self.change(|options| {
            let what = format!("invalid command pattern {pattern:?}");
            let pattern = pattern.parse().map_err(mistake(what))?;
            options.consumed.push((pattern, url.to_owned()));
            Ok(())
        })
    }

    /// Keeps an ordered index on one field of the records in a bag, as in `index("orders.*", "customer.city")`.
    ///
    /// [Searches](crate::StoreHandle::search) of this pattern use the index for `==`, `<`, `<=`, `>` and `>=` with a
    /// constant, and for a sort that begins with the field. The index is local to this process, is built at each start,
    /// and takes 50 to 100 bytes of memory for each record. A store can have up to 64 indexes.
    #[must_use]
    pub fn index(self, pattern: &str, field: &str) -> Self {
        self.change(|options| {
            let field = IndexedField::parse(pattern, field).map_err(mistake("invalid index"))?;
            options.indexes.push(field);
            Ok(())
        })
    }

    /// Refuses each write that leaves a changed record failing this formula, in the language of
    /// [searches](crate::StoreHandle::search). Only owned and strong stores can have checks.
    ///
    /// `$old` is the record before the write, or null if it is new. A removal passes, unless the formula uses `$removed`.
    /// `$user` is the caller, or null for this node's own writes. A step `{name}` of the pattern gives its label to `name`.
    /// A batch skips its edits of a failing record. See [`Error::is_failed_check`](crate::Error::is_failed_check).
    ///
    /// ```
    /// # use dhlrs_node as dhlrs;
    /// let shop = dhlrs::StoreOptions::owned("shop")
    ///     .check("stock.*", "count >= 0")
    ///     .check("orders.*", "$old == null or total == $old.total");
    /// ```
    #[must_use]
    pub fn check(self, pattern: &str, formula: &str) -> Self {
        self.change(|options| {
            let check = Check::parse(pattern, formula).map_err(mistake("invalid check"))?;
            options.checks.push(check);
            Ok(())
        })
    }

    #[doc(hidden)]
    #[must_use]
    pub fn checks(&self) -> &[Check] {
        &self.checks
    }

    /// Defines a derived value at `path`: the result of `compute` for the bag nodes that match the patterns `from`. It is
    /// computed again in each revision that changes one of them. The value is local to this process: it is never logged,
    /// replicated or exported, and is read like any other value. See [`Derived`].
    #[must_use]
    pub fn derived<C: Into<Content>>(
        self,
        path: &str,
        from: impl IntoIterator<Item = impl AsRef<str>>,
        compute: impl Fn(&Inputs<'_>) -> Result<C, DeriveError> + Send + 'static,
    ) -> Self {
        self.change(|options| {
            let derived = Derived::new(path, from, compute);
            options
                .derived
                .push(derived.map_err(mistake("cannot derive a value"))?);
            Ok(())
        })
    }

    /// Registers a reducer for the custom events of a replicated store. The reducer receives the event kinds that it
    /// accepts. The result is read under this name, locally and from other processes; see
    /// [`GetBuilder::reduced_by`](crate::GetBuilder::reduced_by).
    ///
    /// ```
    /// use dhlrs_bag::{Bag, Label};
    /// # use dhlrs_node as dhlrs;
    /// use dhlrs::StoreOptions;
    /// use dhlrs_reducer::{KindReducer, Logged};
    ///
    /// /// The sum of the amounts in all events `till.sale`.
    /// struct Sales;
    ///
    /// impl KindReducer for Sales {
    ///     type State = i64;
    ///
    ///     fn takes(&self, kind: &str) -> bool {
    ///         kind == "till.sale"
    ///     }
    ///
    ///     fn initial(&self) -> i64 {
    ///         0
    ///     }
    ///
    ///     fn apply(&self, sum: &mut i64, _: &Logged, _: &str, payload: &[u8]) {
    ///         let amount = std::str::from_utf8(payload).ok().and_then(|text| text.parse().ok());
    ///         *sum = sum.saturating_add(amount.unwrap_or(0));
    ///     }
    ///
    ///     fn view(&self, sum: &i64, _: Option<&Label>) -> Bag {
    ///         let mut shown = Bag::new();
    ///         let _ = shown.set("sum", *sum);
    ///         shown
    ///     }
    /// }
    ///
    /// let shop = StoreOptions::replicated("shop").reducer("sales", Sales);
    /// // Later: shop.emit("till.sale", "250"), and shop.get("sum").reduced_by("sales").
    /// ```
    #[cfg(feature = "replicated")]
    #[must_use]
    pub fn reducer<R>(self, name: &str, reducer: R) -> Self
    where
        R: KindReducer + Send + 'static,
        R::State: Send,
    {
        self.change(|options| {
            let what = format!("{name:?} is not a valid reducer name");
            let name = name.parse().map_err(mistake(what))?;
            options.views.push(KindView::new(name, reducer));
            Ok(())
        })
    }

    /// Adds a merge policy to a replicated store. [`set_policy`](crate::StoreHandle::set_policy) binds it to paths.
    ///
    /// The function gets two or more different concurrent values, the oldest first. If it returns `None`, panics, or
    /// exceeds the size limit of a value, the bag node is in conflict. The function must not block, and must return
    /// equal results for equal arguments. Give a changed function a new name.
    #[must_use]
    pub fn policy(
        self,
        name: &str,
        function: impl Fn(&[Sibling]) -> Option<Value> + Send + Sync + 'static,
    ) -> Self {
        self.change(|options| {
            if !matches!(options.kind, StoreKind::Replicated) {
                let message =
                    format!("policy {name:?}: only a replicated store supports merge policies");
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
            (options.policies.insert(name, function)).map_err(mistake(format!("policy {name:?}")))
        })
    }

    /// Replaces the limits.
    #[must_use]
    pub fn limits(mut self, limits: Limits) -> Self {
        self.limits = limits;
        self
    }

    /// Limits the bytes of one blob, and of all blobs of the store together. `None` keeps the default. For one blob,
    /// the default is 4 GiB, which is also the maximum. For all blobs, the default is 16 GiB, or 256 MiB for an
    /// in-memory store.
    #[must_use]
    pub fn blob_limits(mut self, one: impl Into<Option<u64>>, all: impl Into<Option<u64>>) -> Self {
        self.blob_bytes_max = one.into();
        self.all_blob_bytes_max = all.into();
        self
    }

    fn add_binding(
        &mut self,
        pattern: &str,
        resolver: &str,
        options: Option<ResolverOptions>,
        address: Option<Template>,
    ) -> Result<(), NodeError> {
        let what = format!("invalid resolver pattern {pattern:?}");
        let pattern = pattern.parse().map_err(mistake(what))?;
        let binding = Binding::new(pattern, resolver).and_then(|binding| match options {
            Some(options) => binding.with_options(options),
            None => Ok(binding),
        });
        let added = binding.and_then(|binding| {
            self.bindings.add(match address {
                Some(address) => binding.with_address(address),
                None => binding,
            })
        });
        added.map_err(mistake(format!("cannot bind resolver {resolver:?}")))
    }

    /// Changes the options. The first error is saved, and reported when the node starts.
    fn change(mut self, change: impl FnOnce(&mut Self) -> Result<(), NodeError>) -> Self {
        if let Err(mistake) = change(&mut self) {
            self.mistake.get_or_insert(mistake);
        }
        self
    }
}

/// Wraps a configuration error in a [`NodeError`] whose message begins with `what`.
fn mistake<E: std::error::Error + Send + Sync + 'static>(
    what: impl Display,
) -> impl FnOnce(E) -> NodeError {
    move |error| NodeError::caused_by(NodeErrorKind::Config, format!("{what}: {error}"), error)
}

/// Supplies default options for a store that is not configured in the builder.
pub type StoreDefaults = std::sync::Arc<dyn Fn(StoreOptions) -> StoreOptions + Send + Sync>;
