//! The arguments of the commands that write.

use std::path::PathBuf;
use std::time::Duration;

use dhlrs_bag::{Label, Position, formats::TextEncoding};
use dhlrs_wire::{RevisionFrom, Ttl};

use super::ClientArgs;
use super::read::parse_revision;
use crate::error::{Failure, FailureKind};
use crate::values::column_types::ColumnTypes;
use crate::values::duration::parse_duration;
use crate::values::literal::ValueType;
use crate::values::position::parse_position;
use crate::values::target::{PathTarget, WatchTarget};

/// Arguments of `set`.
#[derive(Debug, clap::Args)]
pub struct SetArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'; may end in ?attribute
    #[arg(value_name = "ADDRESS", required_unless_present = "stdin")]
    pub target: Option<PathTarget>,
    /// The value: parsed as JSON if it is a scalar or a flat list, otherwise stored as a string; - reads it from stdin
    ///
    /// JSON scalars are null, true, false, numbers, and strings in double quotes. Without --type, a stored decimal stays a
    /// decimal, and a stored string that looks like a number or a boolean stays a string.
    #[arg(
        value_name = "VALUE",
        required_unless_present = "stdin",
        allow_negative_numbers = true
    )]
    pub value: Option<String>,
    /// Writes many values: reads ADDRESS, tab, VALUE from each line of stdin
    ///
    /// The command prints REV, tab, ADDRESS for each acknowledged write. With --type json, each VALUE is a document. With a long
    /// --timeout, such as 1h, the command waits for a restarting node and then continues.
    #[arg(long, conflicts_with_all = ["target", "value", "position", "overwrite", "if_rev", "if_unchanged_since", "if_missing", "if_present"])]
    pub stdin: bool,
    /// With --stdin: allows N unacknowledged writes, up to 1024; by default the limit varies between 64 and 512
    #[arg(long, value_name = "N", requires = "stdin", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub in_flight: Option<u16>,
    /// With --stdin: writes all input lines read so far as one transaction, with a single revision
    #[arg(long, requires = "stdin", conflicts_with_all = ["in_flight", "keep_branch"])]
    pub batch: bool,
    /// Stores the value as this type
    #[arg(long = "type", value_name = "TYPE", value_enum)]
    pub value_type: Option<ValueType>,
    /// With --type json: splits the document into several transactions if it is too large for one
    #[arg(long, requires = "value_type", conflicts_with_all = ["stdin", "ttl", "if_locked"])]
    pub parts: bool,
    /// With --type json: writes only the differences; unchanged entries keep their labels, TTLs and attributes
    #[arg(long, requires = "value_type", conflicts_with_all = ["stdin", "parts", "position", "overwrite"])]
    pub update: bool,
    /// With --type json: the document that was read; writes only the difference from it, and keeps other changes
    ///
    /// The write is refused if the bag node is gone, or if a changed field has got a third value.
    #[arg(long, value_name = "JSON", requires = "value_type", conflicts_with_all = ["stdin", "parts", "position", "overwrite", "update"])]
    pub base: Option<String>,
    /// The position of a new bag node among its siblings: first, last, at:N, before:LABEL, after:LABEL; by default last
    #[arg(long, value_name = "P", value_parser = parse_position)]
    pub position: Option<Position>,
    /// If an ancestor of ADDRESS holds a value, replaces that value with a bag instead of refusing the write
    #[arg(long)]
    pub overwrite: bool,
    /// Keeps the line break of a single line from stdin; several lines always keep theirs
    #[arg(long, conflicts_with = "stdin")]
    pub keep_newline: bool,
    /// In a replicated store: makes the write a decision
    ///
    /// The unchanged fields of a record get new timestamps too, and so win over older writes from other replicas that have
    /// not arrived yet. The conflict of a lost text is closed.
    #[arg(long)]
    pub confirm: bool,
    /// Also writes the time of arrival to the attribute `at`, so that equal readings count as changes
    #[arg(long)]
    pub stamp: bool,
    /// The compare-and-swap preconditions.
    #[command(flatten)]
    pub unchanged: UnchangedArgs,
    /// The other preconditions.
    #[command(flatten)]
    pub condition: ConditionArgs,
    /// Records a reason with the change; `dhlrs log` shows it
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// Sets a TTL, after which the bag node is removed, e.g. 30s, 2h, 7d
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub ttl: Option<Duration>,
    /// With --ttl: keeps renewing the TTL until this command is stopped, and then removes the bag node
    #[arg(long, requires = "ttl", conflicts_with_all = ["stdin", "if_missing", "if_present", "if_rev", "if_unchanged_since", "if_locked"])]
    pub keep_alive: bool,
    /// The `--if-locked` precondition.
    #[command(flatten)]
    pub locked: super::LockedArgs,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// The compare-and-swap preconditions shared by `set`, `rm`, `mv` and `rename`.
