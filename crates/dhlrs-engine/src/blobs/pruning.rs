//! Deletion of a store's unreferenced blobs. The store lists the referenced blobs, and the driver deletes the rest.

use dhlrs_path::StoreName;
use dhlrs_store::Store;
use dhlrs_wire::{PrunedBlobs, Refusal, RefusalKind, Reply};

use crate::blobs::Blobs;
use crate::port::Output;
use crate::requests::Router;

impl Blobs {
    /// Handles a request to prune the blobs of a store. `id` is the request's number.
    pub(crate) fn prune(
        &mut self,
        router: &mut Router<'_>,
        id: u64,
        store: StoreName,
        dry_run: bool,
    ) {
        if self.pruning.is_some() {
            let message = "blobs are being pruned already: wait until pruning has finished";
            return router.complete(id, Err(Refusal::new(RefusalKind::Overloaded, message)));
        }
        match router.stores.get_mut(&store).map(Store::named_blobs) {
            Some(Ok(named)) => {
                self.pruning = Some(id);
                if !dry_run && let Some(store) = router.stores.get_mut(&store) {
                    store.forget_uploads();
                }
                router.out.push(Output::PruneBlobs {
                    store,
                    job: id,
                    named,
                    dry_run,
                });
            }
            Some(Err(refusal)) => router.complete(id, Err(refusal)),
            // The router has refused requests for unknown stores.
            None => {}
        }
    }

    pub(crate) fn pruned(
        &mut self,
        router: &mut Router<'_>,
        job: u64,
        result: Result<PrunedBlobs, Refusal>,
    ) {
        if let Some(id) = self.pruning.take_if(|id| *id == job) {
            router.complete(id, result.map(Reply::PrunedBlobs));
        }
    }
}
