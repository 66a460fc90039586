//! Deleting the blobs that nothing in a store names. The store lists the named ones, and the driver deletes the others.

use dhlrs_clock::Time;
use dhlrs_path::StoreName;
use dhlrs_wire::{ExtendedReply, PrunedBlobs, Refusal, RefusalKind};

use crate::compat::extended::{ExtendedOutput, Outputs};
use crate::engine::Engine;

impl Engine {
    /// Takes a request to prune the blobs of a store. `id` is the request's number.
    pub(crate) fn prune_blobs(
        &mut self,
        now: Time,
        id: u64,
        store: StoreName,
        dry_run: bool,
        out: &mut Outputs,
    ) {
        let named = match self.stores.get_mut(&store).filter(|_| out.is_extended) {
            None => {
                let message = format!("the program at {} cannot prune blobs", self.node());
                Err(Refusal::new(RefusalKind::Unsupported, message))
            }
            Some(_) if self.blobs.pruning.is_some() => {
                let message = "blobs are being pruned already: wait until that has ended";
                Err(Refusal::new(RefusalKind::Overloaded, message))
            }
            Some(store) => store.named_blobs(),
        };
        match named {
            Ok(named) => {
                self.blobs.pruning = Some(id);
                out.push(ExtendedOutput::PruneBlobs {
                    store,
                    job: id,
                    named,
                    dry_run,
                });
            }
            Err(refusal) => self.answered(now, id, Err(refusal), out),
        }
    }

    pub(crate) fn blobs_pruned(
        &mut self,
        now: Time,
        job: u64,
        result: Result<PrunedBlobs, Refusal>,
        out: &mut Outputs,
    ) {
        let Some(id) = self.blobs.pruning.take_if(|id| *id == job) else {
            return;
        };
        match result.map(ExtendedReply::PrunedBlobs) {
            Ok(reply) => self.answered_extended(now, id, &reply, out),
            Err(refusal) => self.answered(now, id, Err(refusal), out),
        }
    }
}
