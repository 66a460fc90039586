//! The attached files that a replica lacks.

use std::collections::BTreeSet;
use std::time::Duration;

use dhlrs_blob::BlobId;
use dhlrs_document::blob_of;
use dhlrs_json::FoundConflict;
use dhlrs_path::{DEPTH_MAX, ParsePathError, Path};
use dhlrs_wire::{RefusalKind, View};

use crate::api::conversions::IntoPath;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Lists the bag nodes at and below a path whose attached file the store's node lacks. It reads the whole branch.
    ///
    /// A bag node with concurrent attachments is listed once for each missing file.
    pub fn missing_attachments(&self, path: impl IntoPath) -> MissingAttachmentsBuilder {
        MissingAttachmentsBuilder {
            options: RequestOptions::of(self),
            top: path.into_path(),
        }
    }
}

request_builder! {
    /// A search for the attachments that a node lacks.
    MissingAttachmentsBuilder { top: Result<Path<'static>, ParsePathError> } -> Vec<(Path<'static>, BlobId)>
}

impl MissingAttachmentsBuilder {
    async fn ask(self) -> Result<Vec<(Path<'static>, BlobId)>, Error> {
        let timeout = self.options.timeout();
        let store = self.options.handle;
        let top = self.top?;
        let mut rows = (store.read(top.clone()))
            .depth(u16::try_from(DEPTH_MAX).unwrap_or(u16::MAX))
            .view(View::Stored)
            .timeout(timeout)
            .await?;
        // The labels from below `top` down to the last row.
        let (mut labels, mut attached) = (Vec::new(), Vec::new());
        while let Some(row) = rows.next().await? {
            if let Some(above) = usize::from(row.depth).checked_sub(1) {
                labels.truncate(above);
                labels.push(row.name);
            }
            if let Some(blob) = blob_of(&row.attributes) {
                let path =
                    (labels.iter()).try_fold(top.clone(), |path, label| path.child(label))?;
                attached.push((path, blob));
            }
        }
        let mut concurrent = concurrent_files(&store, top, timeout).await?;
        for shown in &attached {
            concurrent.remove(shown);
        }
        attached.extend(concurrent);
        let mut missing = Vec::new();
        for (path, blob) in attached {
            if !store.has_attachment(blob).timeout(timeout).await? {
                missing.push((path, blob));
            }
        }
        Ok(missing)
    }
}

/// The files in the open conflicts at and below a path.
pub(crate) async fn concurrent_files(
    store: &StoreHandle,
    top: Path<'static>,
    timeout: Duration,
) -> Result<BTreeSet<(Path<'static>, BlobId)>, Error> {
    use RefusalKind::{Denied, Missing, Unsupported};
    let conflicts = match store.conflicts(top).timeout(timeout).await {
        // Only a replica has conflicts, and only a reader of the whole store may list them.
        Err(error) if matches!(error.refusal(), Some(Denied | Missing | Unsupported)) => Vec::new(),
        conflicts => conflicts?,
    };
    let files = conflicts.iter().flat_map(FoundConflict::attachments);
    Ok(files
        .filter_map(|(path, file)| Some((path, blob_of(&file)?)))
        .collect())
}
