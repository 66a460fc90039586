//! Deleting the blobs that nothing in a store names. The store lists the named ones, and the driver deletes the others.

use dhlrs_path::StoreName;
use dhlrs_store::Store;
use dhlrs_wire::{AnyReply, PrunedBlobs, Refusal, RefusalKind};

use crate::blobs::Blobs;
use crate::port::Output;
use crate::requests::Router;

impl Blobs {
    /// Takes a request to prune the blobs of a store. `id` is the request's number.
    pub(crate) fn prune(
        &mut self,
        router: &mut Router<'_>,
        id: u64,
        store: StoreName,
        dry_run: bool,
    ) {
        if self.pruning.is_some() {
            let message = "blobs are being pruned already: wait until that has ended";
            return router.complete(id, Err(Refusal::new(RefusalKind::Overloaded, message)));
        }
        match router.stores.get_mut(&store).map(Store::named_blobs) {
            Some(Ok(named)) => {
                self.pruning = Some(id);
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
            router.complete(id, result.map(AnyReply::PrunedBlobs));
        }
    }
}
