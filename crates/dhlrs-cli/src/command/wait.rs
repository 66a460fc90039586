//! The arguments of `wait`.

use super::ClientArgs;
use crate::values::target::PathTarget;

/// Arguments of `wait`.
#[derive(Debug, clap::Args)]
// A node reads its logs before it answers, and a cluster elects its leader.
#[command(mut_arg("timeout", |timeout| timeout.default_value("30s").help("Waits this long in all: 500ms, 5s, 2m")))]
pub struct WaitArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'; without it, waits only for the node at --via
    #[arg(value_name = "ADDRESS")]
    pub target: Option<PathTarget>,
    /// Waits for this value, spelled as `dhlrs get` prints it
    #[arg(value_name = "VALUE", allow_negative_numbers = true)]
    pub value: Option<String>,
    /// Waits until nothing is at the address
    #[arg(long, requires = "target", conflicts_with = "value")]
    pub missing: bool,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}
