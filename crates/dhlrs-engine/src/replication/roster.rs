//! The roster: the last contact with each replica that has been a neighbour.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_clock::Time;
use dhlrs_feed::FeedLinkId;
use dhlrs_identity::PublicKey;
use dhlrs_path::StoreName;
use dhlrs_store::Store;
use dhlrs_wire::access::{Holder, PrincipalKind, writable_paths};
use dhlrs_wire::{ContactState, KnownReplica, LastContact, Problem, ProblemKind, ROSTER_ROWS_MAX};

use crate::peers::Peers;
use crate::port::Output;
use crate::replication::Replication;
use crate::requests::Router;
use crate::stores::Stores;

/// The delay in ms between a link opening or closing and saving the list of known replicas (the roster).
const ROSTER_SAVE_MS: u64 = 5_000;
/// The time in ms between two saves while links are open.
const ROSTER_REFRESH_MS: u64 = 600_000;
/// How long a cut-off replica is reported as a problem after its last contact, in ms. The time is limited because the
/// replica may never reconnect.
const CUT_OFF_PROBLEM_MS: u64 = 30 * 86_400_000;

#[derive(Debug, Default)]
pub(crate) struct Roster {
    contacts: BTreeMap<(StoreName, PublicKey), LastContact>,
    /// Whether the driver stores the roster.
    is_kept: bool,
    /// Monotonic time in ms of the next save. `None`: the stored roster is current.
    pub(crate) save_ms: Option<u64>,
}

impl Roster {
    /// Restores the last [`Output::Roster`] from before the restart.
    pub(crate) fn restore(&mut self, rows: Vec<KnownReplica>) {
        let contacts = rows
            .into_iter()
            .filter_map(|row| Some(((row.store, row.key), row.contact?)));
        self.contacts = contacts.take(ROSTER_ROWS_MAX).collect();
        self.is_kept = true;
    }

    fn note(&mut self, name: (StoreName, PublicKey), mut contact: LastContact) {
        match self.contacts.get(&name).map(|earlier| earlier.state) {
            Some(ContactState::CutOff) if contact.state == ContactState::Unknown => {
                contact.state = ContactState::CutOff
            }
            None if self.contacts.len() >= ROSTER_ROWS_MAX => {
                let oldest = self
                    .contacts
                    .iter()
                    .min_by_key(|(_, contact)| contact.wall_ms);
                if let Some(oldest) = oldest.map(|(name, _)| name.clone()) {
                    self.contacts.remove(&oldest);
                }
            }
            _ => {}
        }
        self.contacts.insert(name, contact);
    }

    pub(super) fn forget(&mut self, now: Time, store: &StoreName) {
        self.contacts.retain(|(of, _), _| of != store);
        self.save_within(now, ROSTER_SAVE_MS);
    }

    fn save_within(&mut self, now: Time, ms: u64) {
        if self.is_kept {
            self.save_ms = Some(self.save_ms.unwrap_or(u64::MAX).min(now.monotonic_ms + ms));
        }
    }

    /// Returns the newest contact under each name. A replica that joins again uses a new key.
    fn newest<'a>(
        &'a self,
        store: &StoreName,
    ) -> impl Iterator<Item = (PublicKey, &'a LastContact)> + use<'a> {
        let from = self
            .contacts
            .range((store.clone(), PublicKey::from_bytes([0; 32]))..);
        let mut all = Vec::from_iter(from.take_while(|((of, _), _)| of == store));
        all.sort_by_key(|(_, contact)| (&contact.node, std::cmp::Reverse(contact.wall_ms)));
        all.dedup_by_key(|(_, contact)| &contact.node);
        all.into_iter().map(|((_, key), contact)| (*key, contact))
    }
}

