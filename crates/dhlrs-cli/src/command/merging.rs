//! The commands for data that several replicas write at once.

use std::time::Duration;

use dhlrs::policy::PolicyName;
use dhlrs_bag::{Decimal, Value};

use super::{ClientArgs, StoreArgs};
use crate::error::{Failure, FailureKind};
use crate::values::duration::parse_duration;
use crate::values::literal::ValueType;
use crate::values::position::parse_position;
use crate::values::target::{PathTarget, PatternTarget};

/// Arguments of `add`.
#[derive(Debug, clap::Args)]
pub struct AddArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'; a missing bag node counts as 0
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// An int or a decimal: 1, -3, 1.5
    #[arg(value_name = "NUMBER", allow_negative_numbers = true, value_parser = parse_amount)]
    pub amount: Value,
    /// Adds a note to the change, which `dhlrs watch --json` shows
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// Removes the bag node after this time: 30s, 2h, 7d
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub ttl: Option<Duration>,
    /// The condition on a lock.
    #[command(flatten)]
    pub locked: super::LockedArgs,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `append`.
#[derive(Debug, clap::Args)]
pub struct AppendArgs {
    /// The bag: MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// A value as for `set`, or a JSON object; - reads it from stdin
    #[arg(value_name = "VALUE", allow_negative_numbers = true)]
    pub value: String,
    /// Stores the value as this type
    #[arg(long = "type", value_name = "TYPE", value_enum)]
    pub value_type: Option<ValueType>,
    /// Inserts into a list: first, last, at:N, before:LABEL, after:LABEL
    #[arg(long, value_name = "P", value_parser = parse_position)]
    pub position: Option<dhlrs_bag::Position>,
    /// Adds a note to the change, which `dhlrs watch --json` shows
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// Removes the bag node after this time: 30s, 2h, 7d
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub ttl: Option<Duration>,
    /// The condition on a lock.
    #[command(flatten)]
    pub locked: super::LockedArgs,
    /// The connection.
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

/// Actions on the bindings of merge policies.
#[derive(Debug, clap::Subcommand)]
pub enum PolicyAction {
    /// Binds a policy to the paths that match a pattern, and prints the revision
    Set {
        /// MACHINE/PROCESS/STORE/PATTERN or '//STORE/PATTERN'
        #[arg(value_name = "PATTERN")]
        target: PatternTarget,
        /// last, max, min, first, all, or the name of a function of your program
        #[arg(value_name = "NAME", value_parser = parse_policy)]
        name: PolicyName,
        /// The connection.
        #[command(flatten)]
        client: ClientArgs,
    },
    /// Removes the binding of exactly this pattern, and prints the revision
    Rm {
        /// MACHINE/PROCESS/STORE/PATTERN or '//STORE/PATTERN'
        #[arg(value_name = "PATTERN")]
        target: PatternTarget,
        /// The connection.
        #[command(flatten)]
        client: ClientArgs,
    },
    /// Prints the bindings: PATTERN, tab, NAME; the first one that matches a path counts
    List(StoreArgs),
}

impl PolicyAction {
    /// The connection.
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
            "not an int of 64 bits, nor a decimal of up to 28 digits",
        )
        .hint("write a number such as 1, -3 or 1.5")
    })
}

fn parse_policy(text: &str) -> Result<PolicyName, Failure> {
    text.parse().map_err(|cause: dhlrs::policy::PolicyError| {
        Failure::new(FailureKind::Usage, cause.to_string())
            .hint("the built-in policies are last, max, min, first and all; `dhlrs add` counts")
    })
}
