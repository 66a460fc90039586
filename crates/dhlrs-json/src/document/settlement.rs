//! Settles the conflicts of records that were removed during a concurrent edit.

use dhlrs_bag::document::Action;
use dhlrs_bag::{Edit, GuardedEdit, Precondition};
use dhlrs_document::check_edit;
use dhlrs_path::Path;
use dhlrs_reducer::ConflictKind;
use dhlrs_wire::{Extra, Note, NoteKind, Refusal, RefusalKind};

use crate::FoundConflict;

/// The write that restores or dismisses removed records.
///
/// If there is nothing to settle, the write is one that cannot be applied. It must still be sent: with an idempotency key,
/// it gets the answer to an earlier attempt, which has closed the conflict.
#[derive(Debug, Default)]
pub struct Settlement {
    pub edits: Vec<GuardedEdit>,
    pub extras: Vec<Extra>,
    pub note: Option<Note>,
    /// The meaning of a failed precondition, for each of the first edits.
    refusals: Vec<Refusal>,
}

impl Settlement {
    /// Writes back the record at `path`, and closes its conflict. `conflicts` are those at and below the path.
    #[must_use]
    pub fn restore(path: &Path<'static>, conflicts: &[FoundConflict]) -> Self {
        let path = &path.to_labels().unwrap_or_else(|| path.clone());
        let removed = Vec::from_iter(removed_records(path, conflicts));
        let newest = removed.iter().rfind(|conflict| conflict.path == *path);
        let Some(record) = newest.and_then(|conflict| conflict.record.as_ref()) else {
            return Self::impossible(path, removed.first().map(|first| &first.path));
        };
        let mut settlement = Self::closing(path, false);
        if let Some(bag) = path.parent().filter(|_| record.is_inner) {
            let message =
                format!("`{bag}` is missing too: restore or write it before you restore `{path}`");
            settlement.require(
                &bag,
                Precondition::Present,
                Refusal::new(RefusalKind::Missing, message),
            );
        }
        let message = format!(
            "`{path}` exists, because it was written again or only partly removed: move or remove it first, or \
             dismiss the conflict"
        );
        if newest.is_some_and(|conflict| conflict.kind == ConflictKind::Replaced) {
            settlement
                .edits
                .push(Edit::document(path.clone(), Action::Whole).into());
        } else {
            settlement.require(
                path,
                Precondition::Missing,
                Refusal::new(RefusalKind::Exists, message),
            );
        }
        settlement.edits.push(record.to_edit(path.clone()).into());
        settlement.note = record.has_losers.then(|| {
            let message =
                format!("two writers have changed the same field of `{path}`, and only the later value is restored");
            Note::new(NoteKind::EditsDismissed, path, message)
        });
        settlement
    }

    /// Closes the conflicts of the removed records at and below `path`.
    #[must_use]
    pub fn dismiss(path: &Path<'static>, conflicts: &[FoundConflict]) -> Self {
        let path = &path.to_labels().unwrap_or_else(|| path.clone());
        match removed_records(path, conflicts).next() {
            Some(_) => Self::closing(path, true),
            None => Self::impossible(path, None),
        }
    }

    /// Returns the reason for a failed precondition of the edit with this index.
    #[must_use]
    pub fn explain(&self, edit: Option<usize>) -> Option<Refusal> {
        self.refusals.get(edit?).cloned()
    }

    fn closing(path: &Path<'static>, is_all: bool) -> Self {
        let path = path.clone();
        Self {
            extras: vec![Extra::Literal, Extra::Settle { path, is_all }],
            ..Self::default()
        }
    }

    fn impossible(path: &Path<'static>, other: Option<&Path<'static>>) -> Self {
        let refusal = match other {
            _ if path.query().is_some() => Refusal::new(
                RefusalKind::Invalid,
                "a removed record is a bag node, not an attribute",
            ),
            Some(other) => Refusal::new(
                RefusalKind::Missing,
                format!("a restore needs the path of one removed record, such as `{other}`"),
            ),
            None => Refusal::new(
                RefusalKind::Missing,
                format!("this replica lists no removed record at `{path}`"),
            ),
        };
        let mut settlement = Self::default();
        settlement.extras.push(Extra::Literal);
        settlement.require(path, Precondition::Missing, refusal.clone());
        settlement.require(path, Precondition::Present, refusal);
        settlement
    }

    fn require(&mut self, path: &Path<'_>, condition: Precondition, refusal: Refusal) {
        self.edits.push(check_edit(path, condition));
        self.refusals.push(refusal);
    }
}

fn removed_records<'a>(
    path: &Path<'static>,
    conflicts: &'a [FoundConflict],
) -> impl Iterator<Item = &'a FoundConflict> {
    conflicts.iter().filter(move |conflict| {
        path.query().is_none() && conflict.record.is_some() && conflict.path.starts_with(path)
    })
}
