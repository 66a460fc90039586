//! The options of a cluster's member, and the command `cluster`.

use std::{path::PathBuf, time::Duration};

use crate::duration::parse_duration;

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
    #[arg(long, value_name = "DURATION", requires = "cluster", value_parser = parse_duration, allow_hyphen_values = true)]
    pub session_timeout: Option<Duration>,
}

/// Arguments of `cluster`.
#[derive(Debug, clap::Args)]
pub struct ClusterArgs {
    /// The action
    #[arg(value_name = "ACTION", value_enum)]
    pub action: ClusterAction,
    /// The directory of a stopped member, such as .dhlrs/shop/1
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
}

/// Actions on the directory of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum ClusterAction {
    /// Makes the member the only voter of a new cluster with its data
    Recover,
}
