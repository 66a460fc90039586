//! The commands for data that several replicas write concurrently.

use std::time::Duration;

use dhlrs::policy::PolicyName;
use dhlrs_bag::{Decimal, Value};

use super::{ClientArgs, StoreArgs};
use crate::error::{Failure, FailureKind};
use crate::values::duration::parse_duration;
use crate::values::literal::ValueType;
use crate::values::position::parse_position;
use crate::values::target::{GroupTarget, PathTarget, PatternTarget};

/// Arguments of `add`.
#[derive(Debug, clap::Args)]
pub struct AddArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'; a missing bag node is treated as 0
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The amount to add: an integer or a decimal, e.g. 1, -3, 1.5
    #[arg(value_name = "NUMBER", allow_negative_numbers = true, value_parser = parse_amount)]
    pub amount: Value,
    /// Has no effect: the command always prints the sum
    #[arg(long, hide = true)]
    pub sum: bool,
    /// Records a reason with the change; `dhlrs log` shows it
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// Sets a TTL, after which the bag node is removed, e.g. 30s, 2h, 7d
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub ttl: Option<Duration>,
    /// The `--if-locked` precondition.
    #[command(flatten)]
    pub locked: super::LockedArgs,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `append`.
#[derive(Debug, clap::Args)]
pub struct AppendArgs {
    /// The bag: MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// A value in the syntax of `set`, or a JSON object; - reads it from stdin
    #[arg(value_name = "VALUE", allow_negative_numbers = true)]
    pub value: String,
    /// Stores the value as this type
    #[arg(long = "type", value_name = "TYPE", value_enum)]
    pub value_type: Option<ValueType>,
    /// Keeps the line break of a single line from stdin; several lines always keep theirs
    #[arg(long)]
    pub keep_newline: bool,
    /// Creates a missing bag as a list, not as an object; refuses a bag that is no list
    #[arg(long)]
    pub list: bool,
    /// Creates a missing bag as an object with generated keys, without a note
    #[arg(long, conflicts_with_all = ["list", "position"])]
    pub keyed: bool,
    /// Inserts into a list at this position: first, last, at:N, before:LABEL, after:LABEL
    #[arg(long, value_name = "P", value_parser = parse_position)]
    pub position: Option<dhlrs_bag::Position>,
    /// Records a reason with the change; `dhlrs log` shows it
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// Sets a TTL, after which the bag node is removed, e.g. 30s, 2h, 7d
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub ttl: Option<Duration>,
    /// The `--if-locked` precondition.
    #[command(flatten)]
    pub locked: super::LockedArgs,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `conflicts`.
#[derive(Debug, clap::Args)]
pub struct ConflictsArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'; a store such as tech-* stands for all stores with that prefix
    #[arg(value_name = "ADDRESS")]
    pub target: GroupTarget<PathTarget>,
    /// Writes back the record that was removed at ADDRESS during an edit, or the value that was replaced there
    #[arg(long)]
    pub restore: bool,
    /// Gives up the edits of the removed records and replaced values at and below ADDRESS, on all replicas
    #[arg(long, conflicts_with = "restore")]
    pub dismiss: bool,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `policy`.
#[derive(Debug, clap::Args)]
pub struct PolicyArgs {
    /// The action.
    #[command(subcommand)]
    pub action: PolicyAction,
}

/// Actions on merge policies.
#[derive(Debug, clap::Subcommand)]
pub enum PolicyAction {
    /// Sets the merge policy for the paths that match a pattern, and prints the revision
    Set {
        /// MACHINE/PROCESS/STORE/PATTERN or '//STORE/PATTERN'
        #[arg(value_name = "PATTERN")]
        target: PatternTarget,
        /// The policy: last, max, min, first, all, text, or the name of a custom merge function that the node has registered
        #[arg(value_name = "NAME", value_parser = parse_policy)]
        name: PolicyName,
        /// The connection options.
        #[command(flatten)]
        client: ClientArgs,
    },
    /// Removes the policy that was set for exactly this pattern, and prints the revision
    Rm {
        /// MACHINE/PROCESS/STORE/PATTERN or '//STORE/PATTERN'
        #[arg(value_name = "PATTERN")]
        target: PatternTarget,
        /// The connection options.
        #[command(flatten)]
        client: ClientArgs,
    },
    /// Lists the policies: PATTERN, tab, NAME; the first pattern that matches a path applies
    List(StoreArgs),
}

impl PolicyAction {
    /// The connection options.
    #[must_use]
    pub const fn client(&self) -> &ClientArgs {
        match self {
            Self::Set { client, .. } | Self::Rm { client, .. } => client,
            Self::List(args) => &args.client,
        }
    }
}

fn parse_amount(text: &str) -> Result<Value, Failure> {
    let unsigned = text.strip_prefix('+').filter(|rest| !rest.starts_with('-'));
    let number = unsigned.unwrap_or(text);
    let amount = match number.contains('.') {
        true => number.parse::<Decimal>().ok().map(Value::Decimal),
        false => number.parse().ok().map(Value::Int),
    };
    amount.ok_or_else(|| {
        Failure::new(
            FailureKind::BadValue,
            "expected a 64-bit int, or a decimal of up to 28 digits",
        )
        .hint("write a number such as 1, -3 or 1.5")
    })
}

fn parse_policy(text: &str) -> Result<PolicyName, Failure> {
    text.parse().map_err(|cause: dhlrs::policy::PolicyError| {
        Failure::new(FailureKind::Usage, cause.to_string())
            .hint("the built-in policies are last, max, min, first, all and text; for a counter, use `dhlrs add`")
    })
}
