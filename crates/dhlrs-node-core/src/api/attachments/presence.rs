//! Whether the process of a store has an attached file.

use dhlrs_blob::BlobId;
use dhlrs_wire::{BlobReply, BlobRequest, RefusalKind};

use crate::api::attachments::fetch::Patience;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Checks whether the store's process has all bytes of an attachment. The check fetches nothing, and contacts no
    /// other process.
    pub fn has_attachment(&self, blob: BlobId) -> HasAttachmentBuilder {
        HasAttachmentBuilder {
            options: RequestOptions::of(self),
            request: BlobRequest::Find(blob),
        }
    }

    /// Like [`has_attachment`](Self::has_attachment), but the process first takes a pruned attachment back from its history.
    #[doc(hidden)]
    pub fn revive_attachment(&self, blob: BlobId) -> HasAttachmentBuilder {
        HasAttachmentBuilder {
            options: RequestOptions::of(self),
            request: BlobRequest::Revive(blob),
        }
    }
}

request_builder! {
    /// A request to check whether a process has an attachment.
    HasAttachmentBuilder { request: BlobRequest } -> bool
}

impl HasAttachmentBuilder {
    async fn ask(self) -> Result<bool, Error> {
        let mut patience = Patience::new(self.options.timeout(), true);
        let mut call = patience.ask(&self.options.handle, self.request).await?;
        match patience.answer(&mut call).await {
            Ok(BlobReply::Found) => Ok(true),
            Ok(_) => Err(Error::unexpected()),
            Err(error) if error.refusal() == Some(RefusalKind::NoBlob) => Ok(false),
            Err(error) => Err(error),
        }
    }
}
