//! Settles the conflicts of records that were removed during a concurrent edit.

use dhlrs_bag::{GuardedEdit, Precondition};
use dhlrs_path::Path;
use dhlrs_wire::{Extra, Note, NoteKind, Refusal, RefusalKind};

use super::Planner;
use crate::FoundConflict;
use crate::document::old::{PlanError, invalid};
use crate::document::plan::OnFailure;

impl<E: PlanError> Planner<'_, E> {
    pub(super) async fn restore(&mut self, path: Path<'static>) -> Result<(), E> {
        let removed = self.removed_records(&path).await?;
        let newest = removed.iter().rfind(|conflict| conflict.path == path);
        let Some(record) = newest.and_then(|conflict| conflict.record.as_ref()) else {
            let first = removed.first().map_or(&path, |conflict| &conflict.path);
            let message =
                format!("a restore needs the path of one removed record, such as `{first}`");
            return Err(Refusal::new(RefusalKind::Missing, message).into());
        };
        if let Some(bag) = path.parent().filter(|_| record.is_inner) {
            let message =
                format!("`{bag}` is missing too: restore or write it before you restore `{path}`");
            let refusal = Refusal::new(RefusalKind::Missing, message);
            self.plan
                .check(&bag, Precondition::Present, OnFailure::Refuse(refusal));
        }
        let message = format!(
            "`{path}` exists, because it was written again or only partly removed: move or remove it first, or \
             dismiss the conflict"
        );
        let refusal = Refusal::new(RefusalKind::Exists, message);
        self.plan
            .check(&path, Precondition::Missing, OnFailure::Refuse(refusal));
        if record.has_losers {
            let message = format!(
                "two writers have changed the same field of `{path}`, and only the later value is restored"
            );
            self.plan
                .note(Note::new(NoteKind::EditsDismissed, &path, message));
        }
        // With this condition, a numeric label cannot stand for another item.
        self.plan.push(GuardedEdit {
            edit: record.to_edit(path.clone()),
            precondition: Some(Precondition::Missing),
        });
        self.plan.extras.push(Extra::Settle {
            path,
            is_all: false,
        });
        Ok(())
    }

    pub(super) async fn dismiss(&mut self, path: Path<'static>) -> Result<(), E> {
        self.removed_records(&path).await?;
        self.plan.extras.push(Extra::Settle { path, is_all: true });
        Ok(())
    }

    /// Fails unless there is a removed record at or below the path.
    async fn removed_records(&self, path: &Path<'static>) -> Result<Vec<FoundConflict>, E> {
        if path.query().is_some() {
            return Err(invalid("a removed record is a bag node, not an attribute").into());
        }
        let mut conflicts = match self.store.conflicts(path).await {
            Err(error) if error.is_refusal(RefusalKind::Missing) => Vec::new(),
            conflicts => conflicts?,
        };
        conflicts.retain(|conflict| conflict.record.is_some() && conflict.path.starts_with(path));
        if conflicts.is_empty() {
            let message = format!("this replica lists no removed record at `{path}`");
            return Err(Refusal::new(RefusalKind::Missing, message).into());
        }
        Ok(conflicts)
    }
}
