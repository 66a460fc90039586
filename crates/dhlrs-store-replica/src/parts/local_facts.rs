//! The facts that a replica logs for itself.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{NodeId, Value};
use dhlrs_clock::Stamp;
use dhlrs_identity::PublicKey;
use dhlrs_store_core::durable::replica::LocalFact;

#[derive(Debug, Default)]
pub(crate) struct LocalFacts {
    /// Whether the replica has ever had all events of a peer. `None`: it has had content since before it had a peer to
    /// connect to.
    pub(crate) has_caught_up: Option<bool>,
    /// The last time at which a caller has repeated the value of a bag node without an event, and that value.
    pub(crate) repeats: BTreeMap<NodeId, (Stamp, Value)>,
    pub(crate) browsers: BTreeSet<PublicKey>,
    /// The keys that have replaced the first key of the log, the current one last.
    pub(crate) authors: Vec<PublicKey>,
}

impl LocalFacts {
    pub(crate) fn to_vec(&self) -> Vec<LocalFact> {
        let repeats = self.repeats.iter();
        let repeats = repeats.map(|(node, (stamp, value))| LocalFact::Repeated {
            node: *node,
            stamp: *stamp,
            value: value.clone(),
        });
        let browsers = self.browsers.iter().copied().map(LocalFact::Browser);
        let caught_up = self.has_caught_up.map(LocalFact::CaughtUp);
        let authors = self.authors.iter().copied().map(LocalFact::Author);
        Vec::from_iter(repeats.chain(browsers).chain(caught_up).chain(authors))
    }
}
