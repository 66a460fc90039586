//! The notes on an accepted edit. They are made before it is applied, and cost no more than the edit itself.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use dhlrs_bag::{
    Attributes, BagNode, Branch, Content, Edit, GuardedEdit, NodeId, Op, Precondition, Row, Value,
    marks,
};
use dhlrs_path::Path;
use dhlrs_wire::{Note, NoteKind};

use crate::serving::resolve::notes::number_note;
use crate::write::order::{Edits, Ground};

/// The maximum number of steps that are joined in the search for a label with dots.
const JOINED_STEPS_MAX: usize = 8;
/// The number of edits among which the write of a checked bag is sought. A planned write has its check in another edit.
const SOUGHT_EDITS_MAX: usize = 128;

/// One edit, and the tree before it.
pub(super) struct EditReview<'a, G> {
    pub(super) ground: &'a G,
    pub(super) edits: Edits<'a>,
    pub(super) guarded: &'a GuardedEdit,
}

impl<G: Ground> EditReview<'_, G> {
    pub(super) fn notes(&self, ops: &[Op]) -> Vec<Note> {
        let mut notes = Vec::from_iter(self.fields_unchecked());
        match (&self.guarded.edit, ops.first()) {
            // With a precondition, such a removal is only a check.
            (Edit::Remove { path }, None) if self.guarded.precondition.is_none() => {
                notes.extend(self.scalar_item(path).or_else(|| self.dotted_label(path)));
            }
            (
                Edit::Set { .. },
                Some(Op::Insert {
                    parent,
                    label,
                    autocreated,
                    ..
                }),
            ) => {
                notes.extend(self.new_child(*parent, label, *autocreated));
            }
            (
                Edit::Set {
                    path,
                    content,
                    position,
                    ..
                },
                _,
            ) => {
                if position.is_some() && self.node(path).is_some() {
                    let message = format!("`{path}` exists, so it keeps its position");
                    notes.push(Note::new(NoteKind::PositionIgnored, path, message));
                }
                if let Some(Content::Branch(branch)) = content
                    && !ops.is_empty()
                    && let Some(old) = self.node(path)
                {
                    notes.extend(self.losses(old, branch).into_iter().flatten());
                }
            }
            _ => {}
        }
        notes
    }

    /// `given` is the edit before its numbers were resolved. An update and a batch know the labels that they use.
    pub(super) fn number_note(&self, given: &GuardedEdit) -> Option<Note> {
        let path = given.edit.path();
        let removes = matches!(given.edit, Edit::Remove { .. }) && given.precondition.is_none();
        if !self.edits.atomic || self.edits.is_update_of(path) {
            return None;
        }
        number_note(self.ground.bag(), path, removes)
    }

    fn node(&self, path: &Path<'_>) -> Option<BagNode<'_>> {
        self.ground
            .bag()
            .stored_node(path)
            .filter(|_| path.query().is_none())
    }

    fn fields_unchecked(&self) -> Option<Note> {
        let Precondition::Revision(_) = self.guarded.precondition? else {
            return None;
        };
        let path = self.guarded.edit.path();
        self.node(path).filter(|node| node.stored_len() > 0)?;
        let takes_content = |other: &GuardedEdit| {
            other.edit.path() == path
                && matches!(
                    other.edit,
                    Edit::Set {
                        content: Some(_),
                        ..
                    } | Edit::Replace { .. }
                        | Edit::Remove { .. }
                        | Edit::Move { .. }
                        | Edit::Rename { .. }
                )
        };
        let mut sought = self.edits.edits.iter().take(SOUGHT_EDITS_MAX);
        (sought.any(takes_content) && !self.edits.is_update_of(path)).then(|| {
            let message = format!(
                "the revision of `{path}` does not cover changes to the values inside it, so \
                those values were not checked"
            );
            Note::new(NoteKind::FieldsUnchecked, path, message)
        })
    }

    fn scalar_item(&self, path: &Path<'_>) -> Option<Note> {
        let list = path.parent().filter(|_| path.query().is_none())?;
        self.node(&list)?.stored_value()?.as_list()?.first()?;
        let message =
            format!("nothing was removed: `{list}` is a list of scalars, which is one value");
        Some(Note::new(NoteKind::ScalarList, &list, message))
    }

    fn dotted_label(&self, path: &Path<'_>) -> Option<Note> {
        let steps = Vec::from_iter(path.steps());
        let mut bag = self.ground.bag().root();
        for (depth, step) in steps.iter().enumerate() {
            let mut joined = step.label()?.to_owned();
            for next in steps.iter().skip(depth + 1).take(JOINED_STEPS_MAX - 1) {
                joined.extend([".", next.label()?]);
                if let Some(meant) = bag.child(&joined).map(|node| node.path()) {
                    let message =
                        format!("nothing was removed: `{path}` is missing, but `{meant}` exists");
                    return Some(Note::new(NoteKind::DottedLabel, &meant, message));
                }
            }
            bag = bag.child(step.label()?)?;
        }
        None
    }

    /// `is_on_the_way`: the edit writes below the new child.
    fn new_child(&self, parent: NodeId, label: &str, is_on_the_way: bool) -> Option<Note> {
        let is_item = marks::is_item(label);
        if is_item && !is_on_the_way {
            return None;
        }
        let list = self.ground.bag().node_by_id(parent)?;
        let list = marks::is_marked_list(list).then(|| list.path())?;
        // An update has read the list, and changes its shape on purpose.
        if self.edits.is_update_of(&list) {
            return None;
        }
        Some(if is_item {
            let message = format!(
                "the list `{list}` had no item {label}: the write has created one, which holds only the written fields"
            );
            Note::new(NoteKind::PartialItem, &list, message)
        } else {
            let message =
                format!("the new child `{label}` has turned the list `{list}` into an object");
            Note::new(NoteKind::ListBecameObject, &list, message)
        })
    }

    /// Compares the bag nodes that both the old and the new content have.
    fn losses(&self, old: BagNode<'_>, new: &Branch) -> [Option<Note>; 2] {
        let mut metadata = None;
        let mut types = None;
        let mut way = vec![Some(old)];
        // A file may have moved to another label with its row.
        let hashes = LazyCell::new(|| {
            BTreeSet::from_iter(
                new.rows()
                    .iter()
                    .filter_map(|row| row.attributes.get("blob")?.as_text()),
            )
        });
        for row in new.rows() {
            way.truncate(usize::from(row.depth) + 1);
            let old = way.last().and_then(|bag| bag.as_ref()?.child(&row.label));
            way.push(old);
            if let Some(old) = old {
                if old
                    .attribute("blob")
                    .and_then(Value::as_text)
                    .is_none_or(|hash| !hashes.contains(hash))
                {
                    metadata = metadata.or_else(|| self.dropped_metadata(old, row));
                }
                types = types.or_else(|| lost_type(old, row));
            }
        }
        [metadata, types]
    }

    fn dropped_metadata(&self, old: BagNode<'_>, new: &Row) -> Option<Note> {
        let has_own = |attributes: &Attributes| {
            attributes
                .iter()
                .any(|(name, _)| !marks::ALL.contains(&name.as_str()))
        };
        let what = if has_own(old.attributes()) && !has_own(&new.attributes) {
            marks::file_fields(old.value(), old.attributes()).map_or("attributes", |_| "file")
        } else {
            self.ground.has_deadline(old.id()).then_some("TTL")?
        };
        let path = (old.stored_value() == new.value.as_ref()).then(|| old.path())?;
        let message =
            format!("`{path}` has lost its {what}, because the bag that contains it was replaced");
        Some(Note::new(NoteKind::MetadataDropped, &path, message))
    }
}

fn lost_type(old: BagNode<'_>, new: &Row) -> Option<Note> {
    let (typed @ (Value::Decimal(_) | Value::Timestamp(_) | Value::Bytes(_)), Value::Text(_)) =
        (old.stored_value()?, new.value.as_ref()?)
    else {
        return None;
    };
    let path = old.path();
    let message = format!(
        "`{path}` had the type {}, and is now a string",
        typed.type_name()
    );
    Some(Note::new(NoteKind::TypeLost, &path, message))
}