#[derive(Debug, clap::Args)]
pub struct UnchangedArgs {
    /// The same as --if-unchanged-since
    #[arg(long, value_name = "REV", value_parser = parse_revision)]
    pub if_rev: Option<RevisionFrom>,
    /// Compare-and-swap: writes only if nothing at or below the bag node has changed since this revision
    ///
    /// REV is N or INCARNATION/N; see the `revision` field of `dhlrs get --json`. The bag node must exist.
    #[arg(long, value_name = "REV", value_parser = parse_revision)]
    pub if_unchanged_since: Option<RevisionFrom>,
}

/// The other preconditions of `set`. They are mutually exclusive.
#[derive(Debug, clap::Args)]
#[group(multiple = false)]
pub struct ConditionArgs {
    /// Writes only if the bag node is missing
    #[arg(long, conflicts_with_all = ["if_rev", "if_unchanged_since"])]
    pub if_missing: bool,
    /// Writes only if the bag node exists
    #[arg(long, conflicts_with = "if_rev")]
    pub if_present: bool,
    /// Refuses to replace a bag that has children
    #[arg(long, conflicts_with = "if_rev")]
    pub keep_branch: bool,
}

/// The precondition of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// The bag node does not exist.
    Missing,
    /// The bag node exists.
    Present,
    /// The bag node has not changed since this revision.
    Revision(RevisionFrom),
    /// The bag node has no children.
    NoBranch,
}

impl SetArgs {
    pub(crate) fn time_to_live(&self) -> Option<Ttl> {
        self.ttl.map(|ttl| Ttl::new(ttl, self.keep_alive))
    }

    /// The precondition given on the command line, if any.
    #[must_use]
    pub fn condition(&self) -> Option<Condition> {
        let ConditionArgs {
            if_missing,
            if_present,
            keep_branch,
        } = self.condition;
        let revision = self.unchanged.if_rev.map(Condition::Revision);
        revision
            .or(if_missing.then_some(Condition::Missing))
            .or(if_present.then_some(Condition::Present))
            .or(keep_branch.then_some(Condition::NoBranch))
    }
}

/// Arguments of `rm`.
#[derive(Debug, clap::Args)]
pub struct RemoveArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'; may end in ?attribute
    ///
    /// With --where, the path is a pattern. Each matching record is removed, unless it has changed since it was selected.
    #[arg(value_name = "ADDRESS")]
    pub target: WatchTarget,
    /// The options that select records for removal.
    #[command(flatten)]
    pub choice: super::ChoiceArgs,
    /// With --where: prints the matching paths without removing them
    #[arg(long, requires = "filters")]
    pub dry_run: bool,
    /// Records a reason with the change; `dhlrs log` shows it
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// The compare-and-swap preconditions.
    #[command(flatten)]
    pub unchanged: UnchangedArgs,
    /// The `--if-locked` precondition.
    #[command(flatten)]
    pub locked: super::LockedArgs,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `invalidate`, `refresh` and `materialise`.
