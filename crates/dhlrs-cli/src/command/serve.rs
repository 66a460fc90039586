//! The options of `serve`.

use std::{path::PathBuf, time::Duration};

use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, ParsePathErrorKind};

use crate::error::{Failure, FailureKind};
use crate::values::binding::{Allowed, Forward, FunctionOption, Resolve, StoreOption, TopicOption};
use crate::values::check::CheckOption;
use crate::values::duration::parse_duration;
use crate::values::function_settings::{FunctionArgument, FunctionSettings};
use crate::values::index::IndexOption;
use crate::values::size::parse_bytes;
use crate::values::target::NODE_NAME_HINT;
use crate::values::template::{ServedStore, TemplateOption};

/// Arguments of `serve`.
#[derive(Debug, clap::Args)]
pub struct ServeArgs {
    /// The name of this node; by default the saved name, or at the first start HOSTNAME/main
    #[arg(long, value_name = "MACHINE/PROCESS", value_parser = parse_node_name)]
    pub name: Option<NodeName>,
    /// Keeps the stores, the node's key and its set-up in this directory; by default .dhlrs/NAME, or .dhlrs/main without --name
    ///
    /// $DHLRS_DATA replaces `.dhlrs`. The set-up consists of the name, checks, forwards, topics and retention. If a later start
    /// omits such an option, checks and retention stay, and a forward or a topic pauses. See `dhlrs setup`.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Keeps nothing on disk: all data and the node's key are lost when the process exits
    #[arg(long, conflicts_with_all = ["data", "cluster", "join", "restored", "root_key", "keep_history"])]
    pub memory: bool,
    /// Accepts connections at this URL (repeatable); by default ws://127.0.0.1:7411
    ///
    /// Use ws://HOST:PORT, wss://HOST:PORT or tcp://HOST:PORT; port 0 picks a free port. To listen through a broker, use
    /// nats://HOST/REALM/NAME, or the same form with redis:// or kafka://. For a Reticulum mesh, use rns://HOST:PORT with the
    /// address of rnsd. On an rns:// URL, ?mesh=NAME connects to the nodes in range that use the same mesh name, and
    /// ?budget=5kB/h limits the radio traffic.
    #[arg(long, value_name = "URL")]
    pub listen: Vec<String>,
    /// Connects to the node at this URL (repeatable)
    ///
    /// Append ?key=KEY to the URL to connect only if the node has that public key.
    #[arg(long, value_name = "URL")]
    pub connect: Vec<String>,
    /// Opens a store, creating it if necessary (repeatable); by default main
    ///
    /// KIND is one of:
    /// - owned (default): the store exists only on this node.
    /// - replicated: each node that opens a store with this name has a replica. Every
    ///   replica accepts writes, even offline, and connected replicas converge (a CRDT).
    /// - rules:FILE: the store contains the conclusions that the rules in FILE derive from
    ///   this node's other stores.
    /// - mirror:MACHINE/PROCESS/STORE[/PATH]: a read-only copy that follows the given source
    ///   store, and keeps serving reads while the source is unreachable.
    ///
    /// Options for an owned store (at most one):
    /// - memory: keeps the store in memory only.
    /// - sync=DURATION: acknowledges writes immediately, and syncs them to disk within this
    ///   time. A power cut can lose the writes that are not yet synced.
    ///
    /// Options for a replicated store:
    /// - root=KEY: this root key controls which nodes may write. Old history is compacted.
    /// - retain=all: keeps the full history on this node despite compaction.
    /// - attachments=all: downloads every attachment to this node, not only on demand.
    /// - principals=shared: the history shows who wrote at other replicas, and why. Invited
    ///   nodes follow this option, so they see users' names too.
    /// - topic=URL: syncs through this broker topic, for replicas that are never online at
    ///   the same time.
    ///
    /// A NAME that ends in *, as in 'tech-*=replicated', is a template. It creates each store
    /// with that prefix at its first use, and needs --root-key. Its options are attachments=,
    /// principals=, and:
    /// - max=N: the maximum number of stores. The default is 10000.
    /// - policy=PATTERN:NAME: binds a merge policy in each store, as in orders.*.note:text.
    ///
    /// Options for a rule store:
    /// - reacts=NODE: runs reactions only on NODE. `here` means this node, and `none` only
    ///   derives conclusions. Reactions over a replicated store need this option. Over a
    ///   strong store, the default is its leader, which //STORE names.
    /// - pace=N: slows each rule to N calls or cyclic writes per minute. The default is 1000.
    /// - brake=N: halts any rule that exceeds N reactions per minute, instead of slowing it.
    ///
    /// Options for a mirror:
    /// - or=MACHINE/PROCESS/STORE: a fallback source, used if the sources before it fail.
    /// - every=DURATION: waits this long after each response before polling again.
    #[arg(long, value_name = "NAME[=KIND[,OPTION]]", verbatim_doc_comment)]
    pub store: Vec<ServedStore>,
    /// Indexes a field of the records in a bag, to speed up queries (repeatable)
    ///
    /// Queries use the index when they compare the field with a value, or sort by the field. The index is kept in memory, and is
    /// rebuilt at each start.
    #[arg(long, value_name = "STORE/BAG.*:FIELD")]
    pub index: Vec<IndexOption>,
    /// Refuses each write that leaves a matching record failing this formula, e.g. 'main/stock.*: count >= 0' (repeatable)
    ///
    /// The formula is a condition as in a query. `$old` is the record before the write, or null if it is new. A removal passes, unless
    /// the formula uses `$removed`. `$user` is the caller, and a step `{name}` of the pattern gives its label to `name`. The store must
    /// be owned or strong.
    #[arg(long, value_name = "STORE/PATTERN: FORMULA")]
    pub check: Vec<CheckOption>,
    /// How often a replica compares its state with its peers (anti-entropy)
    ///
    /// New changes are sent immediately, regardless of this interval.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = parse_duration, allow_hyphen_values = true)]
    pub gossip_interval: Duration,
    /// Limits the bytes per second that a replicated store sends to each peer, e.g. 2KiB, 1MiB
    ///
    /// By default, there is no limit.
    #[arg(long, value_name = "SIZE", value_parser = parse_bytes)]
    pub gossip_rate: Option<u64>,
    /// Limits the number of feeds in a replicated store without a root key
    ///
    /// A feed is one writer's event log. Each process that writes to the store starts a new feed.
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..))]
    pub authors_max: u32,
    /// Loads the root key from this file, so that this node controls write access to replicated stores
    ///
    /// The node manages grants and compacts history for all stores that have this root key. Replicated stores that it creates
    /// without root= use this key. Only one node at a time may use a root key.
    #[arg(long, value_name = "FILE")]
    pub root_key: Option<PathBuf>,
    /// Allows this key to run the commands `grant`, `revoke` and `evict` from another machine (repeatable)
    ///
    /// The key can also run `control adopt`. An admin of the node does not need --admin.
    #[arg(long, value_name = "KEY", requires = "root_key")]
    pub admin: Vec<PublicKey>,
    /// Compacts history without waiting for nodes that have been offline for this long, e.g. 12h, 30d
    ///
    /// If a node does not acknowledge the latest compaction point within this time, it is evicted as with `dhlrs
    /// evict`. By default, only browsers are evicted, after 30 days.
    #[arg(long, value_name = "DURATION", requires = "root_key", value_parser = parse_duration, allow_hyphen_values = true)]
    pub evict_after: Option<Duration>,
    /// Limits the size of one attachment, e.g. 500KiB, 20MiB; the default and maximum is 4GiB
    #[arg(long, value_name = "SIZE", value_parser = parse_bytes)]
    pub blob_max: Option<u64>,
    /// Limits the total size of a store's attachments; by default 16GiB on disk, or 256MiB in memory
    ///
    /// The quota applies per node, and includes attachments fetched from other nodes.
    #[arg(long, value_name = "SIZE", value_parser = parse_bytes)]
    pub blob_quota: Option<u64>,
    /// Reads options from a TOML file whose keys are the long option names; the command line takes precedence
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Declares that the data directory was restored from a copy not made by `dhlrs backup`
    ///
    /// Each store starts a new incarnation (a new revision history). Use this option only for the first start after the
    /// restore. Also use it for the first start after moving the root key to this machine. A node that holds the root
    /// key then suspends grants, revocations and compaction until you run `dhlrs control adopt` to confirm that its
    /// control log is up to date.
    #[arg(long)]
    pub restored: bool,
    /// Retains old logs, checkpoints and attachments for this long, e.g. 12h, 30d; used by `restore`, `log` and `--at`
    ///
    /// No limit of size applies. Without this option, owned and strong stores keep their log for 7 days, within 256 MiB
    /// for the node, while the disk has room.
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub keep_history: Option<Duration>,
    /// Lets this key connect, read and write (repeatable); if a node name is given, only this key may use the name
    ///
    /// `--allow any` admits every key, and every HTTP caller if there are no tokens.
    #[arg(long, value_name = "KEY[=MACHINE/PROCESS]")]
    pub allow: Vec<Allowed>,
    /// Reads the rights of each key from this access file, and reloads the file when it changes
    ///
    /// Each line is `KEY[=NAME] read|write|admin [nodes] [STORE[/PATH]]...`. A missing file is created with your key as
    /// the first admin, or copied from the leader of a cluster. This option implies --require-auth.
    #[arg(long, value_name = "FILE")]
    pub access: Option<PathBuf>,
    /// Requires a known key or a token from every caller, even from your own programs and the peers of --connect
    ///
    /// Use it if you run a tunnel or a proxy to this node. In a cluster, this option requires $DHLRS_SECRET.
    #[arg(long)]
    pub require_auth: bool,
    /// Relays requests between the peers of --connect, so that each reaches the others with this node's rights
    #[arg(long)]
    pub relay: bool,
    /// Limits the number of links to nodes and clients; a single key can use up to 90 % of the limit
    ///
    /// The default is 30 % of the open-file limit, but at least 1,280 and at most 6,000.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub links_max: Option<u32>,
    /// Limits the memory of all stores, e.g. 512MiB; at the limit, writes that add data are refused
    ///
    /// The process needs up to twice this size, plus 64MiB. On Linux, the default is about half of the lowest bound that
    /// the machine, its cgroup and `ulimit` give.
    #[arg(long, value_name = "SIZE", value_parser = parse_memory)]
    pub memory_max: Option<u64>,
    /// Joins another node, using an invitation from `dhlrs invite`
    ///
    /// The node name, the URL and the stores are saved in the data directory, so later starts do not need this option.
    #[arg(long, value_name = "INVITATION", conflicts_with_all = ["cluster", "root_key"])]
    pub join: Option<String>,
    /// Changes nothing: a link between machines is always encrypted
    #[arg(long, hide = true)]
    pub require_encryption: bool,
    /// Fetches the values of matching bag nodes from another address when they are read (repeatable)
    ///
    /// A value is fetched when it is read, and is cached for SECONDS. Without cache=, every read fetches it again.
    #[arg(long, value_name = "STORE/PATTERN=ADDRESS[,cache=SECONDS]")]
    pub resolve: Vec<Resolve>,
    /// Forwards changes of matching bag nodes to another address (repeatable)
    ///
    /// A new forward first sends the present values that the target lacks. The prefix `from=now,` leaves them out.
    /// With the prefix `exact,`, the target is made identical to the source when the forward first starts and after a
    /// gap (dropped changes). Bag nodes that exist only at the target are then removed. With the prefix `keep,`,
    /// the target keeps the matches that the source removes. A pattern with `**` must name those records, as in
    /// `keep=orders.*,`.
    #[arg(long, value_name = "[exact,|keep,]STORE/PATTERN=ADDRESS")]
    pub forward: Vec<Forward>,
    /// Limits the backlog of unsent changes per forward or publication, e.g. 500MiB; by default 4GiB
    ///
    /// If the backlog exceeds this size or the disk is nearly full, the oldest changes are dropped, and `dhlrs status` reports a
    /// gap. The limit is saved, and stays if a later start omits it.
    #[arg(long, value_name = "SIZE", value_parser = parse_bytes)]
    pub backlog_max: Option<u64>,
    /// Publishes matching bag nodes to a broker topic, for other programs to consume (repeatable)
    ///
    /// Each record contains the path of a bag node and its value as JSON. If the pattern contains **, each individual value is a
    /// separate record. Otherwise a record contains a matching bag node with everything below it.
    ///
    /// With mqtt://, each match is one retained message: 'fleet/desired.{id}=mqtt://localhost/dev/{id}/desired'.
    #[arg(long, value_name = "STORE/PATTERN=URL")]
    pub publish: Vec<TopicOption>,
    /// Consumes write commands from a broker topic, and applies them to the store (repeatable)
    ///
    /// A command is a record that contains the path of a matching bag node and its new value as JSON. A record without a value
    /// removes the bag node. Each value gets its time of arrival in the attribute `at`, so an equal reading is a change too.
    ///
    /// With mqtt://HOST/TOPIC, each message below TOPIC is stored, and its levels are the labels:
    /// 'plant/devices.*=mqtt://localhost/zigbee2mqtt'. Placeholders choose the levels:
    /// 'plant/sensors.{id}=mqtt://localhost/tele/{id}/SENSOR'.
    #[arg(long, value_name = "STORE/PATTERN=URL")]
    pub consume: Vec<TopicOption>,
    /// Changes nothing: each consumed value gets its time of arrival
    #[arg(long, hide = true)]
    pub stamp: bool,
    /// Registers a program or a URL as a function that rules can call (repeatable)
    ///
    /// Each call is passed as JSON: to a program on stdin, and to a URL in a POST request. A call may be delivered more
    /// than once. Retries carry the same `key`, so the function can detect duplicates.
    ///
    /// With mqtt://HOST/TOPIC, each call is a message, and arguments fill the {…} of the topic.
    ///
    /// The calls of any other function wait for workers, which fetch them over --http.
    #[arg(long, value_name = "NAME=PROGRAM|URL")]
    pub function: Vec<FunctionOption>,
    /// Sets the call options of a function, e.g. sms:timeout=20s,tries=3 (repeatable)
    ///
    /// `timeout=DURATION` limits each attempt; the default is 5m. `tries=N` gives up after N attempts instead of retrying for a
    /// day. `expires=DURATION` gives up on a call of that age. `at-once=N` limits the number of concurrent calls. `ordered` starts a
    /// call only after all earlier calls have finished.
    #[arg(long, value_name = "NAME:OPTION,…")]
    pub function_options: Vec<FunctionSettings>,
    /// Passes an extra argument to a function's program, without shell expansion (repeatable)
    #[arg(long, value_name = "NAME:ARGUMENT")]
    pub function_arg: Vec<FunctionArgument>,
    /// Reads the credentials for brokers and functions from this TOML file
    ///
    /// The file contains one table per server.
    #[arg(long, value_name = "FILE")]
    pub credentials: Option<PathBuf>,
    /// The PEM certificate chain for wss:// listeners and --http
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    pub tls_cert: Option<PathBuf>,
    /// The PEM private key for wss:// listeners and --http
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    pub tls_key: Option<PathBuf>,
    /// Trusts only the certificate authorities in this PEM file, for wss:// and brokers
    ///
    /// Calls to https:// functions trust the system's certificate authorities as well as those in this file.
    #[arg(long, value_name = "FILE")]
    pub tls_ca: Option<PathBuf>,
    /// Stops when stdin is closed, for example because the parent process has exited
    #[arg(long, hide = true)]
    pub until_stdin_ends: bool,
    /// The HTTP options.
    #[command(flatten)]
    pub web: super::HttpArgs,
    /// The cluster options.
    #[command(flatten)]
    pub member: super::MemberArgs,
}

