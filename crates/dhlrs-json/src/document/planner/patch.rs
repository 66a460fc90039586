//! JSON Merge Patch (RFC 7386) on documents.

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Branch, Edit, Text, Value};
use dhlrs_path::Path;
use dhlrs_wire::{EDITS_MAX, Note, NoteKind};

use super::Planner;
use crate::document::old::{Old, Pending, PlanError, invalid, too_large};
use crate::document::{Document, Placement, files, label_of, last_label};

/// The maximum number of keys with a dot or a slash that one write examines. Each costs a read.
const KEYS_EXAMINED_MAX: usize = 4;

impl<E: PlanError> Planner<'_, E> {
    pub(super) fn patch<'a>(
        &'a mut self,
        path: &'a Path<'static>,
        patch: &'a Document,
        may_exist: bool,
    ) -> Pending<'a, (), E> {
        Box::pin(async move {
            let Document::Object(members) = patch else {
                return self.set(path, patch, &Placement::default()).await;
            };
            let old = if may_exist {
                self.read(path, 0).await?
            } else {
                None
            };
            if self.options.files && files::is_description(patch) {
                return Ok(files::check(
                    &last_label(path),
                    patch,
                    old.as_ref().map(Old::node),
                )?);
            }
            let is_kept = self.make_object(path, members, old).await?;
            for (key, member) in members {
                if self.plan.edits.len() >= EDITS_MAX {
                    return Err(too_large(format!(
                        "the patch needs over {EDITS_MAX} edits, which is the limit for one transaction"
                    ))
                    .into());
                }
                if is_kept {
                    self.note_path_as_key(path, key).await?;
                }
                let label = label_of(key);
                let path = path.child(&label)?;
                if *member == Document::Scalar(Value::Null) {
                    if is_kept
                        && let Some(old) = self.store.read(&path, 0).await?
                        && files::is_file(old.node())
                    {
                        self.plan.removed_files.push(old.path);
                    }
                    self.plan.push(Edit::Remove { path });
                    continue;
                }
                self.patch(&path, member, is_kept).await?;
                if label != key.as_str() {
                    let attributes = marks::attribute(marks::KEY, key.clone());
                    self.plan.push(Edit::SetAttributes { path, attributes });
                }
            }
            Ok(())
        })
    }

    /// Notes a new key that would name an existing field if it were a path.
    async fn note_path_as_key(&mut self, object: &Path<'static>, key: &Text) -> Result<(), E> {
        if let Some((first, _)) = key.split_once(['/', '.'])
            && self.keys_examined < KEYS_EXAMINED_MAX
            && let Ok(inner) = object.child(first)
        {
            self.keys_examined += 1;
            let field = object.child(&label_of(key))?;
            if self
                .store
                .read(&inner, 0)
                .await?
                .is_some_and(|old| old.node().is_bag())
                && self.store.read(&field, 0).await?.is_none()
            {
                let message = format!(
                    "the key `{}` of the patch is treated as one field name, not as a path, so it changes nothing in `{inner}`",
                    key.as_str()
                );
                self.plan
                    .note(Note::new(NoteKind::PathAsKey, object, message));
            }
        }
        Ok(())
    }

    /// Makes the bag node an object. Returns whether it already was an object.
    async fn make_object(
        &mut self,
        path: &Path<'static>,
        members: &[(Text, Document)],
        old: Option<Old>,
    ) -> Result<bool, E> {
        let shape = old
            .as_ref()
            .and_then(|old| Shape::of(old.node().attributes()));
        let is_list = match &old {
            Some(old) if let Some(value) = old.node().value() => value.as_list().is_some(),
            Some(_) if shape == Some(Shape::List) => self
                .read(path, 1)
                .await?
                .is_some_and(|bag| marks::is_marked_list(bag.node())),
            Some(old) => self.is_unmarked_list(old).await?,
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
            return Err(invalid(message).into());
        }
        let replaced = old.as_ref().filter(|old| is_list || !old.node().is_bag());
        match replaced {
            Some(old) => {
                self.plan.rely_on(old);
                self.plan.push(Edit::set(old.path.clone(), Branch::new()));
            }
            None => self.plan.push(Edit::Merge {
                path: path.clone(),
                branch: Branch::new(),
            }),
        }
        if shape.is_some() || members.iter().any(|(key, _)| key.as_str() == "0") {
            self.mark(path, Shape::Object);
        }
        Ok(old.is_some() && replaced.is_none())
    }
}
