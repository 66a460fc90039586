//! The edits of one attempt, and the content that the store will have after them.

use dhlrs_bag::{Bag, Edit, GuardedEdit, Precondition, Value, marks};
use dhlrs_path::{Path, Step};
use dhlrs_wire::{Refusal, RevisionFrom};

use super::old::{Old, OldContent, PlanError, copy_to};
use super::updating::paths_of;
use crate::check_edit;

/// The levels of a read of everything.
pub(super) const ALL: u16 = u16::MAX;

#[derive(Debug, Default)]
pub(super) struct Plan {
    pub(super) edits: Vec<Planned>,
    pub(super) guards: Vec<(Path<'static>, RevisionFrom)>,
    /// The revision of a guard that no caller has asked for.
    pub(super) own_guard: Option<u64>,
    pub(super) adds: Vec<(Path<'static>, Value)>,
    /// The bag node that the last step writes: for an insertion or a move, the item.
    pub(super) subject: Path<'static>,
    pub(super) removed_files: Vec<Path<'static>>,
    /// Whether the plan does without the checks and marks that it can spare, because it has too many edits with them.
    pub(super) is_lean: bool,
    /// The index of the step that is being planned.
    pub(super) step: usize,
}

#[derive(Debug)]
pub(super) struct Planned {
    pub(super) guarded: GuardedEdit,
    pub(super) step: usize,
    pub(super) on_failure: OnFailure,
    is_check: bool,
}

/// The consequence of a failed precondition.
#[derive(Clone, Debug)]
pub(super) enum OnFailure {
    /// The caller gets the refusal of the store.
    Report,
    /// Another writer has changed the content that the plan has read.
    PlanAgain,
    Refuse(Refusal),
}

impl Plan {
    pub(super) fn push(&mut self, edit: impl Into<GuardedEdit>) {
        self.edits.push(Planned {
            guarded: edit.into(),
            step: self.step,
            on_failure: OnFailure::Report,
            is_check: false,
        });
    }

    pub(super) fn check(
        &mut self,
        path: &Path<'_>,
        condition: Precondition,
        on_failure: OnFailure,
    ) {
        self.edits.push(Planned {
            guarded: check_edit(path, condition),
            step: self.step,
            on_failure,
            is_check: true,
        });
    }

    /// Has the write planned again if this bag node itself has changed since it was read.
    pub(super) fn rely_on(&mut self, old: &Old) {
        if let Some(revision) = old.revision {
            self.check(
                &old.path,
                Precondition::Revision(revision.number),
                OnFailure::PlanAgain,
            );
            // The check comes first, because an earlier step that adds a child changes the revision too.
            self.edits.rotate_right(1);
        }
    }

    /// Like [`rely_on`](Self::rely_on), for the list around an item. The check precedes the plan's own changes of that list.
    pub(super) fn rely_on_place(&mut self, item: &Old) {
        if let Some((list, revision)) = item
            .path
            .parent()
            .zip(item.revision)
            .filter(|_| !self.is_lean)
        {
            self.check(
                &list,
                Precondition::Revision(revision.number),
                OnFailure::PlanAgain,
            );
            self.edits.rotate_right(1);
        }
    }

    pub(super) fn may_be_outdated(&self) -> bool {
        self.own_guard.is_some()
            || self
                .edits
                .iter()
                .any(|edit| matches!(edit.on_failure, OnFailure::PlanAgain))
    }

    /// A bag node down to so many levels, as the edits so far will leave it.
    pub(super) async fn read<E: PlanError>(
        &self,
        store: &dyn OldContent<E>,
        path: &Path<'_>,
        levels: u16,
    ) -> Result<Option<Old>, E> {
        let (mut scopes, edits) = self.inputs(path, levels);
        if edits.iter().all(|edit| is_in_another_item(edit, path)) {
            return store.read(path, levels).await;
        }
        scopes.sort_by_key(|(top, levels)| (top.depth(), ALL - levels));
        let mut bag = Bag::new();
        for (at, (top, levels)) in scopes.iter().enumerate() {
            let is_loaded = scopes[..at]
                .iter()
                .any(|(above, levels)| *levels == ALL && top.starts_with(above));
            if !is_loaded && let Some(old) = store.read(top, *levels).await? {
                // Here and below, the store itself refuses an edit that cannot be applied.
                let _ = bag.edit(copy_to(top.clone(), old.node()));
            }
        }
        for edit in edits.into_iter().rev() {
            let _ = bag.edit(edit.clone());
        }
        let placed = marks::by_numbers(&bag, path);
        Ok(bag
            .node(placed.as_ref().unwrap_or(path))
            .map(Old::of)
            .transpose()?)
    }

    /// The stored branches, with their levels, and the edits, last first, on which a read depends.
    fn inputs(&self, path: &Path<'_>, levels: u16) -> (Vec<(Path<'static>, u16)>, Vec<&Edit>) {
        let top = label_prefix(path).into_owned();
        let levels = levels.saturating_add((path.depth() - top.depth()) as u16);
        let mut scopes = vec![(top, levels)];
        let mut edits = Vec::new();
        for planned in self.edits.iter().rev().filter(|edit| !edit.is_check) {
            let edit = &planned.guarded.edit;
            if !scopes
                .iter()
                .any(|(top, levels)| changes(edit, top, *levels))
            {
                continue;
            }
            edits.push(edit);
            let needs_siblings = matches!(
                edit,
                Edit::Move { .. }
                    | Edit::Set {
                        position: Some(_),
                        ..
                    }
            );
            for path in paths_of(edit).filter(|path| needs_siblings || !path.labels_only()) {
                let scope = (
                    label_prefix(&path.parent().unwrap_or_default()).into_owned(),
                    ALL,
                );
                if !scopes.contains(&scope) {
                    scopes.push(scope);
                }
            }
        }
        (scopes, edits)
    }
}

/// Whether an edit may change a bag node, or its content down to so many levels.
fn changes(edit: &Edit, top: &Path<'_>, levels: u16) -> bool {
    let reaches_below = match edit {
        Edit::SetAttributes { attributes, .. } => attributes
            .get(marks::NUMBERS)
            .is_some_and(|numbers| !numbers.is_null()),
        Edit::Merge { branch, .. } => !branch.is_empty(),
        _ => edit.path().query().is_none(),
    };
    paths_of(edit).any(|path| {
        let known = label_prefix(path);
        (known.starts_with(top) || top.starts_with(&known))
            && path.depth() <= top.depth() + usize::from(levels)
            && (reaches_below || path.depth() >= top.depth())
    })
}

/// Whether an edit only writes the content of an item, and the path leads to another place of that list.
fn is_in_another_item(edit: &Edit, path: &Path<'_>) -> bool {
    let mut steps = edit.path().steps().zip(path.steps());
    matches!(
        edit,
        Edit::Set { position: None, .. } | Edit::SetAttributes { .. }
    ) && matches!(steps.find(|(a, b)| a != b), Some((Step::Index(a), Step::Index(b))) if (a < 0) == (b < 0))
}

fn label_prefix<'a>(path: &'a Path<'_>) -> Path<'a> {
    match path.labels_only() {
        true => path.without_query(),
        false => path.head(
            path.steps()
                .take_while(|step| step.label().is_some())
                .count(),
        ),
    }
}
