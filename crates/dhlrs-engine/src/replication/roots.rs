//! Neighbours that have a store of the same name with a different root key. The ids of the two stores differ, so their
//! replicas exchange nothing.

use dhlrs_feed::StoreId;
use dhlrs_identity::PublicKey;
use dhlrs_link::Peer;
use dhlrs_path::{StoreAddress, StoreName};
use dhlrs_store::{Authority, Store};
use dhlrs_wire::{Answer, ControlRequest, Problem, ProblemKind, Reply, Request};

use crate::replication::Replication;
use crate::requests::Router;
use crate::requests::origin::Requester;

/// Timeout in ms for a neighbour to report the root key of a store.
const ROOT_TIMEOUT_MS: u64 = 60_000;

impl Replication {
    /// Looks for the cause of gossip about an unknown store id. The id of a store without a root key is derived from
    /// its name. To find a store with a root key, this function asks the neighbour, provided that `may_ask` is set.
    pub(super) fn compare_roots(
        &mut self,
        router: &mut Router<'_>,
        peer: &Peer,
        id: &[u8; 32],
        may_ask: bool,
    ) {
        let link = self
            .link_ids
            .get(&peer.name)
            .and_then(|id| self.links.get(id));
        let names = link.into_iter().flat_map(|link| &link.introduced_stores);
        let is_replica = |store: &Store| store.authority() == Authority::Replicated;
        let names = names.filter(|name| router.stores.get(name).is_some_and(is_replica));
        let names: Vec<StoreName> = names.cloned().collect();
        for name in names {
            let theirs = StoreAddress::new(peer.name.clone(), name.clone());
            if StoreId::new(name.as_str(), None).as_bytes() == id {
                self.note_root(router, &theirs, None);
            } else if may_ask {
                let request = Request::Control(Box::new(ControlRequest::Show { after: None }));
                let origin = Requester::Root(theirs.clone());
                router.request(origin, &theirs, request, ROOT_TIMEOUT_MS);
            }
        }
    }

    /// Handles a neighbour's answer about the root key of its store. A refusal means that the neighbour has no such
    /// store with a root key.
    pub(crate) fn root_answered(
        &mut self,
        router: &mut Router<'_>,
        theirs: &StoreAddress,
        result: Answer,
    ) {
        if let Ok(Reply::Control(status)) = result {
            self.note_root(router, theirs, Some(status.standing.root));
        }
    }

    /// Returns a problem for each store that a connected neighbour replicates with a different root key, or without
    /// permission.
    pub(super) fn root_problems(&self) -> impl Iterator<Item = Problem> {
        let mismatches = self.links.values().flat_map(|link| &link.other_roots);
        let denied = self.links.values().flat_map(|link| {
            link.denied_stores.iter().map(|store| {
                Problem::new(ProblemKind::CopyRefused, super::denied_copy(&link.peer))
                    .in_store(store.as_str())
            })
        });
        mismatches
            .map(|(store, message)| {
                Problem::new(ProblemKind::RootMismatch, message).in_store(store.as_str())
            })
            .chain(denied)
    }

    fn note_root(
        &mut self,
        router: &mut Router<'_>,
        theirs: &StoreAddress,
        root: Option<PublicKey>,
    ) {
        let (node, name) = (theirs.node(), theirs.store());
        let log = router
            .stores
            .get(name)
            .and_then(|store| store.replica().control_log());
        let ours = log.map(|log| *log.root());
        if ours == root {
            return;
        }
        let [theirs, ours] = [root, ours].map(|root| match root {
            Some(key) => format!("the root key {key}"),
            None => "no root key".to_owned(),
        });
        let message = format!(
            "nothing is exchanged with {node}, because the store has {theirs} there and {ours} here"
        );
        router.warn(format!(
            "store {name}: {message}. All replicas need the same root=KEY in --store when they are \
            first started"
        ));
        if let Some(link) = self
            .link_ids
            .get(node)
            .and_then(|id| self.links.get_mut(id))
        {
            link.other_roots.insert(name.clone(), message);
        }
    }
}
