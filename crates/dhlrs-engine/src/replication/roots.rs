//! Neighbours that have a store of the same name with another root. The ids of the two stores differ, so their replicas
//! exchange nothing.

use dhlrs_feed::StoreId;
use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_store::{Authority, Store};
use dhlrs_wire::{AnyAnswer, AnyReply, AnyRequest, ControlRequest};

use crate::port::Output;
use crate::requests::Router;
use crate::requests::origin::Requester;

/// Timeout in ms for a neighbour to name the root of a store.
const ROOT_TIMEOUT_MS: u64 = 60_000;

/// Looks for the cause of gossip about an unknown store id. The id of a store without a root follows from its name. For
/// a root, the neighbour is asked, if `may_ask` is set.
pub(super) fn compare(router: &mut Router<'_>, peer: &NodeName, id: &[u8; 32], may_ask: bool) {
    let stores = router.stores.iter();
    let replicas = stores.filter(|(_, store)| store.authority() == Authority::Replicated);
    let names: Vec<StoreName> = replicas.map(|(name, _)| name.clone()).collect();
    for name in names {
        let theirs = StoreAddress::new(peer.clone(), name.clone());
        if StoreId::new(name.as_str(), None).as_bytes() == id {
            warn_of_root(router, &theirs, None);
        } else if may_ask {
            let request = AnyRequest::Control(Box::new(ControlRequest::Show { after: None }));
            let origin = Requester::Root(theirs.clone());
            router.request(origin, &theirs, request, ROOT_TIMEOUT_MS);
        }
    }
}

/// Takes a neighbour's answer about the root of its store. A refusal means that it has no such store with a root.
pub(crate) fn answered(router: &mut Router<'_>, theirs: &StoreAddress, result: AnyAnswer) {
    if let Ok(AnyReply::Control(status)) = result {
        warn_of_root(router, theirs, Some(status.standing.root));
    }
}

fn warn_of_root(router: &mut Router<'_>, theirs: &StoreAddress, root: Option<PublicKey>) {
    let (node, name) = (theirs.node(), theirs.store());
    let log = router.stores.get(name).and_then(Store::control_log);
    let ours = log.map(|log| *log.root());
    if ours == root {
        return;
    }
    let [theirs, ours] = [root, ours].map(|root| match root {
        Some(key) => format!("the root {key}"),
        None => "no root".to_owned(),
    });
    router.out.push(Output::Warning(format!(
            "store {name}: nothing is exchanged with {node}, because the store has {theirs} there and {ours} here. All \
         copies need the same root=KEY in --store, from their first start on"
        )));
}
