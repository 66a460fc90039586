//! The configuration of one member of a cluster.

pub(crate) mod directory;
pub(crate) mod local;
pub(crate) mod reporter;
pub(crate) mod secret;

use std::fmt;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::formats::read_lines;
use dhlrs_node::{NodeBuilder, StoreOptions};
use dhlrs_raft::{CHECKPOINT_BYTES_MIN, ELECTION_TIMEOUT, VOTERS_MAX};
use dhlrs_storage::MemoryVfs;
use serde::Deserialize;

use crate::config::reporter::Reporter;
use crate::error::ClusterError;

/// The maximum number of shards in a cluster.
pub const SHARDS_MAX: usize = 16;
/// The maximum size of a configuration file.
const CONFIG_BYTES_MAX: usize = 1 << 20;
const DEFAULT_SIZE: usize = 3;
/// The session timeout at the default election timeout.
const DEFAULT_SESSION_TIMEOUT: Duration = Duration::from_secs(10);
const ELECTION_TIMEOUTS: RangeInclusive<Duration> =
    Duration::from_millis(300)..=Duration::from_secs(60);
/// The allowed drain timeouts. The minimum is the default.
const DRAIN_TIMEOUTS: RangeInclusive<Duration> =
    Duration::from_secs(3)..=Duration::from_secs(24 * 60 * 60);
const SESSION_TIMEOUT_MIN: Duration = Duration::from_millis(100);
const SESSION_TIMEOUT_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// The cluster name that is used if no name is configured.
pub(crate) const DEFAULT_NAME: &str = "default";

/// The configuration of one member. All members of a cluster need the same name, secret, shards and election timeout.
///
/// | option | default |
/// |---|---|
/// | [`peers`](Self::peers) | `$DHLRS_PEERS`, with commas; else the ports 7421 to 7436 of 127.0.0.1 |
/// | [`size`](Self::size) | `$DHLRS_SIZE`; else 3 |
/// | [`secret`](Self::secret) | `$DHLRS_SECRET`; else none, which confines the cluster to one machine |
/// | [`other_secret`](Self::other_secret) | `$DHLRS_OTHER_SECRET`; else none |
/// | [`data`](Self::data) | `$DHLRS_DATA`; else `.dhlrs` |
/// | [`listen`](Self::listen) | `$DHLRS_LISTEN`; else the first address of the peers that is free here |
#[must_use = "a configuration does nothing until `Cluster::new` takes it"]
pub struct ClusterConfig {
    pub(crate) name: String,
    peers: Option<Vec<String>>,
    size: Option<usize>,
    secret: Option<String>,
    other_secret: Option<String>,
    data: Option<PathBuf>,
    listen: Option<String>,
    /// An in-memory disk. `None`: the real file system is used.
    pub(crate) disk: Option<MemoryVfs>,
    session_timeout: Option<Duration>,
    pub(crate) election_timeout: Duration,
    pub(crate) drain_timeout: Duration,
    pub(crate) never_votes: bool,
    pub(crate) requires_auth: bool,
    pub(crate) history: Option<Duration>,
    pub(crate) memory_bytes_max: Option<u64>,
    /// Whether the member neither listens nor dials, and ignores the environment.
    pub(crate) is_isolated: bool,
    pub(crate) shards: usize,
    pub(crate) checkpoint_bytes_min: u64,
    pub(crate) extend_node: Box<dyn FnOnce(NodeBuilder) -> NodeBuilder + Send + Sync>,
    pub(crate) extend_store: Box<dyn Fn(StoreOptions) -> StoreOptions + Send + Sync>,
    pub(crate) reporter: Reporter,
}

/// The options of a [`ClusterConfig`] whose defaults depend on the environment, or on other options.
pub(crate) struct Settings {
    /// The configured peers. `None`: peers are expected at the default ports of this machine.
    pub(crate) peers: Option<Vec<String>>,
    pub(crate) size: usize,
    pub(crate) session_timeout: Duration,
    pub(crate) secret: Option<String>,
    pub(crate) other_secret: Option<String>,
    pub(crate) data: PathBuf,
    pub(crate) listen: Option<String>,
}

