//! The state of a store, as other processes and people see it.

use dhlrs_bag::Value;
use dhlrs_wire::StoreStatus;

use crate::config::Authority;
use crate::kinds::Kind;
use crate::machine::Store;
use crate::state::Phase;

impl Store {
    /// Which processes decide what is written to the store.
    #[must_use]
    pub fn authority(&self) -> Authority {
        self.kind.name().authority()
    }

    /// A hash of the tree that a replica shows, and of the events that it has reduced. Replicas with the same events have
    /// the same hash. `None`: the store is not replicated. `O(feeds)`, and some microseconds for each bag node that has
    /// changed since the last call.
    pub fn state_hash(&mut self) -> Option<[u8; 32]> {
        match &mut self.kind {
            Kind::Replicated(own) => Some(own.replica.state_hash()),
            _ => None,
        }
    }

    /// An attribute of the root in the newest tree, which readers may not see yet. `None`: there is no such attribute, or
    /// the store is not open.
    #[must_use]
    pub fn newest_root_attribute(&self, name: &str) -> Option<Value> {
        let root = self.is_open().then(|| self.state.head.bag.root())?;
        root.attributes().get(name).cloned()
    }

    /// The status of the store, for `dhlrs status`.
    #[must_use]
    pub fn status(&self) -> StoreStatus {
        let (state, serving) = (&self.state, &self.serving);
        StoreStatus {
            name: state.config.name.to_string(),
            authority: self.kind.name().to_string(),
            state: match &state.phase {
                Phase::Opening => "opening".to_owned(),
                Phase::Open if let Some(own) = self.kind.strong() => own.state.clone(),
                Phase::Open if let Some(own) = self.kind.mirror() => own.state(state),
                Phase::Open => "open".to_owned(),
                Phase::Fenced { why } => format!("fenced: {why}"),
            },
            revision: self.revision(),
            oldest: serving.watches.oldest(),
            nodes: state.published.tree.len(),
            durable: state.config.logged && !matches!(state.phase, Phase::Fenced { .. }),
            sessions: state.head.sessions.len() as u64,
            watches: (serving.watches.len() + serving.questions.waiting.len()) as u64,
            forwards: serving.forwards.status(&state.head.forwards),
        }
    }
}
