//! The committed rights of a cluster, and whether this member has caught up with them.

use std::sync::Arc;

use dhlrs_store_core::port::Outputs;
use dhlrs_store_core::port::strong::{RightsStanding, RightsView, StrongOutput};
use dhlrs_wire::access::ClusterRights;

#[derive(Debug, Default)]
pub(crate) struct Rights {
    pub(crate) committed: Arc<ClusterRights>,
    /// The commit group with head's newest change of the rights. 0: head has the committed rights.
    pub(crate) proposed_in: u64,
    /// Whether the process enforces the rights of this store.
    pub(crate) is_reported: bool,
    /// `None`: the member has not caught up since its start.
    standing: Option<RightsStanding>,
}

impl Rights {
    /// Takes the rights of a head whose last change of them is committed.
    pub(crate) fn commit(&mut self, rights: &Arc<ClusterRights>, out: &mut Outputs) {
        self.proposed_in = 0;
        if self.committed.version != rights.version {
            self.committed = rights.clone();
            self.report(out);
        }
    }

    pub(crate) fn note_leader(&mut self, has_leader: bool, out: &mut Outputs) {
        let standing = if has_leader {
            RightsStanding::CatchingUp
        } else {
            RightsStanding::CutOff
        };
        self.standing = self.standing.map(|_| standing);
        self.report(out);
    }

    pub(crate) fn note_confirmed(&mut self, out: &mut Outputs) {
        self.standing = Some(RightsStanding::Current);
        self.report(out);
    }

    fn report(&self, out: &mut Outputs) {
        if let Some(standing) = self.standing {
            let rights = self.committed.clone();
            out.push(StrongOutput::Rights(RightsView { rights, standing }));
        }
    }
}