impl ClusterConfig {
    /// Creates the default configuration for the cluster with this name. The strong store gets the same name.
    ///
    /// Without peers or a secret, the cluster `default` admits only programs with the same [`data`](Self::data) directory.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            peers: None,
            size: None,
            secret: None,
            other_secret: None,
            data: None,
            listen: None,
            disk: None,
            session_timeout: None,
            election_timeout: ELECTION_TIMEOUT,
            drain_timeout: *DRAIN_TIMEOUTS.start(),
            never_votes: false,
            requires_auth: false,
            history: None,
            memory_bytes_max: None,
            is_isolated: false,
            shards: 1,
            checkpoint_bytes_min: CHECKPOINT_BYTES_MIN,
            extend_node: Box::new(|builder| builder),
            extend_store: Box::new(|options| options),
            reporter: Reporter::default(),
        }
    }

    /// The configuration of [`Cluster::for_test`](crate::Cluster::for_test), for a test that needs a name or further options.
    pub fn for_test(name: impl Into<String>) -> Self {
        Self {
            is_isolated: true,
            reporter: Reporter::Test,
            ..Self::new(name).size(1).in_memory()
        }
    }

    /// Reads `name`, `size` and the `addr` of each `[[nodes]]` from a TOML file. With fewer than three nodes, `size`
    /// defaults to the number of nodes. Without a name, the cluster is called `default`.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) if the file cannot be read, or has an unknown key.
    pub fn from_file(path: impl AsRef<Path>) -> Result<Self, ClusterError> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct File {
            name: Option<String>,
            size: Option<usize>,
            #[serde(default)]
            nodes: Vec<Node>,
        }
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Node {
            addr: String,
            /// Ignored, because members generate their own ids.
            #[serde(default, rename = "id")]
            _id: Option<serde::de::IgnoredAny>,
        }

        let path = path.as_ref();
        let wrong =
            |why: &dyn fmt::Display| ClusterError::config(format!("{}: {why}", path.display()));
        let input = std::fs::File::open(path).map_err(|error| wrong(&error))?;
        let text = read_lines(input, None, CONFIG_BYTES_MAX).map_err(|error| wrong(&error))?;
        let file: File = toml::from_str(&text).map_err(|error| wrong(&error))?;
        let peers: Vec<String> = file.nodes.into_iter().map(|node| node.addr).collect();
        if let Some((_, twice)) =
            (peers.iter().enumerate()).find(|(at, addr)| peers[..*at].contains(addr))
        {
            return Err(wrong(&format!("two nodes have the same address {twice}")));
        }
        let few = Some(peers.len()).filter(|nodes| (1..DEFAULT_SIZE).contains(nodes));
        Ok(Self {
            size: file.size.or(few),
            peers: Some(peers).filter(|peers| !peers.is_empty()),
            ..Self::new(file.name.unwrap_or_else(|| DEFAULT_NAME.to_owned()))
        })
    }

    /// Sets the addresses of the members. Each peer is `HOST:PORT`, a URL, a DNS name, or `LABEL.local` for the LAN.
    pub fn peers(mut self, peers: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.peers = Some(peers.into_iter().map(Into::into).collect());
        self
    }

    /// Sets the desired number of voters, from 1 to 7. A new cluster waits for this many processes. Additional
    /// processes join as non-voting learners.
    pub fn size(mut self, voters: usize) -> Self {
        self.size = Some(voters);
        self
    }

    /// Sets the shared secret that admits a process to the cluster's encrypted links. The secret must have at least 32
    /// characters.
    pub fn secret(mut self, secret: impl Into<String>) -> Self {
        self.secret = Some(secret.into());
        self
    }

    /// Also accepts the members and clients that use this secret. To rotate the [`secret`](Self::secret), restart the
    /// members one by one, three times: with the new secret here, with the two secrets swapped, and without this option.
    pub fn other_secret(mut self, secret: impl Into<String>) -> Self {
        self.other_secret = Some(secret.into());
        self
    }

    /// Sets whether every caller needs a known key or a token, even on loopback; see [`NodeBuilder::require_auth`]. The
    /// cluster then needs a [`secret`](Self::secret).
    pub fn require_auth(mut self, requires: bool) -> Self {
        self.requires_auth = requires;
        self
    }

    /// Sets the data directory. The member uses the subdirectory `NAME/N`, where N is the first number from 1 to 16
    /// that no other process has locked.
    pub fn data(mut self, dir: impl Into<PathBuf>) -> Self {
        self.data = Some(dir.into());
        self
    }

    /// Sets the `HOST:PORT` or URL at which this member listens.
    pub fn listen(mut self, address: impl Into<String>) -> Self {
        self.listen = Some(address.into());
        self
    }

    /// Keeps the member's log in memory. Each start then creates a new member, and the data is lost if a majority of
    /// the voters stop. The member still joins a running cluster with the same name; [`for_test`](Self::for_test) does
    /// not.
    pub fn in_memory(self) -> Self {
        self.disk(MemoryVfs::new())
    }

    /// Sets the time after which the locks and jobs of an unresponsive process are released. The default is 10 s, and
    /// grows with the [election timeout](Self::election_timeout).
    pub fn session_timeout(mut self, timeout: Duration) -> Self {
        self.session_timeout = Some(timeout);
        self
    }

    /// Sets the election timeout, from which all Raft timers are derived. The range is 300 ms to 60 s, and the default
    /// is 600 ms. Choose five times the slowest round trip or disk sync. A failover takes up to three times this
    /// timeout.
    pub fn election_timeout(mut self, timeout: Duration) -> Self {
        self.election_timeout = timeout;
        self
    }

    /// Sets the time that [`Cluster::close`](crate::Cluster::close) may take. The minimum, and the default, is 3 s.
    pub fn drain_timeout(mut self, timeout: Duration) -> Self {
        self.drain_timeout = timeout;
        self
    }

    /// Makes this member a permanent learner: it replicates the store, but no quorum depends on it. This suits a laptop, a
    /// remote site or a short-lived program.
    pub fn never_vote(mut self) -> Self {
        self.never_votes = true;
        self
    }

    /// Keeps old logs and checkpoints of this member for this long, for point-in-time recovery with `dhlrs restore`.
    pub fn keep_history(mut self, time: Duration) -> Self {
        self.history = Some(time);
        self
    }

    /// Limits the memory of this member's stores, as [`NodeBuilder::memory_max`] does. While any running voter is at its
    /// limit, the cluster refuses writes that add data.
    pub fn memory_max(mut self, bytes: u64) -> Self {
        self.memory_bytes_max = Some(bytes);
        self
    }

    /// Sets the number of strong stores, from 1 to 16, for [`Cluster::sharded_map`](crate::Cluster::sharded_map). The
    /// number is fixed when the cluster is bootstrapped.
    pub fn shards(mut self, shards: usize) -> Self {
        self.shards = shards;
        self
    }

    /// Extends the member's node, for example with transports, resolvers or further stores.
    pub fn node(
        mut self,
        extend: impl FnOnce(NodeBuilder) -> NodeBuilder + Send + Sync + 'static,
    ) -> Self {
        self.extend_node = Box::new(extend);
        self
    }

    /// Extends the options of each strong store, for example with limits, derived values, forwards or topics.
    pub fn store(
        mut self,
        extend: impl Fn(StoreOptions) -> StoreOptions + Send + Sync + 'static,
    ) -> Self {
        self.extend_store = Box::new(extend);
        self
    }

    /// Reports each change of the cluster's state to this callback, instead of stderr or `tracing`.
    pub fn report(mut self, report: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.reporter = Reporter::To(Arc::new(report));
        self
    }

    /// Keeps the log on this disk, into which a test can inject failures.
    #[doc(hidden)]
    pub fn disk(mut self, disk: MemoryVfs) -> Self {
        self.disk = Some(disk);
        self
    }

    /// Writes a checkpoint after this many bytes of log, so that a test reaches a checkpoint with fewer writes.
    #[doc(hidden)]
    pub fn checkpoint_bytes_min(mut self, bytes: u64) -> Self {
        self.checkpoint_bytes_min = bytes;
        self
    }

    /// Whether the options suggest a test cluster that no other process is meant to join.
    pub(crate) fn looks_like_test(&self) -> bool {
        self.size == Some(1)
            && self.disk.is_some()
            && self.peers.is_none()
            && !self.is_isolated
            && !self.never_votes
    }

    /// Whether nothing but the data directory distinguishes this cluster from that of an unrelated program.
    pub(crate) fn is_anonymous(&self, settings: &Settings) -> bool {
        self.name == DEFAULT_NAME
            && !self.is_isolated
            && settings.peers.is_none()
            && settings.secret.is_none()
    }

    /// Validates the options, and fills in defaults from the environment.
    pub(crate) fn settings(&self) -> Result<Settings, ClusterError> {
        let variable = |name| {
            if self.is_isolated {
                Ok(None)
            } else {
                variable(name)
            }
        };
        let size = match (self.size, variable("DHLRS_SIZE")?) {
            (Some(size), _) => size,
            (None, Some(text)) => {
                let wrong = |_| {
                    ClusterError::config(format!("$DHLRS_SIZE is {text:?}, which is not a number"))
                };
                text.parse().map_err(wrong)?
            }
            (None, None) => DEFAULT_SIZE,
        };
        let scale = self
            .election_timeout
            .clamp(ELECTION_TIMEOUT, *ELECTION_TIMEOUTS.end())
            .div_duration_f64(ELECTION_TIMEOUT);
        let session_timeout = self
            .session_timeout
            .unwrap_or(DEFAULT_SESSION_TIMEOUT.mul_f64(scale));
        let mistake = if !(1..=VOTERS_MAX).contains(&size) {
            format!(
                "the size of a cluster must be from 1 to {VOTERS_MAX}, not {size}; further processes join without a vote"
            )
        } else if self.is_isolated
            && (size > 1
                || self.never_votes
                || self.peers.is_some()
                || self.listen.is_some()
                || self.data.is_some())
        {
            "a test cluster must have one voter, and no peers, address or directory".to_owned()
        } else if !(1..=SHARDS_MAX).contains(&self.shards) {
            format!(
                "a cluster must have from 1 to {SHARDS_MAX} shards, not {}",
                self.shards
            )
        } else if !(SESSION_TIMEOUT_MIN..=SESSION_TIMEOUT_MAX).contains(&session_timeout) {
            "the session timeout must be from 100 ms to one day".to_owned()
        } else if !ELECTION_TIMEOUTS.contains(&self.election_timeout) {
            "the election timeout must be from 300 ms to 60 s".to_owned()
        } else if !DRAIN_TIMEOUTS.contains(&self.drain_timeout) {
            "the drain timeout must be from 3 s to one day".to_owned()
        } else {
            let listed = |text: String| text.split(',').map(str::to_owned).collect();
            return Ok(Settings {
                peers: self.peers.clone().or(variable("DHLRS_PEERS")?.map(listed)),
                size,
                session_timeout,
                secret: self.secret.clone().or(variable("DHLRS_SECRET")?),
                other_secret: self
                    .other_secret
                    .clone()
                    .or(variable("DHLRS_OTHER_SECRET")?),
                data: self.data.clone().unwrap_or_else(directory::default_data),
                listen: self.listen.clone().or(variable("DHLRS_LISTEN")?),
            });
        };
        Err(ClusterError::config(mistake))
    }
}

/// Reads an environment variable. Returns `None` if the variable is unset or empty.
fn variable(name: &str) -> Result<Option<String>, ClusterError> {
    match std::env::var(name) {
        Ok(text) => Ok(Some(text.trim().to_owned()).filter(|text| !text.is_empty())),
        Err(std::env::VarError::NotPresent) => Ok(None),
        Err(_) => Err(ClusterError::config(format!("${name} is not UTF-8"))),
    }
}

impl From<&str> for ClusterConfig {
    fn from(name: &str) -> Self {
        Self::new(name)
    }
}

impl From<String> for ClusterConfig {
    fn from(name: String) -> Self {
        Self::new(name)
    }
}

impl fmt::Debug for ClusterConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterConfig")
            .field("name", &self.name)
            .field("peers", &self.peers)
            .field("size", &self.size)
            .field("data", &self.data)
            .field("listen", &self.listen)
            .finish_non_exhaustive()
    }
}
