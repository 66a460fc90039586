//! Writes the attached files of an export into a directory.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use dhlrs_bag::{Label, Row, Value};
use dhlrs_node::{BlobHash, StoreHandle};
use dhlrs_path::Path;
use dhlrs_wire::RefusalKind;

use crate::error::{FileError, FileErrorKind};

/// The number of hex digits of the hash that prefix a file name.
const HASH_DIGITS: usize = 16;
/// The number of bytes kept from the end of a user's file name.
const NAME_BYTES_MAX: usize = 100;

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
        if let Some(file) = file_name(row).zip(hash(row)) {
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

/// Returns the name of the exported file. The hash prefix prevents a user-supplied name from being treated as a hidden
/// file, a device, an option or a formula, and from colliding with another file.
pub(crate) fn file_name(row: &Row) -> Option<String> {
    let hash = hash(row)?.to_string();
    let given = row
        .attributes
        .get("file")
        .and_then(Value::as_text)
        .unwrap_or_default();
    let last = given.rsplit(['/', '\\']).next()?;
    let safe = last.replace(
        |c: char| !c.is_alphanumeric() && !matches!(c, '.' | '-'),
        "_",
    );
    let end = &safe[safe.ceil_char_boundary(safe.len().saturating_sub(NAME_BYTES_MAX))..];
    let name = format!("{}-{end}", hash.get(..HASH_DIGITS)?);
    Some(name.trim_end_matches(['.', '-']).to_owned())
}

fn hash(row: &Row) -> Option<BlobHash> {
    row.attributes.get("blob")?.as_text()?.parse().ok()
}
