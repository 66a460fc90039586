//! Writes the attached files of an export into a directory.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use dhlrs_bag::{Label, Row};
use dhlrs_document::exported_file_name;
use dhlrs_node_core::{BlobHash, StoreHandle};
use dhlrs_path::Path;
use dhlrs_wire::RefusalKind;

use crate::error::{FileError, FileErrorKind};

/// Collects the attachments of rows in pre-order.
#[derive(Debug)]
pub(super) struct Attachments {
    dir: PathBuf,
    /// The labels from the exported bag down to the last row.
    above: Vec<Label>,
    /// The labels that lead to each file, keyed by file name and hash.
    files: BTreeMap<(String, BlobHash), Vec<Label>>,
}

impl Attachments {
    pub(super) fn new(dir: PathBuf) -> Self {
        Self {
            dir,
            above: Vec::new(),
            files: BTreeMap::new(),
        }
    }

    pub(super) fn row(&mut self, row: &Row) {
        self.above.truncate(usize::from(row.depth));
        self.above.push(row.label.clone());
        if let Some(file) = exported_file_name(&row.attributes).zip(hash(row)) {
            self.files.entry(file).or_insert_with(|| self.above.clone());
        }
    }

    /// Writes the attached files. Returns the bag nodes whose files were not available.
    pub(super) async fn write(
        self,
        store: &StoreHandle,
        top: &Path<'static>,
        timeout: Duration,
    ) -> Result<Vec<Path<'static>>, FileError> {
        let unwritable = |cause: io::Error| {
            FileError::new(
                FileErrorKind::Io,
                format!("{}: {cause}", self.dir.display()),
            )
        };
        tokio::fs::create_dir_all(&self.dir)
            .await
            .map_err(unwritable)?;
        // Renaming exposes only complete files, and does not follow a symbolic link at the target.
        let drafts = tempfile::tempdir_in(&self.dir).map_err(unwritable)?;
        let mut missing = Vec::new();
        for ((name, hash), labels) in &self.files {
            let path = top.join(&Path::from_labels(labels)?)?;
            let draft = drafts.path().join(name);
            let file = tokio::fs::File::create(&draft).await.map_err(unwritable)?;
            match store.fetch(&path, file).patience(timeout).await {
                Ok(fetched) if fetched.blob.hash == *hash => {
                    tokio::fs::rename(draft, self.dir.join(name))
                        .await
                        .map_err(unwritable)?;
                }
                Err(cause)
                    if !matches!(
                        cause.refusal(),
                        Some(RefusalKind::NoBlob | RefusalKind::Missing | RefusalKind::Invalid)
                    ) =>
                {
                    return Err(FileError::from(cause).at(path));
                }
                _ => missing.push(path),
            }
        }
        Ok(missing)
    }
}

fn hash(row: &Row) -> Option<BlobHash> {
    row.attributes.get("blob")?.as_text()?.parse().ok()
}
