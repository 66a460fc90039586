//! Resolves the path steps that refer to list items.

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Precondition, Value};
use dhlrs_path::{Path, Step};
use dhlrs_wire::{Note, NoteKind, Refusal, RefusalKind};

use super::Planner;
use crate::document::old::{OldContent, PlanError};
use crate::document::plan::{OnFailure, Plan};
use crate::document::{Action, Document, last_label};

/// Specifies which of the list items along a path must already exist.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Reach {
    /// The last step may be the label of a new item.
    At,
    Below,
}

/// Resolves the item numbers in a path, such as the `1` in `list.1`, for reading a document.
///
/// # Errors
///
/// A read fails, or a step `#N` leads into a list that is stored as one value.
pub async fn by_places<E: PlanError>(
    store: &dyn OldContent<E>,
    path: &Path<'static>,
) -> Result<Path<'static>, E> {
    placed(&mut Plan::default(), store, path).await
}

pub(super) async fn placed<E: PlanError>(
    plan: &mut Plan,
    store: &dyn OldContent<E>,
    path: &Path<'static>,
) -> Result<Path<'static>, E> {
    let mut placed = path.clone();
    for (depth, step) in path.steps().enumerate() {
        // A store may resolve a numeric label to the item at that index; see `marks::by_numbers`.
        if step.label().is_some_and(marks::is_number)
            && let Some(list) = plan.read(store, &placed.head(depth), 0).await?
            && list.node().attribute(marks::NUMBERS).is_some()
            && let Some(item) = plan.read(store, &placed.head(depth + 1), 0).await?
            && item.path.last().as_ref() != Some(&step)
        {
            placed = marks::with_label(&placed, depth, &last_label(&item.path)).unwrap_or(placed);
            plan.rely_on_place(&item);
        }
        if !matches!(step, Step::Index(_)) {
            continue;
        }
        let Some(list) = plan.read(store, &placed.head(depth), 0).await? else {
            break;
        };
        if list
            .node()
            .value()
            .and_then(Value::as_list)
            .is_some_and(|items| !items.is_empty())
        {
            let message = format!(
                "`{}` is a list of scalars, which is stored as one value: read, set or update the whole list",
                list.path
            );
            return Err(Refusal::new(RefusalKind::BadPosition, message).into());
        }
    }
    Ok(placed)
}

/// Checks that the list items along `path` still exist. Document writes get this check from the document planner.
/// Attachments and imports bypass the planner, so they need this function.
///
/// # Errors
///
/// A read fails, or the path leads through a list item that no longer exists.
pub async fn check_items<E: PlanError>(
    store: &dyn OldContent<E>,
    path: &Path<'static>,
) -> Result<(), E> {
    let mut plan = Plan {
        is_lean: true,
        ..Plan::default()
    };
    require_items(&mut plan, store, path, Reach::At, true).await
}

impl<E: PlanError> Planner<'_, E> {
    /// Notes the first record of a bag if its key is `0`. Rust programs build lists in this way on purpose.
    pub(super) async fn note_key_zero(
        &mut self,
        path: &Path<'static>,
        action: &Action,
    ) -> Result<(), E> {
        let is_value = matches!(
            action,
            Action::Add(_)
                | Action::Set(Document::Scalar(_), _)
                | Action::Update(Document::Scalar(_), _)
        );
        for (depth, step) in path
            .steps()
            .enumerate()
            .take(path.depth().saturating_sub(is_value.into()))
        {
            let bag = path.head(depth);
            if step.label() == Some("0")
                && !self.options.is_typed
                && self.read(&bag, 0).await?.is_none_or(|old| {
                    old.children == 0 && Shape::of(old.node().attributes()).is_none()
                })
            {
                let message = format!("`{bag}` reads as a list, because its first key is 0");
                self.plan
                    .note(Note::new(NoteKind::BagBecameList, &bag, message));
            }
        }
        Ok(())
    }

    pub(super) async fn require_items(
        &mut self,
        path: &Path<'static>,
        reach: Reach,
    ) -> Result<(), E> {
        require_items(
            &mut self.plan,
            self.store,
            path,
            reach,
            self.options.is_typed,
        )
        .await
    }
}

/// Makes the write fail if an item on its path no longer exists. Otherwise the write would create a partial item.
async fn require_items<E: PlanError>(
    plan: &mut Plan,
    store: &dyn OldContent<E>,
    path: &Path<'static>,
    reach: Reach,
    is_typed: bool,
) -> Result<(), E> {
    for (depth, step) in path.steps().enumerate() {
        let Some(label) = step.label().filter(|label| marks::is_item(label)) else {
            continue;
        };
        let is_last = depth + 1 == path.depth() && path.query().is_none();
        if is_last && reach == Reach::At && (is_typed || !marks::is_number(label)) {
            break;
        }
        let Some(list) = plan.read(store, &path.head(depth), 0).await? else {
            continue;
        };
        if Shape::of(list.node().attributes()) != Some(Shape::List) || !list.node().is_bag() {
            continue;
        }
        // A writer of Rust types may append to a list by using the next index as the label.
        if is_typed && label.parse() == Ok(list.children) {
            continue;
        }
        let item = path.head(depth + 1);
        let refusal = no_item(&list.path, label);
        if !plan.is_lean {
            plan.check(&item, Precondition::Present, OnFailure::Refuse(refusal));
        } else if plan.read(store, &item, 0).await?.is_none() {
            return Err(refusal.into());
        }
    }
    Ok(())
}

fn no_item(list: &Path<'_>, label: &str) -> Refusal {
    let (kind, advice) = match marks::is_number(label) {
        true => (
            RefusalKind::BadPosition,
            format!(
                "`#{label}` names a place (an index) in the list; use it to address an item by its place, or \
                append a new item"
            ),
        ),
        false => (
            RefusalKind::Missing,
            "it was removed, or moved to another list".to_owned(),
        ),
    };
    Refusal::new(
        kind,
        format!("no item of the list `{list}` has the label {label}: {advice}"),
    )
}