impl Replication {
    /// Returns a store's other replicas, sorted by name, followed by the store's authors that have never been
    /// neighbours.
    pub(crate) fn known_replicas(
        &mut self,
        router: &Router<'_>,
        name: &StoreName,
    ) -> Vec<KnownReplica> {
        let Some(store) = router.stores.get(name) else {
            return Vec::new();
        };
        let mut linked = BTreeSet::new();
        for (link, key) in Vec::from_iter(self.replica_links(name).map(|(id, peer)| (id, peer.key)))
        {
            self.refresh_link(router.now, router.stores, link);
            self.roster.save_within(router.now, ROSTER_REFRESH_MS);
            linked.insert(key);
        }
        let is_unmet = |key: &PublicKey| {
            *key != router.peers.key() && !self.roster.contacts.contains_key(&(name.clone(), *key))
        };
        let unmet = authors(store)
            .into_iter()
            .filter(is_unmet)
            .map(|key| (key, None));
        let met = self.roster.newest(name).map(|(key, contact)| {
            let mut contact = contact.clone();
            if matches!(
                contact.state,
                ContactState::InSync | ContactState::NotInSync
            ) && store.replica().is_revoked(&key)
            {
                contact.state = ContactState::Revoked;
            }
            (key, Some(contact))
        });
        let rows = met.chain(unmet).map(|(key, contact)| KnownReplica {
            store: name.clone(),
            key,
            is_connected: linked.contains(&key),
            contact,
        });
        rows.take(ROSTER_ROWS_MAX).collect()
    }

    /// Records a contact after a neighbour's first gossip about a store, or after gossip that shows a fork.
    pub(super) fn note_gossip(
        &mut self,
        router: &mut Router<'_>,
        id: FeedLinkId,
        store: &StoreName,
        is_first: bool,
    ) {
        let Some(link) = self.links.get_mut(&id) else {
            return;
        };
        let has_forked = router
            .stores
            .get(store)
            .is_some_and(|own| own.replica().is_on_other_branch(id))
            && link.forked_stores.insert(store.clone());
        if has_forked {
            router.warn(format!("store {store}: {}", other_branch(&link.peer.name)));
        }
        if is_first || has_forked {
            self.note_contact(router, id);
        }
    }

    /// Records a contact with the replicas on a link that has opened or closed.
    pub(super) fn note_contact(&mut self, router: &mut Router<'_>, link: FeedLinkId) {
        if self.refresh_link(router.now, router.stores, link) {
            self.roster.save_within(router.now, ROSTER_SAVE_MS);
        }
    }

    /// Saves the roster if a save is due by this monotonic time in ms.
    pub(crate) fn save_roster(&mut self, router: &mut Router<'_>, due_by_ms: u64) {
        if self.roster.save_ms.take_if(|ms| *ms <= due_by_ms).is_none() {
            return;
        }
        self.refresh_roster(router.now, router.stores);
        let rows = self
            .roster
            .contacts
            .iter()
            .map(|((store, key), contact)| KnownReplica {
                store: store.clone(),
                key: *key,
                is_connected: false,
                contact: Some(contact.clone()),
            });
        router.out.push(Output::Roster(rows.collect()));
    }

    /// Returns the replicas that were on another branch of the control log at their last contact.
    pub(super) fn fork_problems(
        &mut self,
        now: Time,
        peers: &Peers,
        stores: &Stores,
    ) -> Vec<Problem> {
        self.refresh_roster(now, stores);
        let mut problems = Vec::new();
        for (name, store) in stores
            .iter()
            .filter(|(_, store)| store.replica().control_log().is_some())
        {
            let kind = match store.replica().has_root_key() {
                true => ProblemKind::CopyCutOff,
                false => ProblemKind::ControlForked,
            };
            // Ignore forks seen before this replica's last successful sync, because this replica may have rejoined
            // since. This does not apply to the root-key node, which never changes its branch.
            let synced = self.roster.newest(name).filter(|(_, contact)| {
                contact.state == ContactState::InSync && !store.replica().has_root_key()
            });
            let synced_ms = synced
                .map(|(_, contact)| contact.wall_ms)
                .max()
                .unwrap_or(0);
            let since_ms = synced_ms.max(now.wall_ms.saturating_sub(CUT_OFF_PROBLEM_MS));
            for (key, contact) in self.roster.newest(name) {
                let is_recent = contact.wall_ms >= since_ms;
                // A replica that signs in rejoins by itself, under another name.
                let signs_in = || {
                    !peers.admits_key(&key)
                        && (store.replica().is_browser(&key) || stores.has_template_for(name))
                };
                if contact.state == ContactState::CutOff
                    && is_recent
                    && !store.replica().is_revoked(&key)
                    && !signs_in()
                {
                    problems.push(
                        Problem::new(kind, other_branch(&contact.node)).in_store(name.as_str()),
                    );
                }
            }
        }
        problems
    }

