//! The command for the bridge to meshlogd.

use std::path::PathBuf;

use super::ClientArgs;
use crate::values::target::PathTarget;

/// Arguments of `meshlog`.
#[derive(Debug, clap::Args)]
pub struct MeshlogArgs {
    /// The bag under which the mesh's records appear: MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The address of rnsd's TCPServerInterface
    #[arg(long, value_name = "HOST:PORT")]
    pub rns: String,
    /// The directory in which the bridge keeps its key and events.jsonl
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}
