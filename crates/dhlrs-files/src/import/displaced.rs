//! Replaces labels of the form `label~ID`. An export of a conflict contains such labels, but a replicated store refuses
//! to write them.

use std::collections::BTreeMap;
use std::time::Duration;

use dhlrs_bag::{Branch, Label, Row};
use dhlrs_node_core::StoreHandle;
use dhlrs_path::Path;
use dhlrs_reducer::looks_displaced;
use dhlrs_wire::{Refusal, RefusalKind, View};

use super::batch::Batch;
use crate::error::{FileError, FileErrorKind};
use crate::note::FileNote;

/// Characters that can replace the `~` in `label~ID`. The ID is kept, so the new label is unique, and a second import
/// finds the same bag node. Several characters are needed because the file may already contain `label-ID` from an
/// earlier import.
const SEPARATORS: [char; 4] = ['-', '_', '+', '='];

/// The labels that an import has replaced.
#[derive(Debug, Default)]
pub(super) struct Relabelled {
    /// Whether the store is replicated. `None`: the store has not been queried yet.
    is_replicated: Option<bool>,
    /// The old path and the new label of the first relabelled bag node. `None`: nothing was relabelled.
    first: Option<(Path<'static>, Label)>,
    count: u64,
    /// The replacement chosen for each `label~ID`, so that all batches use the same label.
    chosen: BTreeMap<Label, Label>,
}

impl Relabelled {
    /// Returns the branch of a batch for `top`, with labels that the store accepts. A bag node that the store shows as
    /// `label~ID` keeps that label.
    pub(super) async fn branch(
        &mut self,
        store: &StoreHandle,
        timeout: Duration,
        top: &Path<'static>,
        Batch { branch, rows: new }: Batch,
    ) -> Result<Branch, FileError> {
        let has_any = branch.rows().iter().any(|row| looks_displaced(&row.label));
        if !has_any || !self.is_replicated(store, timeout).await? {
            return Ok(branch);
        }
        let mut rows = branch.into_rows();
        let repeated = (rows.len() as u64).saturating_sub(new);
        let mut way: Vec<Label> = Vec::new();
        for at in 0..rows.len() {
            let Row { depth, label, .. } = &rows[at];
            way.truncate(usize::from(*depth));
            way.push(label.clone());
            if !looks_displaced(label) {
                continue;
            }
            // The store refuses a path that is too long, and reports the refusal.
            let path = (way.iter()).try_fold(top.clone(), |path, label| path.child(label));
            let free = (self.chosen.get(label).cloned()).or_else(|| free_label(&rows, label));
            let (Ok(path), Some(free)) = (path, free) else {
                continue;
            };
            let there = store.get(path.clone()).view(View::Stored);
            if there.timeout(timeout).await?.is_some() {
                continue;
            }
            if at as u64 >= repeated {
                self.count += 1;
                self.first.get_or_insert((path, free.clone()));
            }
            let old = std::mem::replace(&mut rows[at].label, free.clone());
            self.chosen.insert(old, free);
        }
        Branch::from_rows(rows).map_err(|cause| {
            let message = format!("renaming reserved labels produced an invalid batch: {cause}");
            FileError::new(FileErrorKind::Bug, message)
        })
    }

    pub(super) fn note(&self) -> Option<FileNote> {
        let (path, label) = self.first.clone()?;
        Some(FileNote::ImportRelabelled {
            path,
            label,
            others: self.count - 1,
        })
    }

    async fn is_replicated(
        &mut self,
        store: &StoreHandle,
        timeout: Duration,
    ) -> Result<bool, FileError> {
        if self.is_replicated.is_none() {
            let address = store.address();
            let node = store.node();
            let status = tokio::time::timeout(timeout, node.status_of(Some(address.node()))).await;
            let status = status.unwrap_or_else(|_| {
                let message = format!("timed out waiting for the status of {}", address.node());
                Err(Refusal::new(RefusalKind::Timeout, message).into())
            });
            let stores = status?.stores;
            let own = (stores.iter()).find(|own| own.name == address.store().as_str());
            self.is_replicated = own.map(|own| own.authority == "replicated");
        }
        Ok(self.is_replicated == Some(true))
    }
}

fn free_label(rows: &[Row], label: &Label) -> Option<Label> {
    let (own, id) = label.rsplit_once('~')?;
    let labels = SEPARATORS.iter();
    let mut labels = labels.filter_map(|mark| Label::new(&format!("{own}{mark}{id}")).ok());
    labels.find(|label| rows.iter().all(|row| row.label != *label))
}
