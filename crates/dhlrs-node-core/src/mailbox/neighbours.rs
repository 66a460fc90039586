//! The linked neighbours and the last errors of dialers, for callers that wait for a connection.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_link::Peer;
use dhlrs_path::NodeName;
use dhlrs_transport::TransportUrl;

use crate::error::{NodeError, NodeErrorKind};

#[derive(Debug, Default)]
pub struct Neighbours {
    /// The neighbours that have announced their routes, the earliest first.
    announced: Vec<NodeName>,
    /// Neighbours with a link, and the scheme of its transport.
    pub(crate) linked: BTreeMap<NodeName, String>,
    /// The neighbours that this node dialled.
    dialed: BTreeSet<NodeName>,
    /// The last error for each dialled URL.
    dials: Vec<Option<NodeError>>,
    /// For each dialled URL, the last peer that answered there, and the total number of answers.
    pub answers: BTreeMap<String, (Option<Arc<Peer>>, u64)>,
}

impl Neighbours {
    pub(crate) fn new(urls: &[TransportUrl]) -> Self {
        Self {
            dials: vec![None; urls.len()],
            answers: urls
                .iter()
                .map(|url| (url.to_string(), (None, 0)))
                .collect(),
            ..Self::default()
        }
    }

    pub(crate) fn up(&mut self, name: &NodeName, scheme: &str) {
        self.linked.insert(name.clone(), scheme.to_owned());
    }

    pub fn is_linked(&self, name: &NodeName) -> bool {
        self.linked.contains_key(name)
    }

    /// Records that a neighbour answered at a dialled URL, whether this link or another link to the neighbour is used.
    pub(crate) fn dialed(&mut self, url: &str, peer: &Arc<Peer>) {
        if let Some((last, count)) = self.answers.get_mut(url) {
            (*last, *count) = (Some(peer.clone()), *count + 1);
        }
        let name = &peer.name;
        if self.linked.contains_key(name) {
            self.dialed.insert(name.clone());
        }
    }

    pub(crate) fn announced(&mut self, name: &NodeName) {
        if !self.announced.contains(name) {
            self.announced.push(name.clone());
        }
    }

    pub(crate) fn down(&mut self, name: &NodeName) {
        self.announced.retain(|known| known != name);
        self.linked.remove(name);
        self.dialed.remove(name);
    }

    pub(crate) fn dial_ended(&mut self, dial: usize, outcome: Option<NodeError>) {
        if let Some(last) = self.dials.get_mut(dial) {
            *last = outcome;
        }
    }

    /// The first neighbour. If this node dials any URL, only dialled neighbours are considered.
    pub fn first(&self) -> Option<&NodeName> {
        let counts = |name: &&NodeName| self.dials.is_empty() || self.dialed.contains(*name);
        self.announced.iter().find(counts)
    }

    /// The linked neighbours that this node has dialled.
    pub(crate) fn dialled(&self) -> BTreeSet<NodeName> {
        self.dialed.clone()
    }

    /// Whether the node has no neighbour yet, and an attempt to connect has not failed either.
    pub fn is_dialling(&self) -> bool {
        self.first().is_none() && self.dials.iter().any(Option::is_none)
    }

    /// The permanent error that makes waiting pointless, if any.
    pub fn hopeless(&self) -> Option<NodeError> {
        let lasting = |error: &NodeError| !error.kind().is_transient();
        let hopeless = self
            .dials
            .iter()
            .all(|last| last.as_ref().is_some_and(lasting));
        if hopeless {
            self.dials.first().cloned().flatten()
        } else {
            None
        }
    }

    /// Why there is no neighbour yet.
    pub fn reason(&self) -> NodeError {
        if let Some(error) = self.dials.iter().flatten().next() {
            return error.clone();
        }
        let message = match self.dials.len() {
            0 => "no neighbour has connected, and there is no URL to connect to",
            _ => "no neighbour has answered in time",
        };
        NodeError::new(NodeErrorKind::Unreachable, message)
    }
}
