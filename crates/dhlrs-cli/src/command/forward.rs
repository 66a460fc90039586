//! The arguments of `forward`.

use super::ClientArgs;
use crate::values::target::StoreTarget;

/// Arguments of `forward`.
#[derive(Debug, clap::Args)]
pub struct ForwardArgs {
    /// The action
    pub action: ForwardAction,
    /// The source store, or a target store whose status lists the gap: MACHINE/PROCESS/STORE or '//STORE'
    #[arg(value_name = "STORE")]
    pub target: StoreTarget,
    /// Selects a forward or publication by its target, as shown in a `backlog` or `source` line of `dhlrs status`
    ///
    /// By default, the command selects every forward and publication that has a gap (dropped changes). If the store has
    /// just one forward or publication, that one is always selected. If that selects nothing, it selects the gaps of all
    /// forwards into the store. At a target, `dismiss --to` also removes the source from the status until its next contact.
    #[arg(long, value_name = "TARGET")]
    pub to: Option<String>,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// The action of `forward`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum ForwardAction {
    /// Sends the current values again, and waits for the target to receive them
    Repair,
    /// Accepts the moved records of an archive, or else a gap, and sends nothing
    Dismiss,
}
