//! The rights of neighbours.

mod limit;
mod sight;

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_identity::PublicKey;
use dhlrs_link::Admission;
use dhlrs_path::NodeName;
use dhlrs_wire::access::{KeyLine, Permit, Right};

pub(crate) use limit::Limit;
pub(crate) use sight::Sight;

/// The content of an access file.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct AccessList {
    keys: BTreeMap<PublicKey, Trust>,
    names: Vec<(NodeName, PublicKey)>,
}

/// The rights of a neighbour. They stay the same for a whole link session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Trust {
    Admin,
    /// It reads and writes everywhere, and vouches for the processes behind it.
    Full,
    Limited(Arc<Limit>),
}

impl AccessList {
    /// The key of an invitation may connect, and has no right.
    pub fn new<'a>(lines: impl IntoIterator<Item = &'a KeyLine>) -> Self {
        let (mut limits, mut names) = (BTreeMap::<PublicKey, Limit>::new(), Vec::new());
        for line in lines {
            let limit = limits.entry(line.key).or_default();
            if line.invited_until.is_none() {
                limit.permits.push(line.permit.clone());
                limit.names.extend(line.name.clone());
                names.extend(line.name.clone().map(|name| (name, line.key)));
            }
        }
        let keys = limits
            .into_iter()
            .map(|(key, limit)| (key, Trust::of(limit)))
            .collect();
        Self { keys, names }
    }

    pub(crate) fn get(&self, key: &PublicKey) -> Option<&Trust> {
        self.keys.get(key)
    }

    pub(crate) fn add_to(&self, admission: &mut Admission) {
        for key in self.keys.keys() {
            admission.list(*key);
        }
        for (name, key) in &self.names {
            admission.reserve(name.clone(), *key);
        }
    }
}

impl Trust {
    pub(crate) fn none() -> Self {
        Self::Limited(Arc::default())
    }

    fn of(limit: Limit) -> Self {
        if limit
            .permits
            .iter()
            .any(|permit| permit.right == Right::Admin)
        {
            Self::Admin
        } else if limit.permits.iter().any(Permit::is_unlimited) {
            Self::Full
        } else {
            Self::Limited(Arc::new(limit))
        }
    }

    pub(crate) const fn limit(&self) -> Option<&Arc<Limit>> {
        match self {
            Self::Limited(limit) => Some(limit),
            Self::Admin | Self::Full => None,
        }
    }
}
