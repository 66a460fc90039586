//! The state of a store, as other processes and people see it.

use dhlrs_bag::Value;
use dhlrs_wire::StoreStatus;

use crate::config::Authority;
use crate::kinds;
use crate::machine::Store;
use crate::state::State;

impl Store {
    /// Which processes decide what is written to the store.
    #[must_use]
    pub fn authority(&self) -> Authority {
        self.authority.kind()
    }

    /// A hash of the tree that a replica shows, and of the events that it has reduced. Replicas with the same events have
    /// the same hash. `None`: the store is not replicated. `O(feeds)`, and some microseconds for each bag node that has
    /// changed since the last call.
    pub fn state_hash(&mut self) -> Option<[u8; 32]> {
        match &mut self.authority {
            kinds::Authority::Replicated(own) => Some(own.replica.state_hash()),
            _ => None,
        }
    }

    /// An attribute of the root in the newest tree, which readers may not see yet. `None`: there is no such attribute, or
    /// the store is not open.
    #[must_use]
    pub fn newest_root_attribute(&self, name: &str) -> Option<Value> {
        let root = self.is_open().then(|| self.core.head.bag.root())?;
        root.attributes().get(name).cloned()
    }

    /// The status of the store, for `dhlrs status`.
    #[must_use]
    pub fn status(&self) -> StoreStatus {
        let core = &self.core;
        StoreStatus {
            name: core.config.name.to_string(),
            authority: self.authority.as_str().to_owned(),
            state: match &core.state {
                State::Opening(_) => "opening".to_owned(),
                State::Open => "open".to_owned(),
                State::Fenced { why, .. } => format!("fenced: {why}"),
            },
            revision: self.revision(),
            oldest: core.watches.oldest(),
            nodes: core.published.tree.len(),
            durable: core.config.logged && !matches!(core.state, State::Fenced { .. }),
            sessions: core.head.sessions.len() as u64,
            watches: core.watches.len() as u64,
            forwards: core.forwards.status(&core.head.forwards),
        }
    }
}