    fn refresh_roster(&mut self, now: Time, stores: &Stores) {
        for link in Vec::from_iter(self.links.keys().copied()) {
            if self.refresh_link(now, stores, link) {
                self.roster.save_within(now, ROSTER_REFRESH_MS);
            }
        }
    }

    /// Updates the roster for a link. Returns whether the neighbour has a replica.
    fn refresh_link(&mut self, now: Time, stores: &Stores, id: FeedLinkId) -> bool {
        let Some(link) = self.links.get(&id) else {
            return false;
        };
        for name in &link.shared_stores {
            let Some(store) = stores.get(name) else {
                continue;
            };
            let contact = LastContact {
                node: link.peer.name.clone(),
                wall_ms: now.wall_ms,
                level: dhlrs_link::VERSION,
                state: store.replica().contact_state(id),
            };
            self.roster.note((name.clone(), link.peer.key), contact);
        }
        !link.shared_stores.is_empty()
    }
}

fn other_branch(node: &dhlrs_path::NodeName) -> String {
    format!(
        "nothing is exchanged with {node}, because its control log has forked from this replica's control log"
    )
}

/// At a root-key node with an access file, returns the grants that exceed the rights of their keys.
pub(super) fn grant_problems(roster: &Roster, peers: &Peers, stores: &Stores) -> Vec<Problem> {
    use PrincipalKind::{Allowed, Key, Own};

    let mut problems = Vec::new();
    for (name, store) in stores
        .iter()
        .filter(|(_, store)| peers.has_access_list() && store.replica().has_root_key())
    {
        for key in authors(store) {
            // A browser that signs in has no line. It links only with this node, which enforces its rights. In the store of
            // a template, a key that was never a neighbour is the node's own from before a restore.
            let has_met = || roster.contacts.contains_key(&(name.clone(), key));
            let mut principals = peers.principals_of(&Holder::Key(key, None));
            principals.retain(|(_, principal)| matches!(principal.kind(), Key | Allowed | Own));
            if principals.is_empty()
                && (store.replica().is_browser(&key) || stores.has_template_for(name) && !has_met())
            {
                continue;
            }
            let permits = principals
                .iter()
                .flat_map(|(_, principal)| principal.permits());
            let may_write = store
                .replica()
                .grant_of(&key)
                .is_some_and(|grant| !grant.is_empty());
            if may_write
                && !store
                    .replica()
                    .is_granted_within(&key, &writable_paths(permits, name))
            {
                let message = format!(
                    "the grant of {key} exceeds its rights in the access file, and other replicas accept its changes"
                );
                problems.push(
                    Problem::new(ProblemKind::GrantUnlisted, message).in_store(name.as_str()),
                );
            }
        }
    }
    problems
}

/// Returns the keys that have a grant. For a store without a root key, returns the keys that have written.
fn authors(store: &Store) -> BTreeSet<PublicKey> {
    match store.replica().control_log() {
        Some(log) => log
            .grants()
            .map(|(feed, _)| feed.author)
            .filter(|key| !store.replica().is_revoked(key))
            .collect(),
        None => store
            .replica()
            .feeds_held()
            .map(|(feed, _)| feed.author)
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn note(roster: &mut Roster, number: u64, machine: &str) {
        let key = PublicKey::from_bytes(*blake3::hash(&number.to_le_bytes()).as_bytes());
        let contact = LastContact {
            node: format!("{machine}/main").parse().unwrap(),
            wall_ms: number,
            level: 5,
            state: ContactState::InSync,
        };
        roster.note(("wells".parse().unwrap(), key), contact);
    }

    fn times(roster: &Roster) -> BTreeSet<u64> {
        roster
            .newest(&"wells".parse().unwrap())
            .map(|(_, contact)| contact.wall_ms)
            .collect()
    }

    #[test]
    fn a_full_roster_forgets_the_oldest_contact() {
        let mut roster = Roster::default();
        let last = ROSTER_ROWS_MAX as u64;
        (0..=last).for_each(|number| note(&mut roster, number, &format!("phone{number}")));
        assert_eq!(times(&roster), (1..=last).collect());
    }

    #[test]
    fn a_new_key_takes_the_row_of_its_name() {
        let mut roster = Roster::default();
        for (number, machine) in [(1, "ida"), (2, "olaf"), (3, "ida")] {
            note(&mut roster, number, machine);
        }
        assert_eq!(times(&roster), [2, 3].into());
    }
}
