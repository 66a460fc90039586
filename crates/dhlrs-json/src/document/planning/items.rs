//! Insertions and moves. The store turns their positions into ranks, so no plan reads the other items.

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Branch, Edit, Position, Precondition, Value};
use dhlrs_path::{Path, Step};
use dhlrs_wire::{Refusal, RefusalKind};
use uuid::Uuid;

use super::Planner;
use super::paths::{Reach, placed};
use crate::document::old::{Old, PlanError, invalid};
use crate::document::plan::OnFailure;
use crate::document::planting::is_unique;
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
        self.open_list(&bag, placement.position.is_some()).await?;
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
            .ok_or_else(|| invalid("a move takes an item, not the root or an attribute"))?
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
        let list = self.open_list(&list, true).await?;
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
        // The receipt of a write names the bag node of its last edit.
        self.plan
            .check(&to, Precondition::Present, OnFailure::Report);
        self.plan.subject = to;
        Ok(())
    }

    /// Marks a list that would become an object without this item. A caller with rights to the item alone marks nothing.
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
        // Most bags lack one of these, and need not be read.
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
        // A read without children may show some that one earlier step has written, and another has removed.
        Ok(self.read(&bag.path, 1).await?.as_ref().is_some_and(is_list))
    }

    pub(super) fn mark(&mut self, bag: &Path<'static>, shape: Shape) {
        self.plan.push(Edit::SetAttributes {
            path: bag.clone(),
            attributes: marks::attribute(marks::SHAPE, shape.name()),
        });
    }

    /// Makes a marked bag of any kind of list, and returns its path in labels. With `needs_list`, it also makes a missing
    /// list, and refuses other content.
    async fn open_list(
        &mut self,
        path: &Path<'static>,
        needs_list: bool,
    ) -> Result<Path<'static>, E> {
        if path.query().is_some() {
            return Err(invalid(format!("{path} names attributes, which have no children")).into());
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
            return Ok(path.clone());
        };
        if let Some(flat @ Value::List(_)) = old.node().value() {
            // The root takes no value, so the list is planted as a bag.
            let planted = self.plant(&Path::ROOT, &Document::of_value(flat), None, false, false)?;
            self.plan.rely_on(&old);
            self.put(&old.path, &planted, &Placement::default())?;
        } else if self.is_unmarked_list(&old).await? {
            self.mark(&old.path, Shape::List);
        } else if needs_list && !self.is_marked_list(&old).await? {
            let message = format!("`{path}` is no list: write `[]` there before the first append");
            return Err(Refusal::new(RefusalKind::BadPosition, message).into());
        }
        Ok(old.path)
    }
}