pub(super) fn parse_node_name(text: &str) -> Result<NodeName, Failure> {
    text.parse().map_err(|cause: dhlrs_path::ParsePathError| {
        let why = match cause.kind() {
            ParsePathErrorKind::Incomplete => {
                "a node's name must have two parts: MACHINE/PROCESS".to_owned()
            }
            _ => cause.to_string(),
        };
        Failure::new(FailureKind::Usage, why)
            .hint(NODE_NAME_HINT)
            .caused_by(cause)
    })
}

fn parse_memory(text: &str) -> Result<u64, Failure> {
    match parse_bytes(text)? {
        bytes if bytes >= 1 << 20 => Ok(bytes),
        _ => Err(Failure::new(FailureKind::Usage, "expected at least 1MiB")
            .hint("write a number with its unit: 512MiB, 4GiB")),
    }
}

impl ServeArgs {
    pub(crate) fn stores(&self) -> impl Iterator<Item = &StoreOption> + Clone {
        self.store.iter().filter_map(|served| match served {
            ServedStore::One(store) => Some(&**store),
            ServedStore::Template(_) => None,
        })
    }

    pub(crate) fn templates(&self) -> impl Iterator<Item = &TemplateOption> {
        self.store.iter().filter_map(|served| match served {
            ServedStore::One(_) => None,
            ServedStore::Template(template) => Some(template),
        })
    }
}
