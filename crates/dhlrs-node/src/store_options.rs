//! What a store is told when its node is built.

use std::fmt::Display;

use dhlrs_bag::{Content, Value};
use dhlrs_engine::ClusterNames;
use dhlrs_identity::PublicKey;
use dhlrs_path::{Pattern, StoreName};
use dhlrs_policy::{Policies, Sibling};
use dhlrs_reducer::{KindReducer, KindView};
use dhlrs_resolver::{Binding, Bindings, ResolverOptions, Template};
use dhlrs_store::{
    Authority, DeriveError, Derived, Forward, GOSSIP_INTERVAL_MS, Inputs, Limits, Mirroring, Ruling,
};

use crate::error::{NodeError, NodeErrorKind};

/// How a store of a node is made. Mistakes are told when the node starts.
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
    /// `None`: what the data directory says.
    pub(crate) authority: Option<Authority>,
    pub(crate) gossip_interval_ms: u64,
    pub(crate) gossip_bytes_per_s: Option<u64>,
    pub(crate) authors_max: Option<usize>,
    pub(crate) continues_feed: bool,
    pub(crate) root: Option<PublicKey>,
    pub(crate) retains_all: bool,
    pub(crate) in_memory: bool,
    pub(crate) bindings: Bindings,
    pub(crate) forwards: Vec<Forward>,
    /// Patterns and the URLs of topics that their changes go to.
    pub(crate) publications: Vec<(Pattern, String)>,
    /// Patterns and the URLs of topics whose commands may write there.
    pub(crate) consumed: Vec<(Pattern, String)>,
    /// The URLs of topics in which replicas meet.
    pub(crate) topics: Vec<String>,
    pub(crate) derived: Vec<Derived>,
    pub(crate) views: Vec<KindView>,
    pub(crate) policies: Policies,
    /// What makes a store that follows rules.
    pub(crate) ruling: Option<Ruling>,
    /// The strong store whose leader reacts for the rules.
    pub(crate) leader_of: Option<StoreName>,
    pub(crate) mirroring: Option<Mirroring>,
    /// The cluster of a strong store. `None`: the store is not strong.
    pub(crate) cluster: Option<ClusterNames>,
    pub(crate) limits: Limits,
    pub(crate) blob_bytes_max: Option<u64>,
    pub(crate) all_blob_bytes_max: Option<u64>,
    /// The first mistake.
    pub(crate) mistake: Option<NodeError>,
}

impl StoreOptions {
    /// A store that this process alone has, and that others reach by messages. It is durable if the
    /// node has a data directory.
    #[must_use]
    pub fn owned(name: &str) -> Self {
        Self::of(name, Some(Authority::Owned))
    }

    /// A store of which every process that opens it under this name holds a copy. Each writes whether or
    /// not it reaches others, what one has written travels on through whomever it meets, and all end
    /// equal. Durable if the node has a data directory.
    ///
    /// Without a [`root`](Self::root) whoever is linked with one of its processes may write, nobody can be shut out, and its
    /// history is kept whole.
    #[must_use]
    pub fn replicated(name: &str) -> Self {
        Self::of(name, Some(Authority::Replicated))
    }

