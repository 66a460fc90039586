//! The commands about attachments.

use std::path::PathBuf;

use super::ClientArgs;
use crate::values::target::{PathTarget, StoreTarget};

/// Arguments of `attach`.
#[derive(Debug, clap::Args)]
pub struct AttachArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'; the bag node is made if it is missing
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The file
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Sets the media type of the file: image/jpeg; by default that of the end of its name
    #[arg(long, value_name = "TYPE")]
    pub mime: Option<String>,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `fetch`.
#[derive(Debug, clap::Args)]
pub struct FetchArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The file to write; it appears when it is complete; - is stdout
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `attachments`.
#[derive(Debug, clap::Args)]
pub struct AttachmentsArgs {
    /// The action
    #[arg(value_name = "ACTION", value_enum)]
    pub action: AttachmentsAction,
    /// MACHINE/PROCESS/STORE or '//STORE'
    #[arg(value_name = "STORE")]
    pub target: StoreTarget,
    /// With prune: lists the files, and deletes none
    #[arg(long)]
    pub dry_run: bool,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Actions on the attachments of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum AttachmentsAction {
    /// Deletes the files that no bag node, concurrent value, draft or record names
    Prune,
    /// Lists the bag nodes whose file the node of the store lacks
    Missing,
}
