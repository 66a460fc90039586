//! JSON Merge Patch (RFC 7386) on documents.

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Branch, Edit, GuardedEdit, Name, Precondition, Text, Value};
use dhlrs_path::Path;
use dhlrs_wire::{EDITS_MAX, Refusal, RefusalKind};

use super::{Pending, PlanError, Planner, mark};
use crate::document::{Document, label_of};

impl<'a, E: PlanError> Planner<'a, E> {
    /// An edit has a condition if it turns a value or a list into an object.
    pub async fn patch(
        self,
        path: &Path<'static>,
        patch: &Document,
    ) -> Result<Vec<GuardedEdit>, E> {
        self.check_numbers(path).await?;
        let mut edits = Vec::new();
        self.merge(path, patch, true, &mut edits).await?;
        Ok(edits)
    }

    fn merge(
        self,
        path: &'a Path<'static>,
        patch: &'a Document,
        may_exist: bool,
        edits: &'a mut Vec<GuardedEdit>,
    ) -> Pending<'a, (), E> {
        Box::pin(async move {
            let Document::Object(members) = patch else {
                edits.extend(self.replace(path, patch, false).await?);
                return Ok(());
            };
            let is_kept = self.make_object(path, members, may_exist, edits).await?;
            for (key, member) in members {
                if edits.len() >= EDITS_MAX {
                    return Err(Refusal::new(
                        RefusalKind::TooLarge,
                        format!(
                            "the patch needs over {EDITS_MAX} edits, the limit of a transaction"
                        ),
                    )
                    .into());
                }
                let label = label_of(key);
                let path = path.child(&label)?;
                if *member == Document::Scalar(Value::Null) {
                    edits.push(Edit::Remove { path }.into());
                    continue;
                }
                self.merge(&path, member, is_kept, edits).await?;
                if label != key.as_str() {
                    let attributes = [(Name::new(marks::KEY)?, key.clone().into())]
                        .into_iter()
                        .collect();
                    edits.push(Edit::SetAttributes { path, attributes }.into());
                }
            }
            Ok(())
        })
    }

    /// Returns whether the bag node is an object already.
    async fn make_object(
        self,
        path: &Path<'static>,
        members: &[(Text, Document)],
        may_exist: bool,
        edits: &mut Vec<GuardedEdit>,
    ) -> Result<bool, E> {
        let old = if may_exist {
            self.0.get(path).await?
        } else {
            None
        };
        let is_list = match &old {
            Some(old) if old.row.value.is_some() => {
                old.row.value.as_ref().and_then(Value::as_list).is_some()
            }
            Some(old) if Shape::of(&old.row.attributes) == Some(Shape::List) => self
                .copy(path, 1)
                .await?
                .is_some_and(|(bag, _)| marks::items(bag.root()).is_some()),
            Some(old) => self.is_unmarked_list(path, old).await?,
            None => false,
        };
        if is_list
            && members
                .iter()
                .any(|(key, _)| !key.is_empty() && marks::is_item(key))
        {
            let message = format!(
                "`{path}` is a list, and this patch would replace it by an object: patch the item itself, as in `{path}.#0`"
            );
            return Err(Refusal::new(RefusalKind::Invalid, message).into());
        }
        let replaced = old
            .as_ref()
            .filter(|old| is_list || old.row.value.is_some());
        edits.push(match replaced {
            Some(old) => GuardedEdit {
                edit: Edit::set(path.clone(), Branch::new()),
                precondition: Some(Precondition::Revision(old.revision.number)),
            },
            None => Edit::Merge {
                path: path.clone(),
                branch: Branch::new(),
            }
            .into(),
        });
        let has_mark = old
            .as_ref()
            .is_some_and(|old| Shape::of(&old.row.attributes).is_some());
        if has_mark || members.iter().any(|(key, _)| key.as_str() == "0") {
            edits.push(mark(path, Some(Shape::Object)));
        }
        Ok(old.is_some() && replaced.is_none())
    }
}
