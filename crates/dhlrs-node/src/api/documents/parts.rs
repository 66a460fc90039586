//! A document that one transaction cannot hold.

use dhlrs_bag::{Bag, Branch, Content, Edit, GuardedEdit, Row};
use dhlrs_path::Path;
use dhlrs_wire::{Refusal, RefusalKind, Revision};

use super::Documents;
use crate::error::Error;

/// The bytes after which a part ends. With one more row, it fits a message.
const PART_BYTES: usize = 128 << 10;

impl Documents<'_> {
    /// Takes the branch out of the edits of [`set`](Self::set), which then write an empty bag. Returns its parts for
    /// [`fill`](Self::fill). A branch that no tree can hold is refused now, before anything is removed.
    pub fn split(edits: &mut [GuardedEdit]) -> Result<Vec<Branch>, Error> {
        let too_large =
            |error: &dyn std::fmt::Display| Error::from(Refusal::new(RefusalKind::TooLarge, error));
        let Some(Edit::Set {
            path,
            content: Some(Content::Branch(branch)),
            ..
        }) = edits.first_mut().map(|first| &mut first.edit)
        else {
            return Ok(Vec::new());
        };
        let place = if path.labels_only() {
            path.clone()
        } else {
            Path::ROOT
        };
        Bag::new()
            .edit(Edit::set(place, branch.clone()))
            .map_err(|error| too_large(&error))?;
        let (mut parts, mut above, mut bytes): (Vec<Vec<Row>>, Vec<Row>, _) =
            (Vec::new(), Vec::new(), PART_BYTES);
        for row in std::mem::take(branch).into_rows() {
            above.truncate(row.depth.into());
            if bytes >= PART_BYTES {
                parts.push(above.clone());
                bytes = 0;
            }
            bytes += row.encoded_bytes();
            above.push(row.clone());
            if let Some(part) = parts.last_mut() {
                part.push(row);
            }
        }
        parts
            .into_iter()
            .map(|rows| Branch::from_rows(rows).map_err(|error| too_large(&error)))
            .collect()
    }

    /// Writes the parts one after the other, and returns the last revision.
    pub async fn fill(
        self,
        path: &Path<'static>,
        parts: Vec<Branch>,
        mut revision: Revision,
        reason: Option<&str>,
    ) -> Result<Revision, Error> {
        for branch in parts {
            let mut write = self
                .store
                .batch(vec![
                    Edit::Merge {
                        path: path.clone(),
                        branch,
                    }
                    .into(),
                ])
                .timeout(self.timeout);
            // Two writers of one list would add each item twice.
            write = write.guard(path, revision);
            if let Some(reason) = reason {
                write = write.reason(reason);
            }
            let incomplete = |why: &dyn std::fmt::Display| {
                let message =
                    format!("`{path}` has only a part of the document, so write it again: {why}");
                Error::from(Refusal::new(RefusalKind::Unavailable, message).with_unknown_outcome())
            };
            let written = write.await.map_err(|error| incomplete(&error))?;
            if let Some(refusal) = written.refusals().next() {
                return Err(incomplete(refusal));
            }
            revision = written.revision;
        }
        Ok(revision)
    }
}
