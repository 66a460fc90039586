//! A process as a member of a cluster: its further names, and its links with the other members.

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
    /// `None`: the process has no strong store, and is no member.
    names: Option<ClusterNames>,
    /// The strong stores, by the id under which their members talk.
    stores: BTreeMap<[u8; 32], StoreName>,
    links: MemberLinks,
    /// Whether the process announces [`ClusterNames::any`].
    is_announced: bool,
    /// Monotonic time in ms at which a strong store will have known no leader for too long. `None`: each knows one.
    overdue_at_ms: Option<u64>,
}

impl Cluster {
    /// Adds a strong store. The names of the first one hold for all.
    pub(crate) fn add(&mut self, store: StoreName, names: ClusterNames) {
        let id = self.names.get_or_insert(names).id_of(&store);
        self.stores.insert(id, store);
    }

    pub(crate) fn has_name(&self, name: &NodeName) -> bool {
        self.names
            .as_ref()
            .is_some_and(|names| *name == names.any || *name == names.leader)
    }

    /// The name of any member. `None`: the process is no member.
    pub(crate) fn any_name(&self) -> Option<&NodeName> {
        Some(&self.names.as_ref()?.any)
    }

    pub(crate) const fn is_announced(&self) -> bool {
        self.is_announced
    }

    /// The name under which followers pass requests on. `None`: the process is no member.
    pub(crate) fn leader_name(&self) -> Option<&NodeName> {
        Some(&self.names.as_ref()?.leader)
    }

    /// Announces or withdraws the cluster's name, as the leaders come and go. Returns whether this call has withdrawn it.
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

    /// Monotonic time in ms at which the announcement is withdrawn. `None`: that is not due.
    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        self.overdue_at_ms.filter(|_| self.is_announced)
    }
}
