//! The paths of the steps of a transaction.

use dhlrs_bag::{Content, Edit, GuardedEdit, marks};
use dhlrs_path::Path;
use dhlrs_wire::{Refusal, RefusalKind};

use super::{PlanError, Planner};
use crate::Transaction;

impl<E: PlanError> Planner<'_, E> {
    /// The bag node that a step means after the `earlier` edits of its transaction.
    pub async fn step_path(
        self,
        path: &Path<'static>,
        earlier: &[GuardedEdit],
    ) -> Result<Path<'static>, E> {
        check_new_lists(earlier, path)?;
        self.by_places(path, earlier).await
    }

    /// Gives each add its [`step_path`](Self::step_path).
    pub async fn place_adds(self, transaction: &mut Transaction) -> Result<(), E> {
        for (path, _) in &mut transaction.adds {
            *path = self.step_path(path, &transaction.edits).await?;
            self.check_numbers(path).await?;
        }
        Ok(())
    }
}

/// Refuses a number as the label of an item in a list that an earlier step writes to a replica.
fn check_new_lists(earlier: &[GuardedEdit], path: &Path<'_>) -> Result<(), Refusal> {
    let has_number = |path: Path<'_>| {
        path.steps()
            .any(|step| step.label().is_some_and(marks::is_number))
    };
    let is_new_list = |earlier: &GuardedEdit| match &earlier.edit {
        Edit::Set {
            path: top,
            content: Some(Content::Branch(branch)),
            ..
        } if path.strip_prefix(top).is_some_and(has_number) => branch
            .rows()
            .iter()
            .any(|row| marks::is_item(&row.label) && !marks::is_number(&row.label)),
        _ => false,
    };
    match has_number(path.borrowed()) && earlier.iter().any(is_new_list) {
        true => Err(Refusal::new(
            RefusalKind::BadPosition,
            "the items of this list have no numbers: name an item by its place, as in `cart.#0`",
        )),
        false => Ok(()),
    }
}
