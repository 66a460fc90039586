//! A process as a member of a cluster: its additional node names, and its links with the other members.

mod clock;
mod links;

use std::collections::BTreeMap;

use dhlrs_clock::Time;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_store::Role;

use crate::cluster::links::MemberLinks;
use crate::peers::Peers;
use crate::port::Output;
use crate::port::member::ClusterNames;
use crate::stores::Stores;

#[derive(Debug, Default)]
pub(crate) struct Cluster {
    /// The cluster's node names. `None`: the process has no strong store, and is not a member.
    names: Option<ClusterNames>,
    /// The strong stores, keyed by the id that their members use in messages.
    stores: BTreeMap<[u8; 32], StoreName>,
    links: MemberLinks,
    /// Whether the process announces [`ClusterNames::any`].
    is_announced: bool,
    /// Monotonic time in ms at which a strong store will have been leaderless for too long. `None`: every strong store
    /// has a known leader.
    overdue_at_ms: Option<u64>,
}

impl Cluster {
    /// Adds a strong store. The cluster names of the first store apply to all stores.
    pub(crate) fn add(&mut self, store: StoreName, names: ClusterNames) {
        let id = self.names.get_or_insert(names).id_of(&store);
        self.stores.insert(id, store);
    }

    pub(crate) fn has_name(&self, name: &NodeName) -> bool {
        self.names
            .as_ref()
            .is_some_and(|names| *name == names.any || *name == names.leader)
    }

    /// Returns the node name that addresses any member. `None`: the process is not a member.
    pub(crate) fn any_name(&self) -> Option<&NodeName> {
        Some(&self.names.as_ref()?.any)
    }

    pub(crate) const fn is_announced(&self) -> bool {
        self.is_announced
    }

    /// Returns the node name that followers use to forward requests to the leader. `None`: the process is not a member.
    pub(crate) fn leader_name(&self) -> Option<&NodeName> {
        Some(&self.names.as_ref()?.leader)
    }

    /// Announces or withdraws the cluster's name, depending on whether its stores have leaders. Returns whether this
    /// call has withdrawn the name.
    pub(crate) fn note_leaders(
        &mut self,
        now: Time,
        stores: &Stores,
        peers: &mut Peers,
        out: &mut Vec<Output>,
    ) -> bool {
        let Some(names) = &self.names else {
            return false;
        };
        let leaderless = stores
            .iter()
            .find(|(_, store)| store.role() == Some(&Role::Follows(None)));
        let due_ms = leaderless
            .and_then(|(_, store)| store.group())
            .map(|group| now.monotonic_ms + group.leaderless_ms_max);
        self.overdue_at_ms = due_ms.map(|due_ms| self.overdue_at_ms.unwrap_or(due_ms));
        let is_announced = self
            .overdue_at_ms
            .is_none_or(|at_ms| self.is_announced && now.monotonic_ms < at_ms);
        if std::mem::replace(&mut self.is_announced, is_announced) == is_announced {
            return false;
        }
        peers.set_alias(now, is_announced.then(|| names.any.clone()), out);
        !is_announced
    }

    /// Returns the monotonic time in ms at which the announcement is withdrawn. `None`: no withdrawal is scheduled.
    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        self.overdue_at_ms.filter(|_| self.is_announced)
    }
}
