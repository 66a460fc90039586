//! The options of a cluster's member, and the command `cluster`.

use std::{path::PathBuf, time::Duration};

use super::ClientArgs;
use crate::values::duration::parse_duration;

/// The arguments of `serve` for a member of a cluster.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Cluster")]
pub struct MemberArgs {
    /// Joins or founds the cluster with this name, whose strong store is NAME/any/NAME
    ///
    /// Start the same command three times. The data is in DIR/NAME/N, where DIR is that of --data, $DHLRS_DATA or .dhlrs.
    /// The member listens at the first --listen, at $DHLRS_LISTEN, or at the first free address of the peers. Beyond one
    /// machine, all members need the same secret of at least 32 characters in $DHLRS_SECRET.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["name", "restored", "root_key"])]
    pub cluster: Option<String>,
    /// Looks for members there (repeatable); by default $DHLRS_PEERS, or 127.0.0.1:7421 to 7436
    ///
    /// A peer is HOST:PORT, a URL, a DNS name with SRV or address records, or LABEL.local for the LAN.
    #[arg(long, value_name = "PEER", requires = "cluster", value_delimiter = ',')]
    pub peer: Vec<String>,
    /// Wants so many voters, from 1 to 7; by default $DHLRS_SIZE, or 3
    #[arg(long, value_name = "N", requires = "cluster")]
    pub size: Option<usize>,
    /// Has so many strong stores, from 1 to 16, as the programs of the cluster have
    #[arg(long, value_name = "N", requires = "cluster")]
    pub shards: Option<usize>,
    /// Passes on the locks of a process that is silent for this long; by default 10s
    ///
    /// The default grows with --election-timeout.
    #[arg(long, value_name = "DURATION", requires = "cluster", value_parser = parse_duration, allow_hyphen_values = true)]
    pub session_timeout: Option<Duration>,
    /// Scales all timers of the cluster, for slow disks and far members; by default 600ms
    ///
    /// Take five times the slowest round trip or sync, at all members. A failover takes up to three times this time.
    #[arg(long, value_name = "DURATION", requires = "cluster", value_parser = parse_duration, allow_hyphen_values = true)]
    pub election_timeout: Option<Duration>,
    /// Waits up to this long after SIGTERM until another member has this one's vote; by default 3s
    #[arg(long, value_name = "DURATION", requires = "cluster", value_parser = parse_duration, allow_hyphen_values = true)]
    pub drain_timeout: Option<Duration>,
    /// Only copies, so that no majority depends on this member: for a laptop or a far site
    #[arg(long, requires = "cluster")]
    pub never_vote: bool,
}

/// Arguments of `cluster`.
#[derive(Debug, clap::Args)]
pub struct ClusterArgs {
    /// The action.
    #[command(subcommand)]
    pub action: ClusterAction,
}

/// Actions on a cluster.
#[derive(Debug, clap::Subcommand)]
pub enum ClusterAction {
    /// Lists the members with their address, role, state, version and lag
    Members {
        /// The connection.
        #[command(flatten)]
        client: ClientArgs,
    },
    /// Lets a member hand over its lead and its vote, and waits until it can be stopped
    #[command(mut_arg("timeout", |timeout| timeout.default_value("60s").help("Waits this long in all: 500ms, 5s, 2m")))]
    Drain {
        /// The name of the member, its machine, its process, or its address
        #[arg(value_name = "MEMBER")]
        member: String,
        /// Lets the member vote and lead again, as a restart does
        #[arg(long)]
        undo: bool,
        /// The connection.
        #[command(flatten)]
        client: ClientArgs,
    },
    /// Makes a stopped member the only voter of a new cluster with its data
    Recover {
        /// The directory of the member, such as .dhlrs/shop/1
        #[arg(value_name = "DIR")]
        dir: PathBuf,
    },
}

impl ClusterAction {
    /// The connection. `None`: the action needs no node.
    #[must_use]
    pub const fn client(&self) -> Option<&ClientArgs> {
        match self {
            Self::Members { client } | Self::Drain { client, .. } => Some(client),
            Self::Recover { .. } => None,
        }
    }
}
