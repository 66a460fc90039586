//! The command for the bridge to meshlogd.

use std::path::PathBuf;

use super::ClientArgs;
use crate::values::target::PathTarget;

/// Arguments of `meshlog`.
#[derive(Debug, clap::Args)]
pub struct MeshlogArgs {
    /// The bag below which the mesh shows: MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The TCPServerInterface of rnsd
    #[arg(long, value_name = "HOST:PORT")]
    pub rns: String,
    /// The directory for the key of the bridge and for events.jsonl
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}