#[derive(Debug, clap::Args)]
pub struct EditArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `mv`.
#[derive(Debug, clap::Args)]
pub struct MoveArgs {
    /// The bag node to move
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The full new address of the bag node, in the same store, or with the same path in another store of the node; LIST.#N
    /// moves it to index N of a list
    #[arg(value_name = "NEW-ADDRESS")]
    pub to: PathTarget,
    /// The new position among its siblings: first, last, at:N, before:LABEL, after:LABEL
    #[arg(long, value_name = "P", value_parser = parse_position)]
    pub position: Option<Position>,
    /// Records a reason with the change; `dhlrs log` shows it
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// The compare-and-swap preconditions.
    #[command(flatten)]
    pub unchanged: UnchangedArgs,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `rename`.
#[derive(Debug, clap::Args)]
pub struct RenameArgs {
    /// The bag node to rename
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The new label; special characters do not need escaping
    #[arg(value_name = "LABEL", value_parser = parse_label)]
    pub label: Label,
    /// Records a reason with the change; `dhlrs log` shows it
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// The compare-and-swap preconditions.
    #[command(flatten)]
    pub unchanged: UnchangedArgs,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `transaction`.
#[derive(Debug, clap::Args)]
pub struct TransactionArgs {
    /// The store or bag node to change; all paths read from stdin are relative to this address
    #[arg(value_name = "ADDRESS", default_value = "//main")]
    pub target: PathTarget,
    /// Records a reason with the changes; `dhlrs log` shows it
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// Has no effect
    #[arg(long, hide = true)]
    pub unique_labels: bool,
    /// The `--if-locked` precondition.
    #[command(flatten)]
    pub locked: super::LockedArgs,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `import`.
#[derive(Debug, clap::Args)]
pub struct ImportArgs {
    /// The bag to import into; objects are merged into its content, and lists are replaced
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The file; - reads stdin
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// The file format; by default detected from the file extension or, failing that, from the first bytes
    #[arg(long, value_enum)]
    pub format: Option<FileFormat>,
    /// Uses this field, column or XML attribute as the label of each record
    ///
    /// If a record has no field with this name, FIELD is read as a path within the record, e.g. state.id. By default, the records
    /// form a list.
    #[arg(long, value_name = "FIELD")]
    pub key: Option<String>,
    /// Replaces the bag's content: also removes bag nodes that are not in the file
    ///
    /// Only the differences are written. They are applied atomically if they fit in one transaction. If several
    /// transactions are needed, the command prints a note before it writes.
    #[arg(long)]
    pub replace: bool,
    /// With --replace: writes only if nothing at or below ADDRESS has changed since this revision
    #[arg(long, value_name = "REV", requires = "replace", value_parser = parse_revision)]
    pub if_unchanged_since: Option<RevisionFrom>,
    /// Writes only the bag nodes that are missing, and keeps existing values
    #[arg(long, conflicts_with_all = ["replace", "if_unchanged_since"])]
    pub if_missing: bool,
    /// Prints the planned changes without writing them: KIND PATH OLD -> NEW
    #[arg(long)]
    pub dry_run: bool,
    /// Records a reason with the changes; `dhlrs log` shows it
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// The column types of a table, e.g. level=float,at=timestamp, or auto
    ///
    /// By default, a stored column keeps its type. A new column becomes int or decimal if all its cells print back unchanged,
    /// and otherwise text.
    ///
    /// With auto, a column becomes int, float, bool or timestamp if all its cells parse as that type. To override one column,
    /// write e.g. `auto,zip=text`. An empty cell in a typed column becomes null.
    #[arg(long, value_name = "COLUMN=TYPE,…", conflicts_with = "typed")]
    pub types: Vec<ColumnTypes>,
    /// Reads 2,5 as 2.5 and 1.250 as 1250
    #[arg(long)]
    pub decimal_comma: bool,
    /// The column separator of a table: one character, or tab; by default detected from the header
    #[arg(long, aliases = ["sep", "separator"], value_name = "CHAR", value_parser = parse_delimiter)]
    pub delimiter: Option<u8>,
    /// The line number of a table's header; the lines above it are skipped
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub header_line: Option<u64>,
    /// The encoding of the file, e.g. windows-1252 or utf-16le
    ///
    /// The default is the encoding that the file declares, or UTF-8 if it declares none.
    #[arg(long, alias = "charset", value_name = "NAME", value_parser = parse_encoding)]
    pub encoding: Option<TextEncoding>,
    /// Preserves application-specific YAML tags, such as !include and !secret, without evaluating them
    ///
    /// A tagged scalar becomes a string that starts with the tag: "!secret wifi". A tagged list or mapping is wrapped in a bag,
    /// with the tag as its label.
    #[arg(long, conflicts_with = "typed")]
    pub keep_tags: bool,
    /// Reads a file written by `dhlrs export --typed`
    #[arg(long, conflicts_with = "key")]
    pub typed: bool,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// The formats of `import` and `export`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum FileFormat {
    /// JSON
    Json,
    /// JSON Lines: one record per line
    #[value(alias = "ndjson")]
    Jsonl,
    /// YAML 1.2
    #[value(alias = "yml")]
    Yaml,
    /// TOML
    Toml,
    /// CSV with a header
    Csv,
    /// Tab-separated values with a header
    Tsv,
    /// XML; the root element corresponds to the bag
    Xml,
    /// A .env file: NAME=VALUE on each line
    #[value(alias = "dotenv")]
    Env,
    /// A Java .properties file
    Properties,
}

impl From<FileFormat> for dhlrs::files::InputFormat {
    fn from(format: FileFormat) -> Self {
        match format {
            FileFormat::Json => Self::Json,
            FileFormat::Jsonl => Self::Jsonl,
            FileFormat::Yaml => Self::Yaml,
            FileFormat::Toml => Self::Toml,
            FileFormat::Csv => Self::Csv,
            FileFormat::Tsv => Self::Tsv,
            FileFormat::Xml => Self::Xml,
            FileFormat::Env => Self::Env,
            FileFormat::Properties => Self::Properties,
        }
    }
}

pub(super) fn parse_delimiter(text: &str) -> Result<u8, Failure> {
    match text.as_bytes() {
        b"tab" | b"\\t" => Ok(b'\t'),
        [one] if one.is_ascii_punctuation() && *one != b'"' || matches!(one, b'\t' | b' ') => {
            Ok(*one)
        }
        _ => Err(Failure::new(
            FailureKind::Usage,
            format!("`{text}` is not a valid column separator"),
        )
        .hint("write ';', ',' or '|' in quotes, or tab")),
    }
}

pub(super) fn parse_encoding(text: &str) -> Result<TextEncoding, Failure> {
    TextEncoding::named(text).ok_or_else(|| {
        Failure::new(FailureKind::Usage, format!("`{text}` is not a supported encoding"))
            .hint("use utf-8, utf-16le, windows-1252, macintosh, shift_jis, gbk or another encoding listed at \
             encoding.spec.whatwg.org; convert other files to UTF-8")
    })
}

fn parse_label(text: &str) -> Result<Label, Failure> {
    Label::new(text).map_err(|cause| {
        Failure::new(FailureKind::Usage, cause.to_string())
            .hint("a label must have 1 to 255 bytes and no control characters; store longer text as a value")
            .caused_by(cause)
    })
}
