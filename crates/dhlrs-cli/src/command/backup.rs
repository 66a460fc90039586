//! `backup` and `restore`.

use std::path::{Path, PathBuf};

use dhlrs::files::PastPoint;

use super::ClientArgs;
use crate::values::moment::parse_point;
use crate::values::target::PathTarget;

/// Arguments of `backup`.
#[derive(Debug, clap::Args)]
#[command(
    override_usage = "dhlrs backup [OPTIONS] --via <URL> <TARGET>\n       dhlrs backup [OPTIONS] <DATA> <TARGET>"
)]
#[non_exhaustive]
pub struct BackupArgs {
    /// Without --via: the data directory, as given to `serve --data`; for one cluster member, DATA/CLUSTER/N
    #[arg(value_name = "DATA")]
    pub first: PathBuf,
    /// The directory to write the backup to; it must be new or empty
    #[arg(value_name = "TARGET", conflicts_with = "via")]
    pub target: Option<PathBuf>,
    /// Changes nothing: a backup always has the history
    #[arg(long, hide = true)]
    pub history: bool,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

impl BackupArgs {
    /// The directory to copy. `None`: the node at `--via` sends its own.
    pub(crate) fn data(&self) -> Option<&Path> {
        self.target.as_ref().map(|_| &*self.first)
    }

    pub(crate) fn target(&self) -> &Path {
        self.target.as_ref().unwrap_or(&self.first)
    }
}

/// Arguments of `restore`.
#[derive(Debug, clap::Args)]
#[non_exhaustive]
pub struct RestoreArgs {
    /// The branch to restore: MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// Reads the earlier state from a backup or a data directory; by default the node reads its own history
    #[arg(long, value_name = "DIR")]
    pub from: Option<PathBuf>,
    /// The point to restore to: a time (RFC 3339), an age (10m) or a revision; by default the last state that contains the branch
    #[arg(long, value_name = "TIME|AGO|REV", value_parser = parse_point)]
    pub at: Option<PastPoint>,
    /// Writes the restored branch to this path in the same store instead of its original path, replacing any content
    /// there
    #[arg(long, value_name = "PATH")]
    pub to: Option<String>,
    /// Lets the restored data trigger rule reactions; by default rules do not fire for restored data
    #[arg(long)]
    pub react: bool,
    /// Prints the planned changes without writing them: KIND PATH OLD -> NEW
    #[arg(long)]
    pub dry_run: bool,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}
