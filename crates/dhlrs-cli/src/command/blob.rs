//! The arguments of `attach`, `fetch` and `attachments`.

use std::path::PathBuf;

use super::{ClientArgs, LockedArgs, UnchangedArgs};
use crate::values::target::{PathTarget, StoreTarget};

/// Arguments of `attach`.
#[derive(Debug, clap::Args)]
pub struct AttachArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'; the bag node is created if it does not exist
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The file to upload
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Sets the media type, e.g. image/jpeg; by default it is derived from the file extension
    #[arg(long, value_name = "TYPE")]
    pub mime: Option<String>,
    /// Attaches only if the bag node is missing
    #[arg(long, conflicts_with_all = ["if_present", "if_rev", "if_unchanged_since"])]
    pub if_missing: bool,
    /// Attaches only if the bag node exists
    #[arg(long)]
    pub if_present: bool,
    /// The compare-and-swap preconditions.
    #[command(flatten)]
    pub unchanged: UnchangedArgs,
    /// The `--if-locked` precondition.
    #[command(flatten)]
    pub locked: LockedArgs,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `fetch`.
#[derive(Debug, clap::Args)]
pub struct FetchArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The output file, or - for stdout; the file appears only when the download is complete
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Selects one of several conflicting attachments by its hash, as printed by `dhlrs conflicts`
    #[arg(long, value_name = "HASH")]
    pub blob: Option<dhlrs::BlobHash>,
    /// The connection options.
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
    /// With prune: lists the files without deleting them
    #[arg(long)]
    pub dry_run: bool,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Actions on the attachments of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum AttachmentsAction {
    /// Deletes files that are not referenced by any bag node, concurrent value, draft or report
    Prune,
    /// Lists the bag nodes whose attachment is missing on the node that hosts the store
    Missing,
}
