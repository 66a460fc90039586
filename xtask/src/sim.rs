//! `cargo xtask sim [--mesh|--root|--topic] --seeds A..B`: fault schedules over simulated clusters, built for release.

use crate::{Workspace, XtaskError};

const PACKAGE: &str = "dhlrs-sim";

/// The options of `cargo xtask sim`.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Which seeds: A..B, or one, which prints its trace if it fails
    #[arg(long, value_name = "A..B", default_value = "0..10000")]
    seeds: String,
    /// Fault schedules over replicas of one store, in place of those over an owned one
    #[arg(long)]
    mesh: bool,
    /// The same over ten replicas of a store with a root
    #[arg(long, conflicts_with = "mesh")]
    root: bool,
    /// Fault schedules over replicas that also meet in a topic, which sometimes forgets
    #[arg(long, conflicts_with_all = ["mesh", "root"])]
    topic: bool,
}

/// Runs a fault schedule for each seed. `true` when every one ended well.
///
/// # Errors
///
/// When Cargo cannot be started.
pub fn run(workspace: &Workspace, options: &Options) -> Result<bool, XtaskError> {
    let status = workspace
        .cargo()
        .args(["run", "--locked", "--release", "--quiet"])
        .args(["--package", PACKAGE, "--example", "sim", "--"])
        .args(options.mesh.then_some("--mesh"))
        .args(options.root.then_some("--root"))
        .args(options.topic.then_some("--topic"))
        .arg(&options.seeds)
        .status()
        .map_err(|error| XtaskError::new(format!("cannot run cargo run: {error}")))?;
    Ok(status.success())
}
