//! Finds the files that would be lost with this replica.

use std::time::Duration;

use dhlrs_blob::BlobId;
use dhlrs_path::Path;
use dhlrs_wire::{Note, NoteKind, RefusalKind, SEARCH_RECORDS_MAX};
use futures_util::future::join_all;
use tokio::time::Instant;

use super::counted;
use crate::api::attachments::missing::{blob_of, concurrent_files};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

/// The maximum number of files that are examined at a time, and in all over a link that may be slow.
const FILES_IN_FLIGHT_MAX: usize = 8;

pub(super) struct FileCheck<'a> {
    pub(super) store: &'a StoreHandle,
    pub(super) peers: Vec<StoreHandle>,
    /// The limit of each request, and the time after which no further files are examined.
    pub(super) timeout: Duration,
    pub(super) may_be_slow: bool,
}

impl FileCheck<'_> {
    pub(super) async fn note(&self) -> Option<Note> {
        let (files, mut is_complete) = match self.files().await {
            // The caller may not read the files.
            Err(error) if error.refusal() == Some(RefusalKind::Denied) => return None,
            listed => listed.unwrap_or_default(),
        };
        let began = Instant::now();
        let mut sole = Vec::new();
        for some in files.chunks(FILES_IN_FLIGHT_MAX) {
            if began.elapsed() > self.timeout {
                is_complete = false;
                break;
            }
            let checks = Vec::from_iter(some.iter().map(|(_, blob)| self.is_sole(*blob)));
            for (is_sole, (path, _)) in join_all(checks).await.into_iter().zip(some) {
                is_complete &= is_sole.is_ok();
                sole.extend(is_sole.unwrap_or(false).then_some(path));
            }
        }
        let node = self.store.address().node();
        let Some(path) = sole.first() else {
            let message =
                format!("{node} may have files that no peer has: not all could be checked");
            return (!is_complete)
                .then(|| Note::new(NoteKind::FilesOnlyHere, &Path::ROOT, message));
        };
        let least = if is_complete { "" } else { "at least " };
        let count = counted(sole.len() as u64, "file");
        let message =
            format!("{node} has {least}{count} that no connected peer has, such as `{path}`");
        Some(Note::new(NoteKind::FilesOnlyHere, path, message))
    }

    /// Returns the files, and whether these are all. The last ones of the tree come first, because they are usually new.
    async fn files(&self) -> Result<(Vec<(Path<'static>, BlobId)>, bool), Error> {
        let limit = if self.may_be_slow {
            FILES_IN_FLIGHT_MAX
        } else {
            SEARCH_RECORDS_MAX
        };
        let search = self.store.search("**").filter(r#"field("?blob") != null"#);
        let hits = search
            .shallow()
            .descending()
            .limit(limit)
            .timeout(self.timeout)
            .ask()
            .await?;
        let mut files = Vec::from_iter(
            hits.records
                .into_iter()
                .filter_map(|hit| Some((hit.path, blob_of(&hit.row.attributes)?))),
        );
        if !self.may_be_slow && !files.is_empty() {
            let mut concurrent = concurrent_files(self.store, Path::ROOT, self.timeout).await?;
            for shown in &files {
                concurrent.remove(shown);
            }
            files.extend(concurrent);
        }
        Ok((files, !hits.more))
    }

    async fn is_sole(&self, blob: BlobId) -> Result<bool, Error> {
        if !self
            .store
            .has_attachment(blob)
            .timeout(self.timeout)
            .await?
        {
            return Ok(false);
        }
        let mut is_sole = Ok(true);
        for peer in &self.peers {
            match peer.has_attachment(blob).timeout(self.timeout).await {
                Ok(true) => return Ok(false),
                Ok(false) => {}
                Err(error) => is_sole = Err(error),
            }
        }
        is_sole
    }
}
