//! The arguments of `setup`.

use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use dhlrs::SetupKind;
use dhlrs_path::NodeName;

use super::serve::parse_node_name;

/// Arguments of `setup`.
#[derive(Debug, clap::Args)]
pub struct SetupArgs {
    /// The action.
    #[command(subcommand)]
    pub action: SetupAction,
    /// The data directory, as given to `serve`; for a member of a cluster, DATA/NAME/N
    #[arg(long, value_name = "DIR", global = true)]
    pub data: Option<PathBuf>,
    /// Selects the default directory of `serve --name MACHINE/PROCESS`
    #[arg(long, value_name = "MACHINE/PROCESS", global = true, value_parser = parse_node_name)]
    pub name: Option<NodeName>,
}

/// Actions on the saved set-up.
#[derive(Debug, clap::Subcommand)]
pub enum SetupAction {
    /// Prints the stores and the saved options: KIND, tab, VALUE
    List,
    /// Ends a saved option, at the next start that omits it; the backlog of a forward or a publication is then dropped
    Drop {
        /// The kind, as `setup list` prints it
        #[arg(value_parser = kinds())]
        kind: SetupKind,
        /// The value, as `setup list` prints it, or the STORE/PATTERN of checks; not needed for the only option of its kind
        value: Option<String>,
    },
}

fn kinds() -> impl TypedValueParser<Value = SetupKind> {
    PossibleValuesParser::new(SetupKind::ALL.map(SetupKind::as_str)).try_map(|word| {
        let found = SetupKind::ALL
            .into_iter()
            .find(|kind| kind.as_str() == word);
        found.ok_or("unknown kind")
    })
}
