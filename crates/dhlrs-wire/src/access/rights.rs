//! The listed and the removed keys of a node.

use std::collections::BTreeSet;

use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, Path, StoreName};
use serde::{Deserialize, Serialize};

use super::{KeyLine, Permit};
use crate::text;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRights {
    /// All access-file lines except pending invitations.
    #[serde(with = "text::list")]
    pub lines: Vec<KeyLine>,
    /// The removal records, oldest first.
    pub removals: Vec<Removals>,
}

/// Records that a key has lost rights. A key with such a record and no line counts as removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removals {
    pub key: PublicKey,
    #[serde(with = "text::option")]
    pub name: Option<NodeName>,
    /// The number of times that the key has lost rights. A member with a lower count has missed a removal.
    pub count: u32,
}

impl KeyRights {
    /// Collects the rights, omitting the lines of pending invitations.
    pub fn new(lines: impl IntoIterator<Item = KeyLine>, removals: Vec<Removals>) -> Self {
        let lines = lines
            .into_iter()
            .filter(|line| line.invited_until.is_none())
            .collect();
        Self { lines, removals }
    }

    /// The keys that have a removal record and no line.
    pub fn removed(&self) -> impl Iterator<Item = PublicKey> {
        let listed = BTreeSet::from_iter(self.lines.iter().map(|line| line.key));
        self.removals
            .iter()
            .map(|noted| noted.key)
            .filter(move |key| !listed.contains(key))
    }

    /// The key that was last removed under this name.
    #[must_use]
    pub fn former_key(&self, name: &NodeName) -> Option<PublicKey> {
        let noted = self
            .removals
            .iter()
            .rfind(|noted| noted.name.as_ref() == Some(name));
        noted
            .map(|noted| noted.key)
            .filter(|key| self.lines.iter().all(|line| line.key != *key))
    }
}

/// Returns the topmost paths in a store to which these permits allow writes. If the whole store is writable, returns
/// the root path.
pub fn writable_paths<'a>(
    permits: impl IntoIterator<Item = &'a Permit>,
    store: &StoreName,
) -> Vec<Path<'static>> {
    let mut paths: Vec<Path<'static>> = Vec::new();
    for permit in permits.into_iter().filter(|permit| permit.writes()) {
        if !permit.has_scopes() {
            return vec![Path::ROOT];
        }
        for path in permit.places_in(store.as_str()) {
            if !paths.iter().any(|above| path.starts_with(above)) {
                paths.retain(|below| !below.starts_with(path));
                paths.push(path.clone());
            }
        }
    }
    paths
}
