//! Deleting the attachments that nothing names.

use dhlrs_wire::{ExtendedReply, ExtendedRequest, PrunedBlobs};

use crate::api::request::{Asking, asking_builder};
use crate::api::store_handle::StoreHandle;
use crate::clock::ms;
use crate::error::Error;

impl StoreHandle {
    /// Deletes the attachments that no bag node, concurrent value, draft or field record names, at the store's process.
    /// Other replicas keep theirs. Past trees do not count, so their attachments may be gone afterwards.
    ///
    /// The process reads the whole tree for it, and does nothing else meanwhile. A process of an earlier release refuses the
    /// request as `Unsupported`.
    pub fn prune_attachments(&self) -> PruneAttachmentsBuilder {
        PruneAttachmentsBuilder {
            asking: Asking::of(self),
            dry_run: false,
        }
    }
}

asking_builder! {
    /// A request to delete the attachments that nothing names.
    PruneAttachmentsBuilder { dry_run: bool } -> PrunedBlobs
}

impl PruneAttachmentsBuilder {
    /// Lists the attachments, and deletes none.
    pub fn dry_run(mut self) -> Self {
        self.dry_run = true;
        self
    }

    async fn ask(self) -> Result<PrunedBlobs, Error> {
        let (Asking { handle, timeout }, dry_run) = (self.asking, self.dry_run);
        let address = &handle.address;
        let target = (address.node().clone(), Some(address.store().clone()));
        let request = ExtendedRequest::PruneBlobs { dry_run };
        let asked = handle.shared.ask_extended(target, request, ms(timeout));
        match asked.await? {
            ExtendedReply::PrunedBlobs(pruned) => Ok(pruned),
            _ => Err(Error::unexpected()),
        }
    }
}
