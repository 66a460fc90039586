//! The facts that a replica logs for itself.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{NodeId, Value};
use dhlrs_clock::Stamp;
use dhlrs_identity::PublicKey;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::durable::replica::LocalFact;
use dhlrs_store_core::state::State;

use crate::replica::Replica;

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
        let repeats = self
            .repeats
            .iter()
            .map(|(node, (stamp, value))| LocalFact::Repeated {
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

impl Replica {
    pub(crate) fn log_fact(&mut self, state: &mut State, fact: LocalFact) {
        state.log(&Record::Fact(fact.clone()));
        self.take_fact(fact);
    }

    pub(crate) fn take_fact(&mut self, fact: LocalFact) {
        match fact {
            LocalFact::CaughtUp(has) => self.facts.has_caught_up = Some(has),
            LocalFact::Repeated { node, stamp, value } => {
                // A later write of this replica must rank after the repetition, whatever the clock says then.
                self.clock.raise(stamp);
                self.facts.repeats.insert(node, (stamp, value));
            }
            LocalFact::Browser(author) => _ = self.facts.browsers.insert(author),
            LocalFact::Author(key) => {
                // The feeds of the former key are now those of another author.
                (self.own, self.unheard, self.left) = (None, None, None);
                self.facts.authors.push(key);
            }
        }
    }
}
