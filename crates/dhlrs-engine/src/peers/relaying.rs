//! The neighbours between which this process relays requests.

use dhlrs_path::NodeName;

use crate::peers::Peers;

/// The neighbours between which a process relays. A relayed request has the rights of the process that relays it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Relaying {
    /// None.
    Never,
    /// All, except two that the process has dialled: each admits the process, but may not admit the other.
    #[default]
    UnlessBothDialled,
    /// All.
    Always,
}

impl Peers {
    pub(crate) const fn set_relaying(&mut self, relaying: Relaying) {
        self.relaying = relaying;
    }

    pub(crate) fn relays(&self) -> bool {
        self.relaying != Relaying::Never
    }

    pub(crate) fn relays_between(&self, one: &NodeName, other: &NodeName) -> bool {
        let is_dialled = |name| self.neighbour(name).is_some_and(|peer| peer.is_dialled);
        match self.relaying {
            Relaying::Never => false,
            Relaying::UnlessBothDialled => !(is_dialled(one) && is_dialled(other)),
            Relaying::Always => true,
        }
    }
}
