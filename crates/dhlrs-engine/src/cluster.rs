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

/// Time in ms without a leader after which a member no longer announces the cluster's name.
const LEADERLESS_MS_MAX: u64 = 3_000;

#[derive(Debug, Default)]
pub(crate) struct Cluster {
    /// `None`: the process has no strong store, and is no member.
    names: Option<ClusterNames>,
    /// The strong stores, by the id under which their members talk.
    stores: BTreeMap<[u8; 32], StoreName>,
    links: MemberLinks,
    /// Whether the process announces [`ClusterNames::any`].
    is_announced: bool,
    /// Monotonic time in ms since which a strong store has known no leader. `None`: each knows one.
    leaderless_since_ms: Option<u64>,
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
        let mut roles = stores.iter().filter_map(|(_, store)| store.role());
        let is_leaderless = roles.any(|role| *role == Role::Follows(None));
        let since_ms = self.leaderless_since_ms.unwrap_or(now.monotonic_ms);
        self.leaderless_since_ms = is_leaderless.then_some(since_ms);
        let is_overdue = now.monotonic_ms >= since_ms + LEADERLESS_MS_MAX;
        let is_announced = !is_leaderless || self.is_announced && !is_overdue;
        if std::mem::replace(&mut self.is_announced, is_announced) == is_announced {
            return false;
        }
        peers.set_alias(now, is_announced.then(|| names.any.clone()), out);
        !is_announced
    }

    /// Monotonic time in ms at which the announcement is withdrawn. `None`: that is not due.
    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        let since_ms = self.leaderless_since_ms.filter(|_| self.is_announced);
        since_ms.map(|since_ms| since_ms + LEADERLESS_MS_MAX)
    }
}
