//! The attachments of a store in the database.
//!
//! | key below `STORE/` | value |
//! |---|---|
//! | `outline/HASH` | the outline |
//! | `piece/HASH/INDEX` | the bytes of a piece. A piece is stored only behind those before it |
//! | `upload/HASH` | the id of an own attachment that the base may lack |

use dhlrs_blob::{BlobId, Outline};
use dhlrs_engine::Input;
use dhlrs_wire::{BlobReply, BlobRequest, Refusal, RefusalKind};

use crate::failure::{Failure, Result};
use crate::handle::Handle;
use crate::instruction::Instruction;
use crate::log::encoded;
use crate::process::Kept;

/// The maximum size of an attachment. The page must hold the whole attachment in memory.
const BLOB_BYTES_MAX: u64 = 64 << 20;

/// Executes the engine's blob jobs, one after the other.
pub(crate) async fn serve(store: Handle) {
    loop {
        let (job, request) = store
            .shared
            .until(|process| next_job(process.kept(store.name())))
            .await;
        let result = BlobDisk(&store).answer(request).await.map_err(|failure| {
            Refusal::new(
                if failure.is(RefusalKind::StoreFull) {
                    RefusalKind::StoreFull
                } else {
                    RefusalKind::Unavailable
                },
                failure.message,
            )
        });
        store
            .shared
            .with(|process| process.step(Input::Blob { job, result }));
    }
}

/// Returns the next job, and records remote fetches of unsent attachments. Such a fetch waits while a piece of the
/// attachment is being uploaded. Otherwise the response would overtake that piece, and the server would request the
/// piece again.
fn next_job(kept: &mut Kept) -> Option<(u64, BlobRequest)> {
    for (index, (_, request)) in kept.blob_jobs.iter().enumerate() {
        // Requests from the page set `fetch`. Requests from other nodes do not.
        if let BlobRequest::Outline { id, fetch } | BlobRequest::Piece { id, fetch, .. } = request
            && !fetch
        {
            kept.fetched.extend(kept.uploads.get(id));
            if kept.sending == Some(*id) {
                continue;
            }
        }
        return kept.blob_jobs.remove(index);
    }
    None
}

pub(crate) fn check_size(bytes: u64) -> Result<()> {
    match bytes <= BLOB_BYTES_MAX {
        true => Ok(()),
        false => Err(Failure::refused(
            RefusalKind::TooLarge,
            format!("attachment too large: {bytes} bytes, limit {BLOB_BYTES_MAX} in a browser"),
        )),
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct BlobDisk<'a>(pub(crate) &'a Handle);

impl BlobDisk<'_> {
    pub(crate) fn key(self, kind: &str, id: BlobId) -> String {
        self.0.key(&format!("{kind}/{}", id.hash))
    }

    pub(crate) fn piece_key(self, id: BlobId, index: u32) -> String {
        format!("{}/{index:04x}", self.key("piece", id))
    }

    pub(crate) fn put_outline(self, outline: &Outline) -> Result<Instruction> {
        Ok(Instruction::put(
            self.key("outline", outline.id()),
            encoded(outline)?,
        ))
    }

    pub(crate) fn deletion(self, id: BlobId) -> [Instruction; 3] {
        ["outline", "piece", "upload"].map(|kind| Instruction::delete(self.key(kind, id)))
    }

    pub(crate) async fn outline(self, id: BlobId) -> Result<Option<Outline>> {
        Ok(self
            .0
            .shared
            .decoded(self.key("outline", id))
            .await?
            .pop()
            .filter(|outline: &Outline| outline.id() == id))
    }

    pub(crate) async fn piece(self, id: BlobId, index: u32) -> Result<Option<Vec<u8>>> {
        Ok(self.0.shared.values(self.piece_key(id, index)).await?.pop())
    }

    async fn answer(self, request: BlobRequest) -> Result<Option<BlobReply>> {
        let pieces = match request {
            BlobRequest::Find(id) | BlobRequest::Revive(id) => {
                return Ok(self.whole(id).await?.map(|_| BlobReply::Found));
            }
            BlobRequest::Outline { id, .. } => {
                return Ok(self.whole(id).await?.map(BlobReply::Outline));
            }
            BlobRequest::Piece { id, index, .. } => {
                return Ok(self.piece(id, index).await?.map(BlobReply::Piece));
            }
            BlobRequest::Offer(outline) => {
                check_size(outline.size_bytes())?;
                self.0
                    .shared
                    .commit(vec![self.put_outline(&outline)?])
                    .await?;
                self.0
                    .shared
                    .values(self.key("piece", outline.id()))
                    .await?
                    .len() as u32
            }
            BlobRequest::Put { id, index, bytes } => {
                let fits = self
                    .outline(id)
                    .await?
                    .is_some_and(|outline| outline.fits(index, &bytes));
                if !fits || !self.has_first(id, index).await? {
                    return Err(Failure::bad_input(
                        "the data is not the next piece of the attachment",
                    ));
                }
                self.0
                    .shared
                    .commit(vec![Instruction::put(self.piece_key(id, index), bytes)])
                    .await?;
                index + 1
            }
        };
        Ok(Some(BlobReply::Held { pieces }))
    }

    pub(crate) async fn whole(self, id: BlobId) -> Result<Option<Outline>> {
        let Some(outline) = self.outline(id).await? else {
            return Ok(None);
        };
        Ok(self
            .has_first(id, outline.piece_count())
            .await?
            .then_some(outline))
    }

    async fn has_first(self, id: BlobId, pieces: u32) -> Result<bool> {
        Ok(pieces == 0 || self.piece(id, pieces - 1).await?.is_some())
    }
}
