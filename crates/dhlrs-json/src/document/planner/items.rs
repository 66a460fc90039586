//! Insertions and moves of list items. The store turns the requested position into a rank (sort key), so the planner
//! need not read the other items.

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Branch, Edit, Position, Precondition, Value};
use dhlrs_path::{Path, Step};
use dhlrs_wire::{Note, NoteKind, Refusal, RefusalKind};
use uuid::Uuid;

use super::Planner;
use super::paths::{Reach, placed};
use crate::document::new_nodes::is_unique;
use crate::document::old::{Old, PlanError, invalid};
use crate::document::plan::OnFailure;
use crate::document::{Document, NewItem, Placement, last_label};

impl<E: PlanError> Planner<'_, E> {
    pub(super) async fn insert(
        &mut self,
        bag: Path<'static>,
        item: &NewItem,
        label: Option<Uuid>,
        placement: &Placement,
    ) -> Result<(), E> {
        self.require_items(&bag, Reach::Below).await?;
        let needs_list = placement.shape == Some(Shape::List) || placement.position.is_some();
        if self.open_list(&bag, needs_list).await?.is_none()
            && !needs_list
            && placement.shape.is_none()
        {
            let message = format!(
                "`{bag}` was missing, so the append has created an object with generated keys"
            );
            self.plan
                .note(Note::new(NoteKind::AppendedToObject, &bag, message));
        }
        let path = bag.child(&label.unwrap_or_else(|| self.store.new_label()).to_string())?;
        match item {
            NewItem::Content(content) => self.plan.push(placement.edit(&path, content.clone())),
            NewItem::Document(document) => {
                let is_replica =
                    !self.options.is_typed && self.needs_unique_labels(document).await?;
                let planted = self.plant(&path, document, None, is_replica, false)?;
                self.put(&path, &planted, placement)?;
            }
        }
        self.plan.subject = path;
        Ok(())
    }

    pub(super) async fn shift(
        &mut self,
        path: &Path<'static>,
        to: Option<&Path<'static>>,
        position: &Position,
    ) -> Result<(), E> {
        let source = path.parent().filter(|_| path.query().is_none());
        let source = source
            .ok_or_else(|| {
                invalid("a move requires the path of a list item, not the root or an attribute")
            })?
            .into_owned();
        self.open_list(&source, false).await?;
        let path = placed(&mut self.plan, self.store, path).await?;
        let item = self
            .read(&path, 0)
            .await?
            .ok_or_else(|| Refusal::no_node(&path))?
            .path;
        let list = placed(&mut self.plan, self.store, to.unwrap_or(&source)).await?;
        self.require_items(&list, Reach::Below).await?;
        let list = self.open_list(&list, true).await?.unwrap_or(list);
        let label = last_label(&item);
        let mut to = list.child(&label)?;
        if to != item && (!is_unique(&label) || self.read(&to, 0).await?.is_some()) {
            to = list.child(&self.store.new_label().to_string())?;
        }
        self.plan
            .check(&item, Precondition::Present, OnFailure::PlanAgain);
        self.plan.push(Edit::Move {
            path: item,
            to: to.clone(),
            position: Some(position.clone()),
        });
        // The receipt of a write identifies the bag node of its last edit.
        self.plan
            .check(&to, Precondition::Present, OnFailure::Report);
        self.plan.subject = to;
        Ok(())
    }

    /// Marks the parent bag as a list before this item is removed. Without the marker, a gap in the numeric labels
    /// would make the bag read as an object. Does nothing if the caller has rights only to the item.
    pub(super) async fn keep_list_around(&mut self, item: &Path<'_>) -> Result<(), E> {
        let may_be_item = item.query().is_none()
            && !matches!(item.last(), Some(Step::Label(label)) if !marks::is_number(&label));
        if may_be_item
            && let Some(bag) = item
                .parent()
                .filter(|bag| self.target.check_place(bag).is_ok())
            && self.examined.insert(bag.to_string())
            && let Some(bag) = self.read(&bag, 0).await?
            && self.is_unmarked_list(&bag).await?
        {
            self.plan
                .check(&bag.path, Precondition::Present, OnFailure::PlanAgain);
            self.mark(&bag.path, Shape::List);
        }
        Ok(())
    }

    pub(super) async fn is_unmarked_list(&self, bag: &Old) -> Result<bool, E> {
        let Some(last) = bag
            .children
            .checked_sub(1)
            .filter(|_| Shape::of(bag.node().attributes()).is_none())
        else {
            return Ok(false);
        };
        // An unmarked list must have the labels 0 and `last`. Most bags lack one of these labels, so their children
        // need not be read.
        for label in [0, last] {
            if self
                .read(&bag.path.child(&label.to_string())?, 0)
                .await?
                .is_none()
            {
                return Ok(false);
            }
        }
        Ok(self
            .read(&bag.path, 1)
            .await?
            .is_some_and(|bag| marks::items(bag.node()).is_some()))
    }

    async fn is_marked_list(&self, bag: &Old) -> Result<bool, E> {
        let is_list = |bag: &Old| marks::is_marked_list(bag.node());
        if is_list(bag) || bag.revision.is_some() {
            return Ok(is_list(bag));
        }
        // Read the children too, because the child count of a depth-0 read may be too high. It can include a child that
        // earlier steps of this transaction wrote and then removed.
        Ok(self.read(&bag.path, 1).await?.as_ref().is_some_and(is_list))
    }

    pub(super) fn mark(&mut self, bag: &Path<'static>, shape: Shape) {
        self.plan.push(Edit::SetAttributes {
            path: bag.clone(),
            attributes: marks::attribute(marks::SHAPE, shape.name()),
        });
    }

    /// Converts any kind of list to a bag marked as a list, and returns its path with labels instead of indexes. With
    /// `needs_list`, it also creates a missing list, and refuses other content. `None`: the bag was missing.
    async fn open_list(
        &mut self,
        path: &Path<'static>,
        needs_list: bool,
    ) -> Result<Option<Path<'static>>, E> {
        if path.query().is_some() {
            return Err(
                invalid(format!("{path} selects attributes, which have no children")).into(),
            );
        }
        let Some(old) = self
            .read(path, 0)
            .await?
            .filter(|old| old.node().value() != Some(&Value::Null))
        else {
            if needs_list {
                self.plan.push(Edit::Merge {
                    path: path.clone(),
                    branch: Branch::new(),
                });
                self.mark(path, Shape::List);
            }
            return Ok(None);
        };
        if let Some(flat @ Value::List(_)) = old.node().value() {
            // The root cannot hold a value, so the list is converted to a bag.
            let planted = self.plant(&Path::ROOT, &Document::of_value(flat), None, false, false)?;
            self.plan.rely_on(&old);
            self.put(&old.path, &planted, &Placement::default())?;
        } else if self.is_unmarked_list(&old).await? {
            self.mark(&old.path, Shape::List);
        } else if needs_list && !self.is_marked_list(&old).await? {
            let message =
                format!("`{path}` is not a list: write `[]` there before the first append");
            return Err(Refusal::new(RefusalKind::BadPosition, message).into());
        }
        Ok(Some(old.path))
    }
}
