//! The arguments of the read-only commands.

use std::{ffi::OsString, path::PathBuf, str::FromStr, time::Duration};

use dhlrs_bag::ChangeKind;
use dhlrs_wire::PastPoint;
use dhlrs_wire::RevisionFrom;

use super::ClientArgs;
use super::write::{FileFormat, parse_delimiter};
use crate::error::{Failure, FailureKind};
use crate::values::duration::parse_duration;
use crate::values::moment::parse_point;
use crate::values::target::{GroupTarget, ListTarget, PathTarget, PatternTarget, WatchTarget};

/// Arguments of `status`.
#[derive(Debug, clap::Args)]
pub struct LookArgs {
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `get`.
#[derive(Debug, clap::Args)]
pub struct GetArgs {
    /// Prints the value as one line of JSON, now and after each change; null if it is missing
    ///
    /// Intermediate values may be skipped, but the latest value is always printed. The command reconnects after a lost
    /// connection.
    #[arg(long, conflicts_with_all = ["stored", "at"])]
    pub follow: bool,
    /// With --follow: runs a program for each value, passing the value on stdin; must be the last option
    ///
    /// The program is started without a shell. Each run finishes before the next run starts.
    #[arg(long, requires = "follow", value_names = ["PROGRAM", "ARG"], num_args = 1.., allow_hyphen_values = true)]
    pub exec: Vec<OsString>,
    /// Prints this value if the bag node or the attribute is missing, and exits with 0
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    pub default: Option<String>,
    /// The address, the read options, and the connection options.
    #[command(flatten)]
    pub read: ReadArgs,
}

/// Arguments of `tree` and `attrs`, and of a plain `get`.
#[derive(Debug, clap::Args)]
pub struct ReadArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The read options and the connection options.
    #[command(flatten)]
    pub view: ViewArgs,
}

/// Arguments of `ls`.
#[derive(Debug, clap::Args)]
pub struct ListArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'; by default, or with '//', lists the stores
    #[arg(value_name = "ADDRESS")]
    pub target: Option<ListTarget>,
    /// The read options and the connection options.
    #[command(flatten)]
    pub view: ViewArgs,
}

/// The options that select which state a command reads: current or past, resolved or stored.
#[derive(Debug, clap::Args)]
pub struct ViewArgs {
    /// Prints the stored value without running resolvers
    #[arg(long = "static")]
    pub stored: bool,
    /// Reads an earlier state: at a time (RFC 3339), an age (10m), a revision, or a stamp from `dhlrs log`
    #[arg(long, value_name = "STAMP", value_parser = parse_point)]
    pub at: Option<PastPoint>,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `query`.
#[derive(Debug, clap::Args)]
pub struct QueryArgs {
    /// An address whose path is a pattern: * matches one path step, ** any number of steps; a store such as tech-* stands
    /// for all stores with that prefix
    #[arg(value_name = "ADDRESS-PATTERN")]
    pub target: GroupTarget<PatternTarget>,
    /// The options that filter, sort and page the records.
    #[command(flatten)]
    pub search: super::SearchArgs,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `watch`.
#[derive(Debug, clap::Args)]
pub struct WatchArgs {
    /// The bag node to watch, including everything below it, or a pattern
    #[arg(value_name = "ADDRESS-OR-PATTERN")]
    pub target: WatchTarget,
    /// Starts at this revision: N or INCARNATION/N; by default at the next change
    #[arg(long, value_name = "REV", value_parser = parse_revision)]
    pub from: Option<RevisionFrom>,
    /// Prints only changes of these kinds
    #[arg(long = "kind", value_name = "KIND,KIND", value_delimiter = ',', value_parser = parse_kind)]
    pub kinds: Vec<ChangeKind>,
    /// Exits after printing N lines
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub count: Option<u64>,
    /// Exits after this time; the exit code is 1 if fewer than --count lines were printed
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration, allow_hyphen_values = true)]
    pub limit: Option<Duration>,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `export`.
#[derive(Debug, clap::Args)]
pub struct ExportArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The output format; by default chosen by the name of --output, or else JSON
    #[arg(long, value_enum)]
    pub format: Option<FileFormat>,
    /// Preserves types, attributes and resolvers, so that importing the file recreates the same tree
    #[arg(long)]
    pub typed: bool,
    /// Exports records as a list if each record's label equals this field's value; reverses `import --key`
    ///
    /// A bag becomes a list if each child's label equals the value of its FIELD. In CSV, FIELD is the name of the label column.
    #[arg(long, value_name = "FIELD", conflicts_with = "typed")]
    pub key: Option<String>,
    /// In a table: the column separator, one character or tab; by default a comma
    #[arg(long, value_name = "CHAR", value_parser = parse_delimiter)]
    pub delimiter: Option<u8>,
    /// In a table: writes 1250.5 as 1250,5, and changes the default separator to a semicolon
    #[arg(long)]
    pub decimal_comma: bool,
    /// For a table: saves the attachments in DIR, and lists their file names in the table
    #[arg(long, value_name = "DIR")]
    pub attachments: Option<PathBuf>,
    /// Writes to this file; it is named FILE.incomplete until the export has finished
    #[arg(long, short, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Exports now and after each change, and reconnects after a lost connection
    #[arg(long, conflicts_with_all = ["at", "attachments"])]
    pub follow: bool,
    /// With --follow: runs a program for each new document, passing it on stdin; must be the last option
    ///
    /// With --output, the program runs after the file was replaced.
    #[arg(long, requires = "follow", value_names = ["PROGRAM", "ARG"], num_args = 1.., allow_hyphen_values = true)]
    pub exec: Vec<OsString>,
    /// Exports an earlier state: at a time (RFC 3339), an age (10m), a revision, or a stamp from `dhlrs log`
    #[arg(long, value_name = "STAMP", value_parser = parse_point)]
    pub at: Option<PastPoint>,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

fn parse_kind(text: &str) -> Result<ChangeKind, Failure> {
    ChangeKind::ALL
        .into_iter()
        .find(|kind| kind.as_str() == text)
        .ok_or_else(|| {
            let known: Vec<&str> = ChangeKind::ALL.iter().map(|kind| kind.as_str()).collect();
            Failure::new(FailureKind::Usage, "unknown kind of change")
                .hint(format!("the kinds are {}", known.join(", ")))
        })
}

/// Parses `N` or `INCARNATION/N`.
pub(super) fn parse_revision(text: &str) -> Result<RevisionFrom, Failure> {
    text.parse().map_err(|cause: <RevisionFrom as FromStr>::Err| {
        Failure::new(FailureKind::Usage, cause.to_string())
            .hint("write N, or INCARNATION/N, where INCARNATION has 16 hex digits; `dhlrs status --json` shows the current values")
            .caused_by(cause)
    })
}
