//! The arguments of `forward`.

use super::ClientArgs;
use crate::values::target::StoreTarget;

/// Arguments of `forward`.
#[derive(Debug, clap::Args)]
pub struct ForwardArgs {
    /// The action
    pub action: ForwardAction,
    /// The store that sends: MACHINE/PROCESS/STORE or '//STORE'
    #[arg(value_name = "STORE")]
    pub target: StoreTarget,
    /// Chooses the forward or publication by its target, as in the line `backlog` of `status`
    ///
    /// By default, the command takes all that have a gap, or the only one of the store.
    #[arg(long, value_name = "TARGET")]
    pub to: Option<String>,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// The action of `forward`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum ForwardAction {
    /// Sends the present values, and waits while the target takes them
    Repair,
    /// Accepts the gap, and sends nothing
    Dismiss,
}
