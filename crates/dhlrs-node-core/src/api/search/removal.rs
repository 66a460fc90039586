//! The removal of the records that a search finds.

use dhlrs_bag::{Edit, GuardedEdit, marks};
use dhlrs_wire::{EXTRAS_MAX, Note, RefusalKind, Revision, SEARCH_RECORDS_MAX};

use super::{Hit, SearchBuilder};
use crate::error::Error;

/// The outcome of [`SearchBuilder::remove`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Removed {
    /// The number of records that were removed.
    pub records: u64,
    /// The number of matches that were skipped, because they had changed or been removed since the search.
    pub changed: u64,
    /// The notes of the search.
    pub note_details: Vec<Note>,
}

impl SearchBuilder {
    /// Removes all matches, up to the [`limit`](Self::limit). A record is removed only if it has not changed since the
    /// search.
    ///
    /// # Errors
    ///
    /// `Invalid` if the search has matches and a [note](super::Hits::note_details), or if a record matches only because it
    /// lacks a field that the filter does not compare with null. Also the errors of the search and of a write.
    /// Records are removed in transactions of 256, so some may have been removed before the error.
    pub async fn remove(self) -> Result<Removed, Error> {
        self.remove_with_reason(None).await
    }

    /// Like [`remove`](Self::remove), with a reason for each of its writes.
    #[doc(hidden)]
    pub async fn remove_with_reason(self, reason: Option<&str>) -> Result<Removed, Error> {
        let (mut removed, mut search) = (Removed::default(), self.clone().for_removal().await?);
        let mut left = self.limit.unwrap_or(usize::MAX);
        let mut page = SEARCH_RECORDS_MAX;
        while left > 0 {
            let hits = search.clone().limit(left.min(page)).ask().await?;
            // The first removal from a list of scalars converts it to a bag, which counts as a change of all its items.
            // So each transaction needs a search of its own.
            if hits.records.len() > EXTRAS_MAX && hits.records.iter().any(is_scalar_item) {
                page = EXTRAS_MAX;
                continue;
            }
            left = left.saturating_sub(hits.records.len());

            removed.note_details = hits.note_details;
            let mut open = Vec::from_iter(hits.records.chunks(EXTRAS_MAX).rev());
            while let Some(records) = open.pop() {
                match self.remove_unchanged(records, hits.revision, reason).await {
                    Ok(()) => removed.records += records.len() as u64,
                    Err(error) if error.refusal() != Some(RefusalKind::PreconditionFailed) => {
                        return Err(error);
                    }
                    Err(_) if records.len() == 1 => removed.changed += 1,
                    Err(_) => open.extend(records.rchunks(records.len().div_ceil(2))),
                }
            }
            let Some(cursor) = hits.after else { break };
            search = search.after(cursor);
        }
        Ok(removed)
    }

    async fn remove_unchanged(
        &self,
        records: &[Hit],
        since: Revision,
        reason: Option<&str>,
    ) -> Result<(), Error> {
        let removals = records.iter().map(|hit| {
            GuardedEdit::from(Edit::Remove {
                path: hit.path.clone(),
            })
        });
        let mut write = self
            .store()?
            .transaction(removals.collect())
            .timeout(self.timeout);
        if let Some(reason) = reason {
            write = write.reason(reason);
        }
        records
            .iter()
            .fold(write, |write, hit| write.guard(&hit.path, since))
            .await
            .map(drop)
    }
}

fn is_scalar_item(hit: &Hit) -> bool {
    hit.row.value.is_some()
        && hit
            .path
            .step_texts()
            .next_back()
            .is_some_and(marks::is_first_label)
}
