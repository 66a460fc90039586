//! The arguments of `wait`.

use super::ClientArgs;
use crate::values::target::PathTarget;

/// Arguments of `wait`.
#[derive(Debug, clap::Args)]
// The default timeout is longer than for other commands: a starting node must replay its logs, and a cluster must elect
// a leader.
#[command(mut_arg("timeout", |timeout| timeout.default_value("30s").help("How long to wait in total, e.g. 500ms, 5s, 2m")))]
pub struct WaitArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'; if omitted, waits only until the --via node responds
    #[arg(value_name = "ADDRESS")]
    pub target: Option<PathTarget>,
    /// Waits until the bag node has this value, in the format that `dhlrs get` prints
    #[arg(value_name = "VALUE", allow_negative_numbers = true)]
    pub value: Option<String>,
    /// Waits until nothing exists at the address
    #[arg(long, requires = "target", conflicts_with = "value")]
    pub missing: bool,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}
