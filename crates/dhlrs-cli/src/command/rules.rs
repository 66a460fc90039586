//! The arguments of `rules`.

use std::path::PathBuf;

use dhlrs_bag::formats::TextEncoding;

use super::ClientArgs;
use super::write::parse_encoding;
use crate::values::target::{PathTarget, StoreTarget};

/// Arguments of `rules`.
#[derive(Debug, clap::Args)]
pub struct RulesArgs {
    /// The action.
    #[command(subcommand)]
    pub action: RulesAction,
}

/// Actions on rules.
#[derive(Debug, clap::Subcommand)]
pub enum RulesAction {
    /// Checks a rule file, and prints errors and warnings; does not need a running node
    Check {
        /// The rule file
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// The encoding of FILE, e.g. windows-1252; by default UTF-8, unless the file has a byte order mark
        #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
        encoding: Option<TextEncoding>,
    },
    /// Evaluates rules against exported stores, and prints the resulting conclusions (derived facts) and reactions
    /// (writes and calls)
    ///
    /// This is a dry run: it changes nothing, and does not need a running node.
    Run {
        /// The rule file
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// The encoding of FILE, e.g. windows-1252; by default UTF-8, unless the file has a byte order mark
        #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
        encoding: Option<TextEncoding>,
        /// A store that the rules read, and the file that `dhlrs export` wrote for it (repeatable)
        #[arg(value_name = "STORE=JSON-FILE")]
        stores: Vec<String>,
    },
    /// Replaces a store's rules; prints how rules and conclusions change, and which reactions the new rules would
    /// repeat
    Load {
        /// MACHINE/PROCESS/STORE or '//STORE'
        #[arg(value_name = "STORE")]
        target: StoreTarget,
        /// The rule file
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// The encoding of FILE, e.g. windows-1252; by default UTF-8, unless the file has a byte order mark
        #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
        encoding: Option<TextEncoding>,
        /// Prints the differences without loading the rules
        #[arg(long)]
        dry_run: bool,
        /// Does not trigger reactions for data that already matches the new rules
        #[arg(long, conflicts_with = "dry_run")]
        skip: bool,
        /// The connection options.
        #[command(flatten)]
        client: Box<ClientArgs>,
    },
    /// Explains a conclusion or a reaction: prints its rule and facts, traced back to stored bag nodes
    Why {
        /// The address of a conclusion, e.g. '//alarms/Dry.w7', or of the record that a rule has fired, e.g.
        /// '//alarms/fired.tell.KEY'
        #[arg(value_name = "ADDRESS")]
        target: PathTarget,
        /// The connection options.
        #[command(flatten)]
        client: Box<ClientArgs>,
    },
    /// Explains why a rule does not match: prints how many candidate matches pass each condition, and why a condition
    /// fails
    WhyNot {
        /// MACHINE/PROCESS/STORE or '//STORE'
        #[arg(value_name = "STORE")]
        target: StoreTarget,
        /// The name of the rule
        #[arg(value_name = "RULE")]
        rule: String,
        /// Considers only facts with this field value, e.g. w.well=w7 (repeatable)
        #[arg(value_name = "VARIABLE.FIELD=VALUE")]
        fields: Vec<String>,
        /// The connection options.
        #[command(flatten)]
        client: Box<ClientArgs>,
    },
    /// Prints the state of the rules; the exit code is 1 if a rule is halted or stopped, or if reactions fail
    Status {
        /// MACHINE/PROCESS/STORE or '//STORE'
        #[arg(value_name = "STORE")]
        target: StoreTarget,
        /// The connection options.
        #[command(flatten)]
        client: Box<ClientArgs>,
    },
}

impl RulesAction {
    /// The connection options. `None`: the action does not connect to a node.
    #[must_use]
    pub const fn client(&self) -> Option<&ClientArgs> {
        match self {
            Self::Check { .. } | Self::Run { .. } => None,
            Self::Load { client, .. }
            | Self::Why { client, .. }
            | Self::WhyNot { client, .. }
            | Self::Status { client, .. } => Some(client),
        }
    }
}
