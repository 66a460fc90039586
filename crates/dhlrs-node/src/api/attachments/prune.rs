//! Deleting the attachments that nothing names.

use dhlrs_wire::{AnyReply, AnyRequest, PrunedBlobs};

use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Deletes the attachments that no bag node, concurrent value, draft or field record names, at the store's process.
    /// Other replicas keep theirs. Past trees do not count, so their attachments may be gone afterwards.
    ///
    /// The process reads the whole tree for it, and does nothing else meanwhile. A process of an earlier release refuses the
    /// request as `Unsupported`.
    pub fn prune_attachments(&self) -> PruneAttachmentsBuilder {
        PruneAttachmentsBuilder {
            options: RequestOptions::of(self),
            dry_run: false,
        }
    }
}

request_builder! {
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
        let dry_run = self.dry_run;
        match self
            .options
            .send(AnyRequest::PruneBlobs { dry_run })
            .await?
        {
            AnyReply::PrunedBlobs(pruned) => Ok(pruned),
            _ => Err(Error::unexpected()),
        }
    }
}
