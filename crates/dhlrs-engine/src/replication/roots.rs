//! Neighbours that have a store of the same name with another root. The ids of the two stores differ, so their replicas
//! exchange nothing.

use dhlrs_clock::Time;
use dhlrs_feed::StoreId;
use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_store::{Authority, Store};
use dhlrs_wire::{ControlRequest, Refusal, Reply, Request};

use crate::compat::extended::Outputs;
use crate::engine::Engine;
use crate::port::Output;
use crate::requests::pending::Origin;

/// Timeout in ms for a neighbour to name the root of a store.
const ROOT_TIMEOUT_MS: u64 = 60_000;

impl Engine {
    /// Looks for the cause of gossip about an unknown store id. The id of a store without a root follows from its name. For
    /// a root, the neighbour is asked, if `may_ask` is set.
    pub(crate) fn compare_roots(
        &mut self,
        now: Time,
        (peer, id): (&NodeName, &[u8; 32]),
        may_ask: bool,
        out: &mut Outputs,
    ) {
        let stores = self.stores.iter();
        let replicas = stores.filter(|(_, store)| store.authority() == Authority::Replicated);
        let names: Vec<StoreName> = replicas.map(|(name, _)| name.clone()).collect();
        for name in names {
            let theirs = StoreAddress::new(peer.clone(), name.clone());
            if StoreId::new(name.as_str(), None).as_bytes() == id {
                self.warn_of_root(&theirs, None, out);
            } else if may_ask {
                let request = Request::Control(Box::new(ControlRequest::Show { after: None }));
                let origin = Origin::Root(theirs.clone());
                let ask = self.ask(origin, &theirs, request, ROOT_TIMEOUT_MS);
                self.start(now, ask, out);
            }
        }
    }

    /// Takes a neighbour's answer about the root of its store. A refusal means that it has no such store with a root.
    pub(crate) fn root_answered(
        &self,
        theirs: &StoreAddress,
        result: Result<Reply, Refusal>,
        out: &mut Outputs,
    ) {
        if let Ok(Reply::Control(status)) = result {
            self.warn_of_root(theirs, Some(status.standing.root), out);
        }
    }

    fn warn_of_root(&self, theirs: &StoreAddress, root: Option<PublicKey>, out: &mut Outputs) {
        let (node, name) = (theirs.node(), theirs.store());
        let log = self.stores.get(name).and_then(Store::control_log);
        let own = log.map(|log| *log.root());
        if own == root {
            return;
        }
        let [theirs, own] = [root, own].map(|root| match root {
            Some(key) => format!("the root {key}"),
            None => "no root".to_owned(),
        });
        out.push(Output::Warning(format!(
            "store {name}: nothing is exchanged with {node}, because the store has {theirs} there and {own} here. All \
             copies need the same root=KEY in --store, from their first start on"
        )));
    }
}
