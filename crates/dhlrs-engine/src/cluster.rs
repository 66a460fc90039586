//! A process as a member of a cluster: its further names, and the way of requests to the leader of a strong store.

pub(crate) mod links;
pub(crate) mod port;
pub(crate) mod rules;

use std::collections::BTreeMap;

use dhlrs_clock::Time;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_resolver::Resolvers;
use dhlrs_store::{ExtendedInput as StoreInput, Role, Store, StoreError};
use dhlrs_wire::{Refusal, RefusalKind};

use crate::cluster::links::MemberLinks;
use crate::cluster::port::{ClusterNames, MemberInput};
use crate::compat::extended::Outputs;
use crate::engine::Engine;
use crate::requests::Ask;
use crate::requests::pending::{Binding, Origin, Place};

/// Time in ms without a leader after which a member no longer announces the cluster's name.
const LEADERLESS_MS_MAX: u64 = 3_000;

/// The state of a process that has strong stores.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) names: ClusterNames,
    /// The strong stores, by the id under which their members talk.
    pub(crate) stores: BTreeMap<[u8; 32], StoreName>,
    pub(crate) links: MemberLinks,
    /// Whether the process announces [`ClusterNames::any`].
    pub(crate) is_announced: bool,
    /// Monotonic time in ms since which a strong store has known no leader. `None`: each knows one.
    leaderless_since_ms: Option<u64>,
}

impl Cluster {
    /// Monotonic time in ms at which the announcement is withdrawn. `None`: that is not due.
    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        let since_ms = self.leaderless_since_ms.filter(|_| self.is_announced);
        since_ms.map(|since_ms| since_ms + LEADERLESS_MS_MAX)
    }
}

impl Engine {
    /// Adds a strong store, and makes the process a member of the cluster. All strong stores of a process belong to the
    /// cluster of the first one.
    ///
    /// # Errors
    ///
    /// Those of [`Store::strong`].
    #[doc(hidden)]
    pub fn open_strong(
        &mut self,
        config: dhlrs_store::Config,
        resolvers: Resolvers,
        names: ClusterNames,
    ) -> Result<(), StoreError> {
        let name = config.name.clone();
        self.add_store(Store::strong(config, resolvers)?);
        let cluster = self.cluster.get_or_insert_with(|| Cluster {
            names,
            stores: BTreeMap::new(),
            links: MemberLinks::default(),
            is_announced: false,
            leaderless_since_ms: None,
        });
        cluster.stores.insert(cluster.names.id_of(&name), name);
        Ok(())
    }

    pub(crate) fn member_input(
        &mut self,
        now: Time,
        store: &StoreName,
        input: MemberInput,
        out: &mut Outputs,
    ) {
        let input = match input {
            MemberInput::Store(input) => input,
            MemberInput::Send(message) => return self.send_to_member(now, store, message, out),
        };
        let before = self.role_of(store).cloned();
        self.store_input(now, store, StoreInput::Strong(input));
        if self.role_of(store) == before.as_ref() {
            return;
        }
        self.tell_lead(now, store);
        // The answers of tickets that were taken back come first, so that the outbox retries them too.
        self.carry_out_stores(now, out);
        let refusal = Refusal::new(
            RefusalKind::Unavailable,
            format!("{store} has changed its leader"),
        );
        for id in self.pending.passed_on(store) {
            self.give_up(now, id, &refusal, out);
        }
        self.note_leaders(now, out);
        self.hurry(now, out);
    }

    /// Announces or withdraws the cluster's name, as the leaders come and go.
    pub(crate) fn note_leaders(&mut self, now: Time, out: &mut Outputs) {
        let Some(cluster) = &mut self.cluster else {
            return;
        };
        let mut roles = self.stores.values().filter_map(Store::role);
        let is_leaderless = roles.any(|role| *role == Role::Follows(None));
        let since_ms = cluster.leaderless_since_ms.unwrap_or(now.monotonic_ms);
        cluster.leaderless_since_ms = is_leaderless.then_some(since_ms);
        let is_overdue = now.monotonic_ms >= since_ms + LEADERLESS_MS_MAX;
        let is_announced = !is_leaderless || cluster.is_announced && !is_overdue;
        if std::mem::replace(&mut cluster.is_announced, is_announced) == is_announced {
            return;
        }
        self.announce(now, out);
        if !is_announced {
            self.end_watches_of_others(now, out);
        }
    }

    /// Ends the watches of other processes on strong stores, so that they resume at a member that has a leader.
    fn end_watches_of_others(&mut self, now: Time, out: &mut Outputs) {
        let streams =
            self.pending
                .streams()
                .filter_map(|pending| match (&pending.origin, &pending.place) {
                    (Origin::Link { peer, id }, Place::Store(store)) if self.is_strong(store) => {
                        Some((peer.clone(), *id))
                    }
                    _ => None,
                });
        let message = format!("{} knows no leader", self.node());
        let refusal = Refusal::new(RefusalKind::Unavailable, message);
        for (peer, id) in streams.collect::<Vec<_>>() {
            self.end_stream(now, &peer, id, refusal.clone(), out);
        }
    }

    /// Whether this process handles the requests for this name.
    pub(crate) fn answers_to(&self, name: &NodeName) -> bool {
        let is_of_cluster = |own: &Cluster| *name == own.names.any || *name == own.names.leader;
        name == self.node() || self.cluster.as_ref().is_some_and(is_of_cluster)
    }

    pub(crate) fn is_strong(&self, store: &StoreName) -> bool {
        self.role_of(store).is_some()
    }

    fn role_of(&self, store: &StoreName) -> Option<&Role> {
        self.cluster.as_ref()?;
        self.stores.get(store)?.role()
    }

    /// Returns a request for this process if it is to be handled here. A follower passes writes on to its leader.
    pub(crate) fn unless_passed_on(
        &mut self,
        now: Time,
        mut ask: Ask,
        out: &mut Outputs,
    ) -> Option<Ask> {
        let (Some(cluster), Some(store)) = (&self.cluster, ask.store.clone()) else {
            return Some(ask);
        };
        let Some(Role::Follows(leader)) = self.role_of(&store) else {
            return Some(ask);
        };
        let is_for_leader = ask.target == cluster.names.leader;
        if !is_for_leader && !ask.request.needs_leader() {
            return Some(ask);
        }
        let link = leader.as_ref().and_then(|leader| self.up.get(leader));
        let Some(link) = link.filter(|_| !is_for_leader) else {
            let message = format!("{} reaches no leader of the store {store}", self.node());
            let result = Err(Refusal::new(RefusalKind::Unavailable, message));
            self.finish(now, ask.origin, false, result, out);
            return None;
        };
        ask.target = cluster.names.leader.clone();
        let (peer, binding) = (link.peer.clone(), Binding::Leader(store));
        self.send_request(now, ask, &peer, binding, out);
        None
    }
}
