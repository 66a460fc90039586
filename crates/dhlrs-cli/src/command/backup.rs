//! `backup` and `restore`.

use std::path::PathBuf;

use dhlrs::files::PastPoint;

use super::ClientArgs;
use crate::error::{Failure, FailureKind};
use crate::values::target::PathTarget;

/// Arguments of `backup`.
#[derive(Debug, clap::Args)]
#[non_exhaustive]
pub struct BackupArgs {
    /// The directory of `serve --data`, or that of one member: DATA/CLUSTER/N
    #[arg(value_name = "DATA")]
    pub data: PathBuf,
    /// A new or empty directory
    #[arg(value_name = "TARGET")]
    pub target: PathBuf,
}

/// Arguments of `restore`.
#[derive(Debug, clap::Args)]
#[non_exhaustive]
pub struct RestoreArgs {
    /// The branch: MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// A backup, or the data directory of the running node
    #[arg(long, value_name = "DIR")]
    pub from: PathBuf,
    /// The state at a time (RFC 3339) or a revision; by default the last one with the branch
    #[arg(long, value_name = "TIME|REV", value_parser = parse_point)]
    pub at: Option<PastPoint>,
    /// Prints the changes, and writes nothing: KIND PATH OLD -> NEW
    #[arg(long)]
    pub dry_run: bool,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

fn parse_point(text: &str) -> Result<PastPoint, Failure> {
    let time = || Some(PastPoint::Time(dhlrs_json::moment(text)?.wall_ms()));
    text.parse()
        .ok()
        .map(PastPoint::Revision)
        .or_else(time)
        .ok_or_else(|| {
            Failure::new(FailureKind::Usage, "neither a time nor a revision")
                .hint("write a time with its zone, as in 2026-01-31T12:00:00+01:00, or the number that a write has printed")
        })
}
