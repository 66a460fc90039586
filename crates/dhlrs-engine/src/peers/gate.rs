//! Gives each neighbour its rights, and ends its link session when those rights change.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_identity::PublicKey;
use dhlrs_link::{Admission, Approach, EndingKind, Peer};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_store::RightsView;
use dhlrs_wire::Route;
use dhlrs_wire::access::{Holder, Permit, Principal, PrincipalKind, Right};

use crate::access::{AccessList, Trust};
use crate::peers::loans::Loans;
use crate::peers::{Neighbour, Peers};
use crate::port::Output;

#[derive(Debug)]
pub(super) struct Gate {
    /// The key of this process, which the members of its cluster share.
    key: PublicKey,
    /// The key of the cluster's other secret. `None`: the secret is not being rotated.
    other_key: Option<PublicKey>,
    /// The key of the user who runs this process. `None`: it is not known.
    user_key: Option<PublicKey>,
    /// The keys that the configuration admits.
    allowed: Admission,
    /// The names of the dialled nodes, each reserved for that node's keys. Only peers that just sync must respect them.
    dialled: Admission,
    /// The access list. `None`: the process has no access file, and trusts its own user.
    list: Option<AccessList>,
    pub(super) loans: Loans,
    /// The version of the cluster's rights that `list` has. `None`: the list comes from an access file.
    rights_version: Option<u64>,
    /// The callers of the admin requests in flight, by request id.
    admin_callers: BTreeMap<u64, Arc<Peer>>,
    /// The callers that have lost their rights. Their link sessions end after the next answer.
    leaving: Vec<(Arc<Peer>, (EndingKind, &'static str))>,
}

impl Gate {
    pub(super) fn new(key: PublicKey, allowed: Admission) -> Self {
        Self {
            key,
            other_key: None,
            user_key: None,
            allowed,
            dialled: Admission::default(),
            list: None,
            loans: Loans::default(),
            rights_version: None,
            admin_callers: BTreeMap::new(),
            leaving: Vec::new(),
        }
    }

    /// Returns a key's rights, or `None` if it has no rights.
    pub(super) fn trust(&self, key: &PublicKey, approach: Approach) -> Option<Trust> {
        if let Some(trust) = self.listed(key).or_else(|| self.loans.trust(key)) {
            return Some(trust.clone());
        }
        let is_user = approach.is_own_user() || self.user_key == Some(*key);
        let (kind, permit) = if self.is_own(key) {
            (PrincipalKind::Own, Permit::ADMIN)
        } else if is_user && self.list.is_none() {
            (PrincipalKind::Loopback, Permit::ADMIN)
        } else if self.allowed.admits_key(key) {
            (PrincipalKind::Allowed, Permit::UNLIMITED)
        } else if self.list.is_some() {
            return None;
        } else {
            return Some(Trust::syncing(key));
        };
        Some(Trust::unlisted(kind, key, Some(permit)))
    }

    fn is_own(&self, key: &PublicKey) -> bool {
        *key == self.key || Some(*key) == self.other_key
    }

    fn admission(&self) -> Admission {
        let mut admission = self.allowed.clone();
        if let Some(list) = &self.list {
            list.add_to(&mut admission);
        }
        admission
    }

    fn listed(&self, key: &PublicKey) -> Option<&Trust> {
        self.list.as_ref()?.get(key)
    }
}

impl Peers {
    pub(crate) const fn set_other_member_key(&mut self, key: PublicKey) {
        self.gate.other_key = Some(key);
    }

    pub(crate) fn set_user_key(&mut self, key: PublicKey) {
        self.gate.user_key = Some(key);
        self.links.admission_mut().allow(key, None);
    }

    pub(crate) fn set_dialled_names(&mut self, names: Admission) {
        self.gate.dialled = names;
    }

    /// Returns a neighbour, unless it only syncs and `target` is the name of a dialled node with another key. Such routes
    /// stay in the table, because a neighbour may announce a name before the dialled node first answers.
    pub(crate) fn neighbour_for(&self, name: &NodeName, target: &NodeName) -> Option<&Neighbour> {
        self.neighbour(name).filter(|via| {
            !(via.trust.only_syncs() && self.gate.dialled.reserves(target, &via.peer.key))
        })
    }

    /// Whether a process with this key counts as a member of this process's cluster.
    pub(crate) fn is_member_key(&self, key: &PublicKey) -> bool {
        self.gate.is_own(key)
    }

    pub(crate) const fn has_access_list(&self) -> bool {
        self.gate.list.is_some()
    }

    pub(crate) fn admits_key(&self, key: &PublicKey) -> bool {
        self.gate.allowed.admits_key(key) || self.gate.listed(key).is_some()
    }

    /// Returns the name of a listed key's principal.
    pub(crate) fn listed_name(&self, key: &PublicKey) -> Option<&str> {
        Some(self.gate.listed(key)?.principal.name())
    }

    pub(crate) fn trust(&self, peer: &Peer) -> Trust {
        match self
            .neighbour(&peer.name)
            .filter(|neighbour| neighbour.peer.key == peer.key)
        {
            Some(neighbour) => neighbour.trust.clone(),
            None => self
                .gate
                .trust(&peer.key, Approach::Unknown)
                .unwrap_or_else(|| Trust::none(&peer.key)),
        }
    }

    pub(crate) fn principals_of(&self, holder: &Holder) -> Vec<(PublicKey, Arc<Principal>)> {
        let keys = match holder {
            Holder::Key(key, _) => vec![*key],
            Holder::Name(name) => self.gate.admission().keys_named(name).copied().collect(),
        };
        let ways = keys
            .into_iter()
            .flat_map(|key| [(key, Approach::Dialled), (key, Approach::OwnUser)]);
        let mut found =
            Vec::from_iter(ways.filter_map(|(key, approach)| {
                Some((key, self.gate.trust(&key, approach)?.principal))
            }));
        found.dedup();
        found
    }

    /// Whether a neighbour has this right to a whole store of this process.
    pub(crate) fn has_store(&self, peer: &Peer, right: Right, store: &StoreName) -> bool {
        self.trust(peer)
            .limit()
            .is_none_or(|limit| limit.has_store(right, store))
    }

    /// Returns the connected neighbours that get no route, because their names are unverified.
    pub(crate) fn unnamed(&self) -> impl Iterator<Item = &Arc<Peer>> {
        self.connected
            .values()
            .filter(|neighbour| !neighbour.has_proven_name())
            .map(|neighbour| &neighbour.peer)
    }

    /// The version of the cluster's rights that this process enforces. `None`: it enforces none.
    pub(crate) const fn rights_version(&self) -> Option<u64> {
        self.gate.rights_version
    }

    /// Enforces the content of an access file, unless the rights of a cluster are in force.
    pub(crate) fn set_access(&mut self, now: Time, list: AccessList, out: &mut Vec<Output>) {
        if self.gate.rights_version.is_none() {
            self.enforce(now, list, out);
        }
    }

    pub(crate) fn set_rights(&mut self, now: Time, view: &RightsView, out: &mut Vec<Output>) {
        if !view.rights.is_founded {
            return;
        }
        let version = Some(view.rights.version);
        let mut list = match &self.gate.list {
            Some(list) if self.gate.rights_version == version => list.clone(),
            _ => AccessList::new(&Vec::from_iter(view.rights.lines())),
        };
        list.standing = Some(view.standing);
        self.gate.rights_version = version;
        self.enforce(now, list, out);
    }

    /// Keeps the caller's link until its request is answered, because that request may be the one that removes its rights.
    pub(crate) fn note_admin_call(&mut self, id: u64, caller: Arc<Peer>) {
        self.gate.admin_callers.insert(id, caller);
    }

    pub(crate) fn end_admin_call(&mut self, now: Time, id: u64, out: &mut Vec<Output>) {
        let Some(caller) = self.gate.admin_callers.remove(&id) else {
            return;
        };
        let leaving = self
            .gate
            .leaving
            .extract_if(.., |(peer, _)| *peer == caller);
        if let Some((peer, ending)) = leaving.last() {
            self.dismiss(now, &peer, ending, out);
        }
    }

    fn enforce(&mut self, now: Time, mut list: AccessList, out: &mut Vec<Output>) {
        if let Some(user) = self.gate.user_key {
            list.ensure_admin(user);
        }
        list.restrict_stand_in();
        let before = self.gate.list.replace(list).unwrap_or_default();
        let mut admission = self.gate.admission();
        for peer in Vec::from_iter(self.links.peers().cloned()) {
            let listed = self.gate.listed(&peer.key).map(Trust::rights);
            let has_changed = before.get(&peer.key).map(Trust::rights) != listed;
            // Every peer with a session has passed the check of its approach.
            let ending = match admission.denies(&peer, Approach::OwnUser) {
                _ if has_changed && listed.is_none() => {
                    (EndingKind::Denied, "the rights of the key were withdrawn")
                }
                Some(why) if self.gate.loans.trust(&peer.key).is_none() => {
                    (EndingKind::Denied, why)
                }
                _ if has_changed => (EndingKind::Done, "the rights of the key have changed"),
                _ => continue,
            };
            if self
                .gate
                .admin_callers
                .values()
                .any(|caller| *caller == peer)
            {
                self.distrust(&peer);
                self.gate.leaving.push((peer, ending));
            } else {
                self.dismiss(now, &peer, ending, out);
            }
        }
        if let Some(list) = self.gate.list.as_ref().filter(|list| list.is_behind()) {
            admission = self.gate.allowed.clone();
            list.restrict(&mut admission);
        }
        self.links.admission_mut().replace_keys(admission);
    }

    /// Drops the routes that a neighbour may not announce.
    pub(crate) fn check_announcement(&self, peer: &Peer, routes: &mut Vec<Route>) {
        let trust = self.trust(peer);
        if let Some(limit) = trust.limit() {
            routes.retain(|route| limit.has_name(&route.node));
        } else if trust.only_syncs() {
            routes.retain(|route| !self.gate.allowed.reserves(&route.node, &peer.key));
        }
    }

    pub(super) fn dismiss(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        (kind, why): (EndingKind, &str),
        out: &mut Vec<Output>,
    ) {
        // The neighbour's messages may still be in the queue of events.
        self.distrust(peer);
        self.with_links(out, |links, outputs| {
            links.dismiss(now, peer, kind, why, outputs)
        });
    }

    fn distrust(&mut self, peer: &Peer) {
        if let Some(neighbour) = self.connected.get_mut(&peer.name) {
            neighbour.trust = Trust::none(&peer.key);
        }
    }
}
