//! The rights of neighbours.

mod limit;
mod scope_filter;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_identity::PublicKey;
use dhlrs_link::Admission;
use dhlrs_path::NodeName;
use dhlrs_store::RightsStanding;
use dhlrs_wire::access::{KeyLine, Permit, Principal, PrincipalKind};

pub(crate) use limit::{Limit, is_for_any_replica};
pub(crate) use scope_filter::Sight;

/// The parsed content of an access file.
#[derive(Clone, Debug, Default)]
pub struct AccessList {
    keys: BTreeMap<PublicKey, Trust>,
    names: Vec<(NodeName, PublicKey)>,
    /// How the member stands to the rights of its cluster. `None`: the list comes from an access file.
    pub(crate) standing: Option<RightsStanding>,
    /// Whether the list only stands in for rights with which a member has yet to catch up.
    pub(crate) is_stand_in: bool,
}

/// The rights of a neighbour. They stay the same for a whole link session.
#[derive(Clone, Debug)]
pub(crate) struct Trust {
    pub(crate) principal: Arc<Principal>,
    /// The neighbour's restrictions. `None`: the neighbour may announce any route, and receive any request. Unless it
    /// [only syncs](Self::only_syncs), it may also read and write everything, and vouches for the processes whose
    /// requests it relays.
    limit: Option<Arc<Limit>>,
    /// Whether the neighbour is an admin of the access file of a member that has not caught up, and reads only the status.
    pub(crate) only_reads_status: bool,
}

impl AccessList {
    /// Combines the rights from the lines of an access file. An invitation's key may connect, but has no rights.
    pub fn new<'a>(lines: impl IntoIterator<Item = &'a KeyLine>) -> Self {
        let mut holders = BTreeMap::<PublicKey, (Vec<Permit>, BTreeSet<NodeName>)>::new();
        for line in lines {
            let (permits, names) = holders.entry(line.key).or_default();
            if line.invited_until.is_none() {
                permits.push(line.permit.clone());
                names.extend(line.name.clone());
            }
        }
        let mut list = Self::default();
        for (key, (permits, names)) in holders {
            list.names
                .extend(names.iter().map(|name| (name.clone(), key)));
            let name = names
                .first()
                .map_or_else(|| key.to_string(), NodeName::to_string);
            let principal = Principal::new(PrincipalKind::Key, name, permits);
            list.keys.insert(key, Trust::new(principal, names));
        }
        list
    }

    /// Returns the list of a member that has yet to catch up with the rights of its cluster. The admins of its access file
    /// may read the status, and all other keys must connect again later.
    pub fn stand_in<'a>(lines: impl IntoIterator<Item = &'a KeyLine>) -> Self {
        Self {
            is_stand_in: true,
            ..Self::new(lines)
        }
    }

    /// Takes all rights from a stand-in, except that its admins read the status.
    pub(crate) fn restrict_stand_in(&mut self) {
        if !self.is_stand_in {
            return;
        }
        self.keys.retain(|_, trust| trust.principal.is_admin());
        for (key, trust) in &mut self.keys {
            *trust = Trust {
                only_reads_status: true,
                ..Trust::none(key)
            };
        }
    }

    /// Makes the key of the node's user an admin if the list has none, so that nobody is locked out.
    pub(crate) fn ensure_admin(&mut self, user: PublicKey) {
        if self.keys.values().any(|trust| trust.principal.is_admin()) {
            return;
        }
        let listed = self.keys.get(&user);
        let name = listed.map_or_else(
            || user.to_string(),
            |trust| trust.principal.name().to_owned(),
        );
        let principal = Principal::new(PrincipalKind::Key, name, vec![Permit::ADMIN]);
        self.keys
            .insert(user, Trust::new(principal, BTreeSet::new()));
    }

    pub(crate) fn get(&self, key: &PublicKey) -> Option<&Trust> {
        self.keys.get(key)
    }

    /// Whether the list may lack a removal that the leader has, so that it admits no new link.
    pub(crate) fn is_behind(&self) -> bool {
        self.standing == Some(RightsStanding::CatchingUp)
    }

    /// Adds everything except the keys.
    pub(crate) fn restrict(&self, admission: &mut Admission) {
        admission.require_key();
        if self.is_stand_in
            || self
                .standing
                .is_some_and(|own| own != RightsStanding::Current)
        {
            admission.mark_provisional();
        }
        for (name, key) in &self.names {
            admission.reserve(name.clone(), *key);
        }
    }

    pub(crate) fn add_to(&self, admission: &mut Admission) {
        self.restrict(admission);
        for key in self.keys.keys() {
            admission.list(*key);
        }
    }
}

impl Trust {
    pub(crate) fn new(principal: Principal, names: BTreeSet<NodeName>) -> Self {
        let principal = Arc::new(principal);
        let limit = (!principal.is_unlimited()).then(|| {
            Arc::new(Limit {
                principal: principal.clone(),
                names,
            })
        });
        Self {
            principal,
            limit,
            only_reads_status: false,
        }
    }

    /// Returns the rights of a key that is not listed in the access file.
    pub(crate) fn unlisted(kind: PrincipalKind, key: &PublicKey, permit: Option<Permit>) -> Self {
        Self::new(
            Principal::new(kind, key.to_string(), Vec::from_iter(permit)),
            BTreeSet::new(),
        )
    }

    /// Returns the rights of a peer that this process has dialled, and trusts no further.
    pub(crate) fn syncing(key: &PublicKey) -> Self {
        Self {
            limit: None,
            ..Self::unlisted(PrincipalKind::Dialled, key, None)
        }
    }

    /// Whether the neighbour's own requests may only serve the sync of replicated stores.
    pub(crate) fn only_syncs(&self) -> bool {
        self.limit.is_none() && self.principal.permits().is_empty()
    }

    pub(crate) fn none(key: &PublicKey) -> Self {
        Self::unlisted(PrincipalKind::Key, key, None)
    }

    /// Returns the rights that are compared to decide whether a link session must end. For an admin, an additional line
    /// in the access file changes nothing.
    pub(crate) fn rights(&self) -> (bool, bool, Option<&Arc<Limit>>) {
        (
            self.principal.is_admin(),
            self.only_reads_status,
            self.limit(),
        )
    }

    pub(crate) const fn limit(&self) -> Option<&Arc<Limit>> {
        self.limit.as_ref()
    }
}
