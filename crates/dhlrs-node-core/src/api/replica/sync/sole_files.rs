//! Copies the files that would be lost with this replica to a peer.

use std::collections::BTreeMap;
use std::time::Duration;

use dhlrs_blob::BlobId;
use dhlrs_document::blob_of;
use dhlrs_path::Path;
use dhlrs_wire::{Note, NoteKind, RefusalCause, RefusalKind};
use futures_util::future::join_all;

use super::outcome::{SyncError, SyncErrorKind, counted};
use crate::api::attachments::copy::copy_blob;
use crate::api::attachments::missing::concurrent_files;
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

/// The maximum number of files that are examined at a time, and in all if no peer can take a copy.
const FILES_IN_FLIGHT_MAX: usize = 8;

pub(super) struct FileCheck<'a> {
    pub(super) store: &'a StoreHandle,
    /// The peers behind fast links.
    pub(super) near: Vec<StoreHandle>,
    /// The peers behind radios, and all peers if the caller's own route may be slow.
    pub(super) far: Vec<StoreHandle>,
    /// The limit of each request.
    pub(super) timeout: Duration,
}

impl FileCheck<'_> {
    /// Returns a note if only radios and browsers could have taken a file that no peer has.
    pub(super) async fn deliver(&self) -> Result<Option<Note>, SyncError> {
        let (files, mut is_complete) = match self.files().await {
            // The caller may not read the files.
            Err(error) if error.refusal() == Some(RefusalKind::Denied) => return Ok(None),
            Err(_) if self.near.is_empty() => (Vec::new(), false),
            listed => listed?,
        };
        let node = self.store.address().node();
        let mut sole = Vec::new();
        for some in files.chunks(FILES_IN_FLIGHT_MAX) {
            let copies = Vec::from_iter(some.iter().map(|(blob, _)| self.secure(*blob)));
            for (is_safe, (_, path)) in join_all(copies).await.into_iter().zip(some) {
                match is_safe {
                    Ok(is_safe) => sole.extend((!is_safe).then_some(path)),
                    Err(_) if self.near.is_empty() => is_complete = false,
                    Err(cause) => {
                        let message = format!(
                            "the file `{path}` is only at {node}, and no peer takes it: {cause}"
                        );
                        return Err(SyncError::new(SyncErrorKind::Files, message));
                    }
                }
            }
        }
        let Some(path) = sole.first() else {
            let message =
                format!("{node} may have files that no peer has: not all could be checked");
            return Ok(
                (!is_complete).then(|| Note::new(NoteKind::FilesOnlyHere, &Path::ROOT, message))
            );
        };
        let least = if is_complete { "" } else { "at least " };
        let count = counted(sole.len() as u64, "file");
        let message =
            format!("{node} has {least}{count} that no connected peer has, such as `{path}`");
        Ok(Some(Note::new(NoteKind::FilesOnlyHere, path, message)))
    }

    /// Returns the files, and whether these are all. By radio, these are the last of the tree, which are usually new.
    async fn files(&self) -> Result<(Vec<(BlobId, Path<'static>)>, bool), Error> {
        let search = self.store.search("**").filter(r#"field("?blob") != null"#);
        let search = search.shallow().descending().timeout(self.timeout);
        let mut files = BTreeMap::new();
        let mut is_complete = true;
        if self.near.is_empty() {
            let hits = search.limit(FILES_IN_FLIGHT_MAX).ask().await?;
            is_complete = !hits.more;
            files.extend(
                hits.records
                    .into_iter()
                    .filter_map(|hit| Some((blob_of(&hit.row.attributes)?, hit.path))),
            );
        } else {
            let mut hits = search.all();
            while let Some(hit) = hits.next().await? {
                files.extend(blob_of(&hit.row.attributes).map(|blob| (blob, hit.path)));
            }
            if !files.is_empty() {
                let concurrent = concurrent_files(self.store, Path::ROOT, self.timeout).await?;
                files.extend(concurrent.into_iter().map(|(path, blob)| (blob, path)));
            }
        }
        Ok((Vec::from_iter(files), is_complete))
    }

    /// Copies a file to a peer, unless one has it or this replica lacks it. Returns whether the replica can go without loss.
    async fn secure(&self, blob: BlobId) -> Result<bool, Error> {
        let has = |store: &StoreHandle| store.has_attachment(blob).timeout(self.timeout);
        if !has(self.store).await? {
            return Ok(true);
        }
        let mut outcome = Ok(false);
        for peer in self.near.iter().chain(&self.far) {
            match has(peer).await {
                Ok(true) => return Ok(true),
                Ok(false) => {}
                Err(error) => outcome = Err(error),
            }
        }
        for peer in &self.near {
            match copy_blob(self.store, peer, blob).await {
                Ok(()) => return Ok(true),
                Err(error) if error.refusal_cause() == Some(RefusalCause::BrowserReplica) => {}
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }
}
