//! The options that select records for `query` and `rm`.

use dhlrs_bag::Value;

use crate::error::{Failure, FailureKind};
use crate::values::literal;

/// The options that filter, sort and limit records.
#[derive(Debug, Default, PartialEq, clap::Args)]
pub struct ChoiceArgs {
    /// Selects the records for which this expression is true, e.g. 'status == "open" and total > 100'
    #[arg(long = "where", value_name = "EXPRESSION")]
    pub filters: Vec<String>,
    /// Sets the parameter $NAME for use in expressions; VALUE has the same syntax as in `set`
    #[arg(long = "arg", value_name = "NAME=VALUE", value_parser = parse_argument)]
    pub arguments: Vec<(String, Value)>,
    /// Sorts by these fields or expressions; by default records are in tree order
    #[arg(long, value_name = "FIELD,…", allow_hyphen_values = true)]
    pub sort: Vec<String>,
    /// Reverses the order
    #[arg(long)]
    pub desc: bool,
    /// Selects at most N records; by default all
    #[arg(long, value_name = "N")]
    pub limit: Option<usize>,
}

/// The options that make `query` print whole records.
#[derive(Debug, Default, PartialEq, clap::Args)]
pub struct SearchArgs {
    /// The filter, sort order and limit.
    #[command(flatten)]
    pub choice: ChoiceArgs,
    /// Prints only these fields of each record
    #[arg(long, value_name = "FIELD,…", value_delimiter = ',')]
    pub fields: Vec<String>,
    /// Prints only the number of matching records
    #[arg(long, conflicts_with_all = ["fields", "limit", "cursor"])]
    pub count: bool,
    /// Prints the next page; take CURSOR from the note printed with the previous page
    #[arg(long, value_name = "CURSOR")]
    pub cursor: Option<String>,
    /// Prints a table for spreadsheets, with a row for each record
    #[arg(long, conflicts_with_all = ["count", "follow"])]
    pub csv: bool,
    /// Prints the result as one line of JSON, now and whenever it changes
    #[arg(long)]
    pub follow: bool,
}

fn parse_argument(text: &str) -> Result<(String, Value), Failure> {
    let (name, value) = text.split_once('=').ok_or_else(|| {
        Failure::new(FailureKind::Usage, "an argument must be NAME=VALUE")
            .hint("write --where 'total > $least' --arg least=100")
    })?;
    Ok((
        name.trim_start_matches('$').to_owned(),
        literal::parse(value, None)?,
    ))
}
