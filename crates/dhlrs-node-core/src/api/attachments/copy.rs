//! Copies an attached file from one process to another.

use dhlrs_blob::BlobId;
use dhlrs_path::Path;
use dhlrs_wire::{BlobReply, BlobRequest, Refusal, RefusalKind};

use crate::api::attachments::fetch::Patience;
use crate::api::store_handle::{DEFAULT_TIMEOUT, StoreHandle};
use crate::error::Error;

/// Like `copy_blob`, but `from` first fetches a blob that it lacks.
pub async fn fetch_and_copy_blob(
    from: &StoreHandle,
    to: &StoreHandle,
    id: BlobId,
) -> Result<(), Error> {
    if !from.has_attachment(id).await? {
        let fetch = from.fetch(Path::ROOT, tokio::io::sink());
        fetch.timeout(DEFAULT_TIMEOUT).transfer(id).await?;
    }
    copy_blob(from, to, id).await
}

/// Sends the pieces that `to` lacks. A later call resumes an interrupted copy.
pub(crate) async fn copy_blob(
    from: &StoreHandle,
    to: &StoreHandle,
    id: BlobId,
) -> Result<(), Error> {
    let sent = send_pieces(from, to, id).await;
    // Another copy of the same file may have finished first, which ends this transfer.
    let is_refused = sent.as_ref().is_err_and(|error| !error.is_outage());
    if is_refused && to.has_attachment(id).await.unwrap_or(false) {
        return Ok(());
    }
    sent
}

async fn send_pieces(from: &StoreHandle, to: &StoreHandle, id: BlobId) -> Result<(), Error> {
    let BlobReply::Outline(outline) = ask(from, BlobRequest::Outline { id, fetch: false }).await?
    else {
        return Err(Error::unexpected());
    };
    let pieces = outline.piece_count();
    let mut index = held(to, BlobRequest::Offer(outline)).await?;
    while index < pieces {
        let BlobReply::Piece(bytes) = ask(
            from,
            BlobRequest::Piece {
                id,
                index,
                fetch: false,
            },
        )
        .await?
        else {
            return Err(Error::unexpected());
        };
        let next = held(to, BlobRequest::Put { id, index, bytes }).await?;
        if next <= index {
            let message = format!("{} has lost pieces of the file", to.address());
            return Err(Refusal::new(RefusalKind::Unavailable, message).into());
        }
        index = next;
    }
    Ok(())
}

async fn held(store: &StoreHandle, request: BlobRequest) -> Result<u32, Error> {
    match ask(store, request).await? {
        BlobReply::Held { pieces } => Ok(pieces),
        _ => Err(Error::unexpected()),
    }
}

async fn ask(store: &StoreHandle, request: BlobRequest) -> Result<BlobReply, Error> {
    let mut patience = Patience::default();
    let mut call = patience.ask(store, request).await?;
    patience.answer(&mut call).await
}
