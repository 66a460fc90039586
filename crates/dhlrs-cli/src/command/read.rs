//! The commands that change nothing.

use std::{ffi::OsString, path::PathBuf, str::FromStr, time::Duration};

use dhlrs_bag::ChangeKind;
use dhlrs_clock::Stamp;
use dhlrs_wire::RevisionFrom;

use super::ClientArgs;
use super::write::parse_delimiter;
use crate::error::{Failure, FailureKind};
use crate::values::duration::parse_duration;
use crate::values::moment::parse_moment;
use crate::values::target::{ListTarget, PathTarget, PatternTarget, WatchTarget};

/// Arguments of `status`.
#[derive(Debug, clap::Args)]
pub struct LookArgs {
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `get`.
#[derive(Debug, clap::Args)]
pub struct GetArgs {
    /// Prints the value as one line of JSON, now and after each change; null if it is missing
    ///
    /// Values in between may be skipped, the newest never. The command goes on after a lost connection.
    #[arg(long, conflicts_with_all = ["stored", "at"])]
    pub follow: bool,
    /// With --follow: runs a program for each value, which is its standard input; must come last
    ///
    /// The program runs without a shell, one run at a time.
    #[arg(long, requires = "follow", value_names = ["PROGRAM", "ARG"], num_args = 1.., allow_hyphen_values = true)]
    pub exec: Vec<OsString>,
    /// Prints this value if the bag node or the attribute is missing, and exits with 0
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    pub default: Option<String>,
    /// The address, the view, and the connection.
    #[command(flatten)]
    pub read: ReadArgs,
}

/// Arguments of `tree` and `attrs`, and of a plain `get`.
#[derive(Debug, clap::Args)]
pub struct ReadArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The view of the store, and the connection.
    #[command(flatten)]
    pub view: ViewArgs,
}

/// Arguments of `ls`.
#[derive(Debug, clap::Args)]
pub struct ListArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'; by default, or with '//', lists the stores
    #[arg(value_name = "ADDRESS")]
    pub target: Option<ListTarget>,
    /// The view of the store, and the connection.
    #[command(flatten)]
    pub view: ViewArgs,
}

/// The view of a store that a command reads.
#[derive(Debug, clap::Args)]
pub struct ViewArgs {
    /// Runs no resolver, and shows the stored value
    #[arg(long = "static")]
    pub stored: bool,
    /// Shows a replicated store as it was at this time: RFC 3339, or a stamp of `dhlrs log`
    #[arg(long, value_name = "STAMP", value_parser = parse_moment)]
    pub at: Option<Stamp>,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `query`.
#[derive(Debug, clap::Args)]
pub struct QueryArgs {
    /// An address whose path is a pattern: * is one step, ** any number of them
    #[arg(value_name = "ADDRESS-PATTERN")]
    pub target: PatternTarget,
    /// The choice of records.
    #[command(flatten)]
    pub search: super::SearchArgs,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `watch`.
#[derive(Debug, clap::Args)]
pub struct WatchArgs {
    /// A bag node with everything below it, or a pattern
    #[arg(value_name = "ADDRESS-OR-PATTERN")]
    pub target: WatchTarget,
    /// Begins with this revision: N or INCARNATION/N; by default with the next change
    #[arg(long, value_name = "REV", value_parser = parse_revision)]
    pub from: Option<RevisionFrom>,
    /// Prints only changes of these kinds
    #[arg(long = "kind", value_name = "KIND,KIND", value_delimiter = ',', value_parser = parse_kind)]
    pub kinds: Vec<ChangeKind>,
    /// Ends after N lines
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub count: Option<u64>,
    /// Ends after this time; the exit code is 1 if --count lines have not come by then
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration, allow_hyphen_values = true)]
    pub limit: Option<Duration>,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `export`.
#[derive(Debug, clap::Args)]
pub struct ExportArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The form of the output
    #[arg(long, value_enum, default_value_t = ExportFormat::Json)]
    pub format: ExportFormat,
    /// Keeps types, attributes and resolvers, so that an import makes an equal tree
    #[arg(long)]
    pub typed: bool,
    /// Writes records as a list if this field has their labels
    ///
    /// This is the field that was the --key of the import. A bag becomes a list if the label of each child is also in this
    /// field of the child. In a table, FIELD names the column of the labels.
    #[arg(long, value_name = "FIELD", conflicts_with = "typed")]
    pub key: Option<String>,
    /// With --format csv: the column separator, one character or tab; by default a comma
    #[arg(long, value_name = "CHAR", value_parser = parse_delimiter)]
    pub delimiter: Option<u8>,
    /// With --format csv: writes 1250.5 as 1250,5, and by default separates columns by ;
    #[arg(long)]
    pub decimal_comma: bool,
    /// With --format csv: writes the attached files into DIR, and their names into the table
    #[arg(long, value_name = "DIR")]
    pub attachments: Option<PathBuf>,
    /// Writes to this file, which is called FILE.incomplete until it is complete
    #[arg(long, short, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Exports a replicated store as it was at this time: RFC 3339, or a stamp of `dhlrs log`
    #[arg(long, value_name = "STAMP", value_parser = parse_moment)]
    pub at: Option<Stamp>,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// The forms that `export` writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum ExportFormat {
    /// JSON
    Json,
    /// XML, below a root element
    Xml,
    /// A table with a row for each child of the bag
    Csv,
}

fn parse_kind(text: &str) -> Result<ChangeKind, Failure> {
    ChangeKind::ALL
        .into_iter()
        .find(|kind| kind.as_str() == text)
        .ok_or_else(|| {
            let known: Vec<&str> = ChangeKind::ALL.iter().map(|kind| kind.as_str()).collect();
            Failure::new(FailureKind::Usage, "not a kind of change")
                .hint(format!("the kinds are {}", known.join(", ")))
        })
}

/// Reads `N` or `INCARNATION/N`.
pub(super) fn parse_revision(text: &str) -> Result<RevisionFrom, Failure> {
    text.parse().map_err(|cause: <RevisionFrom as FromStr>::Err| {
        Failure::new(FailureKind::Usage, cause.to_string())
            .hint("write N, or INCARNATION/N, where INCARNATION has 16 hex digits; `dhlrs status --json` shows the present values")
            .caused_by(cause)
    })
}