    /// A store whose nodes rules make, from what other stores of this process hold. Its node `rules` has the text: `text`, if
    /// that is another one than at the last start, else whatever was written there since.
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
        let ruling = Ruling {
            text: Some(text.to_owned()),
            ..Ruling::default()
        };
        Self {
            ruling: Some(ruling),
            ..Self::of(name, None)
        }
    }

    /// Names the process that carries out what the [`rules`](Self::rules) want done. Copies of a replicated store lead to the
    /// same wishes everywhere, so with one of those somebody has to be named; otherwise it is this process.
    ///
    /// With `//STORE`, all members of that strong store run the rules, and its leader reacts.
    #[must_use]
    pub fn reacts(mut self, process: &str) -> Self {
        self.leader_of = None;
        if let Some(store) = process.strip_prefix("//") {
            return self.change_rules(|_| Ok(())).change(|own| {
                let what = format!("{store:?} is not a store name");
                own.leader_of = Some(store.parse().map_err(mistake(what))?);
                Ok(())
            });
        }
        self.change_rules(|own| {
            let what = format!("{process:?} is not a process name");
            own.reacts = Some(process.parse().map_err(mistake(what))?);
            Ok(())
        })
    }

    /// The brake: a rule reacts no more once so many of its matches are due, or have reacted within a minute. 1,000 unless it
    /// is told otherwise.
    #[must_use]
    pub fn brake(self, reactions_max: u64) -> Self {
        self.change_rules(|own| {
            own.reactions_max = Some(reactions_max);
            Ok(())
        })
    }

    /// Adds a function that the [`rules`](Self::rules) can use in their conditions. It must give equal results for equal
    /// arguments.
    #[must_use]
    pub fn pure(
        self,
        name: &str,
        function: impl Fn(&[Value]) -> Value + Send + Sync + 'static,
    ) -> Self {
        self.change_rules(|own| {
            own.functions = std::mem::take(&mut own.functions).pure(name, function);
            Ok(())
        })
    }

    /// A store of the kind that the data directory has under this name. A new one is owned.
    #[doc(hidden)]
    #[must_use]
    pub fn found(name: &str) -> Self {
        Self::of(name, None)
    }

    /// A strong store of a cluster. It does nothing until a Raft group drives its [`StrongPort`](crate::StrongPort).
    #[doc(hidden)]
    #[must_use]
    pub fn strong(name: &str, cluster: ClusterNames) -> Self {
        Self {
            cluster: Some(cluster),
            in_memory: true,
            ..Self::of(name, None)
        }
    }

    /// Whether these are the options of the store with this name.
    #[doc(hidden)]
    #[must_use]
    pub fn has_name(&self, name: &str) -> bool {
        self.name.as_ref().is_ok_and(|own| own.as_str() == name)
    }

    /// A read-only copy of `MACHINE/PROCESS/STORE[/PATH]`. It follows its original, and answers while that is away.
    ///
    /// It has the stored values and attributes at and below PATH, under the same paths. Until it has its first copy, it
    /// refuses reads as `Unavailable`, and its [`snapshot`](crate::StoreHandle::snapshot) is empty.
    #[must_use]
    pub fn mirror(name: &str, original: &str) -> Self {
        Self::of(name, None).change(|own| {
            let what = format!("{original:?} is not an address to mirror");
            own.mirroring = Some(Mirroring::of(&original.parse().map_err(mistake(what))?));
            Ok(())
        })
    }

    /// Adds `MACHINE/PROCESS/STORE` to the stores that a mirror asks in turn when a request fails.
    #[must_use]
    pub fn or(self, store: &str) -> Self {
        self.change_mirror(|own| {
            let what = format!("{store:?} is not the address of a store");
            Ok(own.or(store.parse().map_err(mistake(what))?))
        })
    }

    /// Lets a mirror wait so long after each answer. By default it asks again at once.
    #[must_use]
    pub fn every_ms(self, pause_ms: u64) -> Self {
        self.change_mirror(|own| Ok(own.every_ms(pause_ms)))
    }

    fn change_mirror(self, change: impl FnOnce(Mirroring) -> Result<Mirroring, NodeError>) -> Self {
        self.change(|own| {
            let no_mirror = || {
                NodeError::new(
                    NodeErrorKind::Config,
                    "only a mirror has `or` and `every_ms`",
                )
            };
            own.mirroring = Some(change(own.mirroring.take().ok_or_else(no_mirror)?)?);
            Ok(())
        })
    }

    fn of(name: &str, authority: Option<Authority>) -> Self {
        let name = name
            .parse()
            .map_err(mistake(format!("{name:?} is not a store name")));
        Self {
            name,
            authority,
            gossip_interval_ms: GOSSIP_INTERVAL_MS,
            gossip_bytes_per_s: None,
            authors_max: None,
            continues_feed: false,
            root: None,
            retains_all: false,
            in_memory: false,
            bindings: Bindings::new(),
            forwards: Vec::new(),
            publications: Vec::new(),
            consumed: Vec::new(),
            topics: Vec::new(),
            derived: Vec::new(),
            views: Vec::new(),
            policies: Policies::default(),
            ruling: None,
            leader_of: None,
            mirroring: None,
            cluster: None,
            limits: Limits::default(),
            blob_bytes_max: None,
            all_blob_bytes_max: None,
            mistake: None,
        }
    }

    /// Keeps the store in memory, though the node has a data directory.
    #[must_use]
    pub fn in_memory(mut self) -> Self {
        self.in_memory = true;
        self
    }

    /// How often a replicated store says to its neighbours how far it is, besides what it tells them as it
    /// happens: 10,000 ms unless it is told otherwise.
    #[must_use]
    pub fn gossip_interval_ms(mut self, interval_ms: u64) -> Self {
        self.gossip_interval_ms = interval_ms.max(1);
        self
    }

    /// What a replicated store sends to one neighbour a second at most, in bytes: as much as there is unless it is told
    /// otherwise. A message goes out whole, so that at first, and after a pause, some more may go.
    #[must_use]
    pub fn gossip_bytes_per_s(mut self, bytes: u64) -> Self {
        self.gossip_bytes_per_s = Some(bytes.max(1));
        self
    }

    /// Names the key that decides who writes to a replicated store, and where its history is compacted: the process that
    /// has it keeps the store's control log, see [`NodeBuilder::root_key`](crate::NodeBuilder::root_key). While that one is
    /// away everything goes on but grants, evictions and compaction.
    ///
    /// Stores of one name with different roots are different stores.
    #[must_use]
    pub fn root(mut self, key: PublicKey) -> Self {
        self.root = Some(key);
        self
    }

    /// Keeps the whole history of a store with a root, though the others compact it. The process with the root's key
    /// cannot.
    #[must_use]
    pub fn retain_all(mut self) -> Self {
        self.retains_all = true;
        self
    }

    /// How many feeds a replicated store without a root keeps: 100,000 unless it is told otherwise. Each process that writes
    /// begins one. Above that, or with 10,000 of one key, a process continues the last feed of its data directory, and a
    /// restored backup has to be started as [`restored`](crate::NodeBuilder::restored). Only a process without an earlier feed
    /// is refused.
    #[must_use]
    pub fn authors_max(mut self, feeds: usize) -> Self {
        self.authors_max = Some(feeds.max(1));
        self
    }

    /// Continues the feed of the process before, in a replicated store without a root: for programs that start for each
    /// measurement. It promises that the data directory is never restored from a backup or copied.
    #[must_use]
    pub fn continues_feed(mut self, continues: bool) -> Self {
        self.continues_feed = continues;
        self
    }

    /// Reads the values of the nodes that match `pattern` from the node at `address`, which is in
    /// another store; `{attribute}` there is an attribute of the node. What was read is kept for
    /// `cache_ms`: 0 reads it every time, below 0 keeps it until it is invalidated.
    #[must_use]
    pub fn resolve(self, pattern: &str, address: &str, cache_ms: i64) -> Self {
        let options = ResolverOptions {
            cache_time_ms: cache_ms,
            ..ResolverOptions::default()
        };
        self.change(|own| {
            let what = format!("{address:?} is not an address to resolve from");
            let template = Template::parse(address).map_err(mistake(what))?;
            let resolver = dhlrs_engine::REMOTE_RESOLVER;
            own.add_binding(pattern, resolver, Some(options), Some(template))
        })
    }

    /// Resolves the nodes that match `pattern` by the resolver that the node's builder registered
    /// under that name. `options` replace the registered ones.
    #[must_use]
    pub fn bind(self, pattern: &str, resolver: &str, options: Option<ResolverOptions>) -> Self {
        self.change(|own| own.add_binding(pattern, resolver, options, None))
    }

    /// Sends each change below `pattern` on to `address`, once, whatever is killed meanwhile. What
    /// follows the pattern's literal leading steps is added to the address.
    #[must_use]
    pub fn forward(self, pattern: &str, address: &str) -> Self {
        self.change(|own| {
            let what = format!("{pattern:?} is not a pattern to forward");
            let pattern = pattern.parse().map_err(mistake(what))?;
            let what = format!("{address:?} is not an address to forward to");
            let to = address.parse().map_err(mistake(what))?;
            own.forwards.push(Forward { pattern, to });
            Ok(())
        })
    }

    /// Publishes the nodes that match `pattern` in the topic of a broker, for any program: their values as JSON, under their
    /// paths. The store needs a data directory, and the node a [`transport`](crate::NodeBuilder::transport) that has topics.
    ///
    /// A topic has one publisher and shows the same as the store, also after either has lost data. With a `**` in the
    /// pattern each scalar is a record; otherwise a node is, with all that is in it.
    #[must_use]
    pub fn publish(self, pattern: &str, url: &str) -> Self {
        self.change(|own| {
            let what = format!("{pattern:?} is not a pattern to publish");
            let pattern = pattern.parse().map_err(mistake(what))?;
            own.publications.push((pattern, url.to_owned()));
            Ok(())
        })
    }

    /// Lets replicas of the store meet in the topic of a broker, though they are never online together. Whoever reads the topic
    /// reads the store; without a [`root`](Self::root), whoever writes to it writes the store.
    #[must_use]
    pub fn topic(self, url: &str) -> Self {
        self.change(|own| {
            own.topics.push(url.to_owned());
            Ok(())
        })
    }

    /// Carries out the commands that any program writes to the topic of a broker: the key of a record is a path that matches
    /// `pattern`, the body its new value as JSON, and a record without a body removes it. Each command is carried out once,
    /// in the order of the topic. One that never can be goes to the topic `TOPIC-refused`, with the reason.
    #[must_use]
    pub fn consume(self, pattern: &str, url: &str) -> Self {
        self.change(|own| {
            let what = format!("{pattern:?} is not a pattern for commands");
            let pattern = pattern.parse().map_err(mistake(what))?;
            own.consumed.push((pattern, url.to_owned()));
            Ok(())
        })
    }

    /// Shows at `path` what `compute` makes of the nodes that fit the patterns `from`, and computes
    /// it again in the same revision in which one of them changes. It is this process's own: never
    /// logged, sent or exported, and read like any other value. See [`Derived`].
    #[must_use]
    pub fn derived<C: Into<Content>>(
        self,
        path: &str,
        from: impl IntoIterator<Item = impl AsRef<str>>,
        compute: impl Fn(&Inputs<'_>) -> Result<C, DeriveError> + Send + 'static,
    ) -> Self {
        self.change(|own| {
            let derived = Derived::new(path, from, compute);
            own.derived
                .push(derived.map_err(mistake("cannot derive a value"))?);
            Ok(())
        })
    }

    /// Reduces the events of a replicated store that are not about its tree, as far as `reducer` takes their kinds.
    /// What they come to is read under this name, here and from other processes; see
    /// [`GetBuilder::reduced_by`](crate::GetBuilder::reduced_by).
    ///
    /// ```
    /// use dhlrs_bag::{Bag, Label};
    /// # use dhlrs_node as dhlrs;
    /// use dhlrs::StoreOptions;
    /// use dhlrs_reducer::{KindReducer, Logged};
    ///
    /// /// What all tills have taken, of events `till.sale` that say an amount.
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
    #[must_use]
    pub fn reducer<R>(self, name: &str, reducer: R) -> Self
    where
        R: KindReducer + Send + 'static,
        R::State: Send,
    {
        self.change(|own| {
            let what = format!("{name:?} is not a reducer name");
            let name = name.parse().map_err(mistake(what))?;
            own.views.push(KindView::new(name, reducer));
            Ok(())
        })
    }

    /// Adds a merge policy to a replicated store. [`set_policy`](crate::StoreHandle::set_policy) binds it to paths.
    ///
    /// The function gets two or more different concurrent values, the oldest first. If it returns `None`, panics, or exceeds
    /// the limit of a value, the bag node is in conflict. It must not block, and must give equal results for equal
    /// arguments. Give a changed function a new name.
    #[must_use]
    pub fn policy(
        self,
        name: &str,
        function: impl Fn(&[Sibling]) -> Option<Value> + Send + Sync + 'static,
    ) -> Self {
        self.change(|own| {
            if own.authority != Some(Authority::Replicated) {
                let message =
                    format!("policy {name:?}: only a replicated store has merge policies");
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
            (own.policies.insert(name, function)).map_err(mistake(format!("policy {name:?}")))
        })
    }

    /// Replaces the limits.
    #[must_use]
    pub fn limits(mut self, limits: Limits) -> Self {
        self.limits = limits;
        self
    }

    /// The bytes that one blob may have, and all blobs of the store together. `None` leaves what is usual: 4 GiB,
    /// which is also the most, and 16 GiB; for a store in memory 256 MiB in all.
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
        let what = format!("{pattern:?} is not a pattern to resolve");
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

    fn change_rules(self, change: impl FnOnce(&mut Ruling) -> Result<(), NodeError>) -> Self {
        self.change(|own| match &mut own.ruling {
            Some(ruling) => change(ruling),
            None => {
                let message = "only a store that was made by `rules` has options for rules";
                Err(NodeError::new(NodeErrorKind::Config, message))
            }
        })
    }

    /// Changes the options, or keeps the first mistake until the node starts.
    fn change(mut self, change: impl FnOnce(&mut Self) -> Result<(), NodeError>) -> Self {
        if let Err(mistake) = change(&mut self) {
            self.mistake.get_or_insert(mistake);
        }
        self
    }
}

/// Makes the cause of a mistake a [`NodeError`] that begins with `what`.
fn mistake<E: std::error::Error + Send + Sync + 'static>(
    what: impl Display,
) -> impl FnOnce(E) -> NodeError {
    move |error| NodeError::caused_by(NodeErrorKind::Config, format!("{what}: {error}"), error)
}
