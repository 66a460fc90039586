//! The arguments of the commands for replicated stores.

use std::path::PathBuf;

use dhlrs_clock::Stamp;
use dhlrs_wire::HistoryBound;

use super::ClientArgs;
use crate::values::moment::{parse_bound, parse_moment};
use crate::values::target::{StoreTarget, WatchTarget};

/// Arguments of `feeds`.
#[derive(Debug, clap::Args)]
pub struct FeedsArgs {
    /// The store and the connection.
    #[command(flatten)]
    pub store: StoreArgs,
    /// Prints one line per feed (a writer's event log) instead of one line per node
    #[arg(long)]
    pub all: bool,
}

/// Arguments of `sync`.
#[derive(Debug, clap::Args)]
pub struct SyncArgs {
    /// Also waits until the replica at STORE has every attachment
    #[arg(long)]
    pub attachments: bool,
    /// The store and the connection.
    #[command(flatten)]
    pub store: StoreArgs,
}

/// Arguments of commands that operate on a whole store.
#[derive(Debug, clap::Args)]
pub struct StoreArgs {
    /// MACHINE/PROCESS/STORE or '//STORE'
    #[arg(value_name = "STORE")]
    pub target: StoreTarget,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `mirror`.
#[derive(Debug, clap::Args)]
pub struct MirrorArgs {
    /// The mirror, and the connection options.
    #[command(flatten)]
    pub store: StoreArgs,
    /// Follows the store that has replaced the source; the mirror removes all data that this store lacks
    #[arg(long)]
    pub accept: bool,
}

/// Arguments of `log`.
#[derive(Debug, clap::Args)]
pub struct LogArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'; PATH may be a pattern, or a removed bag node
    #[arg(value_name = "ADDRESS")]
    pub target: WatchTarget,
    /// Prints only the newest N entries
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub limit: Option<u64>,
    /// In a replicated store, prints only the writes that compete for a value: concurrent writes that no later write has replaced
    ///
    /// The latest write comes first. For an attribute, use PATH?ATTR.
    #[arg(long, conflicts_with_all = ["before", "since", "limit", "from"])]
    pub siblings: bool,
    /// In a replicated store, also prints each write's node name, principal (user or key) and reason; this is the default on a terminal
    #[arg(long)]
    pub names: bool,
    /// Prints only entries before this time: RFC 3339, an age (10m), or the first column of this command's output
    #[arg(long, value_name = "STAMP", value_parser = parse_bound)]
    pub before: Option<HistoryBound>,
    /// Prints only entries from this time on: RFC 3339, or an age (7d)
    #[arg(long, value_name = "TIME", value_parser = parse_moment)]
    pub since: Option<Stamp>,
    /// Prints a table for spreadsheets
    #[arg(long)]
    pub csv: bool,
    /// Reads this backup or data directory, and needs no node
    #[arg(long, value_name = "DIR")]
    pub from: Option<PathBuf>,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `drafts`.
#[derive(Debug, clap::Args)]
pub struct DraftsArgs {
    /// The action
    #[arg(value_name = "ACTION", value_enum)]
    pub action: DraftsAction,
    /// MACHINE/PROCESS/STORE or '//STORE'
    #[arg(value_name = "STORE")]
    pub target: StoreTarget,
    /// With apply: skips drafts that would overwrite a later write
    #[arg(long)]
    pub newer: bool,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Actions on drafts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum DraftsAction {
    /// Prints the drafts
    List,
    /// Applies the drafts as new writes
    Apply,
    /// Deletes the drafts
    Drop,
}

/// Arguments of `emit`.
#[derive(Debug, clap::Args)]
pub struct EmitArgs {
    /// MACHINE/PROCESS/STORE or '//STORE'
    #[arg(value_name = "STORE")]
    pub target: StoreTarget,
    /// The event kind: a name that you choose, e.g. till.count
    #[arg(value_name = "KIND")]
    pub kind: String,
    /// The event payload; - reads it from stdin
    #[arg(value_name = "JSON", allow_negative_numbers = true)]
    pub payload: String,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `record`.
#[derive(Debug, clap::Args)]
pub struct RecordArgs {
    /// The action
    #[arg(value_name = "ACTION", value_enum)]
    pub action: RecordAction,
    /// MACHINE/PROCESS/STORE or '//STORE'
    #[arg(value_name = "STORE")]
    pub target: StoreTarget,
    /// The action's arguments: `create` takes ID FORM, `set` ID FIELD VALUE, `note` ID TEXT; `show` and `export` take an optional
    /// ID
    #[arg(value_name = "WORD", allow_negative_numbers = true)]
    pub words: Vec<String>,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Actions on reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum RecordAction {
    /// Creates a report
    Create,
    /// Sets a field
    Set,
    /// Adds a note
    Note,
    /// Prints one report or all reports
    Show,
    /// Prints one report or all reports as a JSON object that `import` can read
    Export,
}
