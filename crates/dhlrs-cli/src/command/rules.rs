//! The commands about stores that rules make.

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
    /// Prints the mistakes in a file of rules, and warnings; needs no node
    Check {
        /// The rules
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// The encoding of FILE, such as windows-1252; by default that of its byte order mark, else UTF-8
        #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
        encoding: Option<TextEncoding>,
    },
    /// Prints the conclusions and reactions that would follow from exported stores
    ///
    /// The command changes nothing, and needs no node.
    Run {
        /// The rules
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// The encoding of FILE, such as windows-1252; by default that of its byte order mark, else UTF-8
        #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
        encoding: Option<TextEncoding>,
        /// A store that the rules read, and a file with its `dhlrs export` (repeatable)
        #[arg(value_name = "STORE=JSON-FILE")]
        stores: Vec<String>,
    },
    /// Replaces the rules of a store, and prints the differences in rules and conclusions, and the reactions that will repeat
    Load {
        /// MACHINE/PROCESS/STORE or '//STORE'
        #[arg(value_name = "STORE")]
        target: StoreTarget,
        /// The rules
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// The encoding of FILE, such as windows-1252; by default that of its byte order mark, else UTF-8
        #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
        encoding: Option<TextEncoding>,
        /// Prints the differences, and changes nothing
        #[arg(long)]
        dry_run: bool,
        /// Counts all present matches of the new rules as fired, so that none of them reacts
        #[arg(long, conflicts_with = "dry_run")]
        skip: bool,
        /// The connection.
        #[command(flatten)]
        client: Box<ClientArgs>,
    },
    /// Prints the rule and the facts behind a conclusion or a record, down to stored bag nodes
    Why {
        /// A conclusion, as '//alarms/Dry.w7', or a record, as '//alarms/fired.tell.KEY'
        #[arg(value_name = "ADDRESS")]
        target: PathTarget,
        /// The connection.
        #[command(flatten)]
        client: Box<ClientArgs>,
    },
    /// Prints how many matches pass each condition of a rule, and why one is not met
    WhyNot {
        /// MACHINE/PROCESS/STORE or '//STORE'
        #[arg(value_name = "STORE")]
        target: StoreTarget,
        /// The name of the rule
        #[arg(value_name = "RULE")]
        rule: String,
        /// Considers only facts with this value (repeatable): w.well=w7
        #[arg(value_name = "VARIABLE.FIELD=VALUE")]
        fields: Vec<String>,
        /// The connection.
        #[command(flatten)]
        client: Box<ClientArgs>,
    },
    /// Prints the state of the rules; the exit code is 1 if a rule is halted or stopped, or if reactions fail
    Status {
        /// MACHINE/PROCESS/STORE or '//STORE'
        #[arg(value_name = "STORE")]
        target: StoreTarget,
        /// The connection.
        #[command(flatten)]
        client: Box<ClientArgs>,
    },
}

impl RulesAction {
    /// How to reach a node, for those that ask one.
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
