//! Maps keys to node names.

use std::collections::BTreeMap;

use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;

/// Node names, keyed by public key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Names(BTreeMap<PublicKey, NodeName>);

impl Names {
    /// Records the name of the node with this key.
    pub fn insert(&mut self, key: PublicKey, name: NodeName) {
        self.0.insert(key, name);
    }

    /// Returns the name of the node with this key.
    #[must_use]
    pub fn of(&self, key: &PublicKey) -> Option<&NodeName> {
        self.0.get(key)
    }

    /// Returns an abbreviated key, and the name of its node if the name is known.
    #[must_use]
    pub fn short(&self, key: &PublicKey) -> String {
        let beginning: String = key.to_string().chars().take(8).collect();
        match self.of(key) {
            Some(name) => format!("{beginning} {name}"),
            None => beginning,
        }
    }
}
