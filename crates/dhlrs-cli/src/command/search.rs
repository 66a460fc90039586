//! The options by which `query` and `rm` choose records.

use dhlrs_bag::Value;

use crate::error::{Failure, FailureKind};
use crate::values::literal;

/// Which records, and in which order.
#[derive(Debug, Default, PartialEq, clap::Args)]
pub struct ChoiceArgs {
    /// Takes the records for which this expression is true: 'status == "open" and total > 100'
    #[arg(long = "where", value_name = "EXPRESSION")]
    pub filters: Vec<String>,
    /// Gives $NAME in an expression its value, which is read as by `set`
    #[arg(long = "arg", value_name = "NAME=VALUE", value_parser = parse_argument)]
    pub arguments: Vec<(String, Value)>,
    /// Sorts by these fields or expressions; by default, the order is that of the tree
    #[arg(long, value_name = "FIELD,…", allow_hyphen_values = true)]
    pub sort: Vec<String>,
    /// Reverses the order
    #[arg(long)]
    pub desc: bool,
    /// Takes at most N records
    #[arg(long, value_name = "N")]
    pub limit: Option<usize>,
}

/// The options with which `query` prints whole records.
#[derive(Debug, Default, PartialEq, clap::Args)]
pub struct SearchArgs {
    /// The records.
    #[command(flatten)]
    pub choice: ChoiceArgs,
    /// Prints only these fields of each record
    #[arg(long, value_name = "FIELD,…", value_delimiter = ',')]
    pub fields: Vec<String>,
    /// Prints only the number of the records
    #[arg(long, conflicts_with_all = ["fields", "limit", "cursor"])]
    pub count: bool,
    /// Goes on behind an earlier result, whose note has the cursor
    #[arg(long, value_name = "CURSOR")]
    pub cursor: Option<String>,
    /// Prints the result as one line of JSON, now and whenever it differs
    #[arg(long)]
    pub follow: bool,
}

fn parse_argument(text: &str) -> Result<(String, Value), Failure> {
    let (name, value) = text.split_once('=').ok_or_else(|| {
        Failure::new(FailureKind::Usage, "an argument is NAME=VALUE")
            .hint("write --where 'total > $least' --arg least=100")
    })?;
    Ok((
        name.trim_start_matches('$').to_owned(),
        literal::parse(value, None)?,
    ))
}
