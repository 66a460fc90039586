//! Deletes unreferenced attachments.

use dhlrs_path::Path;
use dhlrs_wire::{PrunedBlobs, RefusalKind, Reply, Request};

use crate::api::read::ReadBuilder;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

/// The view of a replica's field records. A client without the reducer may prune a remote replica too.
const FIELD_RECORDS_VIEW: &str = "records";

impl StoreHandle {
    /// Deletes unreferenced attachments at the store's process. An attachment is unreferenced if no bag node,
    /// concurrent value, draft, field record or backlog of a forward refers to it, so attachments of past trees may be
    /// deleted too. Other replicas are not affected.
    ///
    /// To prune, the process reads the whole tree, and does nothing else meanwhile. It refuses as `Unavailable` while a
    /// forward's backlog is so long that parts of it are only on disk.
    pub fn prune_attachments(&self) -> PruneAttachmentsBuilder {
        PruneAttachmentsBuilder {
            options: RequestOptions::of(self),
            dry_run: false,
        }
    }
}

request_builder! {
    /// A request to delete unreferenced attachments.
    PruneAttachmentsBuilder { dry_run: bool } -> PrunedBlobs
}

impl PruneAttachmentsBuilder {
    /// Lists the unreferenced attachments without deleting them.
    pub fn dry_run(mut self) -> Self {
        self.dry_run = true;
        self
    }

    async fn ask(self) -> Result<PrunedBlobs, Error> {
        // Pruning blocks the driver, and needs the field records. This read makes a replica compute them in the
        // background first. Other stores refuse the read.
        let records = self
            .options
            .handle
            .read(Path::ROOT)
            .reduced_by(FIELD_RECORDS_VIEW);
        if let Err(error) = self
            .options
            .timed(records.depth(0), ReadBuilder::timeout)
            .await
            && error.refusal() == Some(RefusalKind::Timeout)
        {
            return Err(error);
        }
        let dry_run = self.dry_run;
        match self.options.send(Request::PruneBlobs { dry_run }).await? {
            Reply::PrunedBlobs(pruned) => Ok(pruned),
            _ => Err(Error::unexpected()),
        }
    }
}
