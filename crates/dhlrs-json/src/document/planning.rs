//! Plans the edits that write JSON documents. A plan reads what it needs of the old content.

mod patch;
mod steps;

use std::pin::Pin;

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Bag, Content, Edit, GuardedEdit, Precondition, Value};
use dhlrs_path::{ParsePathError, Path, Step};
use dhlrs_wire::{ReadRow, Refusal, RefusalKind, Revision};
use uuid::Uuid;

use super::{Document, Planted, Planter, shape_attributes};

/// The result of a read, which may take a while.
pub type Pending<'a, T, E> = Pin<Box<dyn Future<Output = Result<T, E>> + Send + 'a>>;

/// The stored content of the store that a plan is for. Reads give `None` for a missing bag node.
pub trait OldContent<E>: Sync {
    /// One bag node.
    fn get<'a>(&'a self, path: &'a Path<'_>) -> Pending<'a, Option<Found>, E>;
    /// A bag node, and its content down to so many levels.
    fn content<'a>(
        &'a self,
        path: &'a Path<'_>,
        levels: u16,
    ) -> Pending<'a, Option<(ReadRow, Content)>, E>;
    /// Whether the store is replicated.
    fn is_replica(&self) -> Pending<'_, bool, E>;
    /// A unique label that sorts behind the earlier ones.
    fn new_label(&self) -> Uuid;
}

/// A bag node that was read.
#[derive(Debug)]
pub struct Found {
    /// The bag node.
    pub row: ReadRow,
    /// The revision of the store.
    pub revision: Revision,
}

/// The errors of a [`Planner`].
pub trait PlanError: From<Refusal> + From<ParsePathError> + Send {}

impl<E: From<Refusal> + From<ParsePathError> + Send> PlanError for E {}

/// Each method fails as its reads do, or if the document does not fit a tree.
pub struct Planner<'a, E>(pub &'a dyn OldContent<E>);

impl<E> Clone for Planner<'_, E> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<E> Copy for Planner<'_, E> {}

impl<E: PlanError> Planner<'_, E> {
    /// The first edit replaces the content. See [`Planter::is_update`].
    pub async fn set(
        self,
        path: &Path<'static>,
        document: &Document,
        is_update: bool,
    ) -> Result<Vec<GuardedEdit>, E> {
        self.check_numbers(path).await?;
        self.replace(path, document, is_update).await
    }

    /// The first edit removes the bag node.
    pub async fn remove(self, path: &Path<'static>) -> Result<Vec<GuardedEdit>, E> {
        let removal = GuardedEdit::from(Edit::Remove { path: path.clone() });
        Ok([removal]
            .into_iter()
            .chain(self.keep_list_around(path).await?)
            .collect())
    }

    /// The last edit makes the child. An earlier one has a condition if it turns a flat list into a bag.
    pub async fn append(
        self,
        bag: &Path<'static>,
        document: &Document,
    ) -> Result<Vec<GuardedEdit>, E> {
        self.check_numbers(bag).await?;
        let mut edits = Vec::new();
        if let Some(reading) = self.0.get(bag).await? {
            if let Some(Value::List(list)) = reading.row.value.as_ref() {
                let items =
                    Document::List(list.items().iter().cloned().map(Document::Scalar).collect());
                edits = placed(bag, self.planter(false, false).plant(&items, None, true)?);
                edits[0].precondition = Some(Precondition::Revision(reading.revision.number));
            } else if self.is_unmarked_list(bag, &reading).await? {
                edits.push(mark(bag, Some(Shape::List)));
            }
        }
        let is_replica = document.has_list() && self.0.is_replica().await?;
        edits.extend(placed(
            &bag.child(&self.0.new_label().to_string())?,
            self.planter(is_replica, false)
                .plant(document, None, false)?,
        ));
        Ok(edits)
    }

    /// The path whose steps `#N` name the items that the JSON has at these places. After concurrent appends, the bag can have
    /// them in another order. `earlier` are the edits before this one in its transaction.
    pub async fn by_places(
        self,
        path: &Path<'static>,
        earlier: &[GuardedEdit],
    ) -> Result<Path<'static>, E> {
        let mut placed = path.clone();
        for (depth, step) in path.steps().enumerate() {
            let list = placed.head(depth).into_owned();
            let Step::Index(index) = step else { continue };
            // A list that the transaction writes has the order of its JSON.
            if earlier.iter().any(|guarded| matches!(&guarded.edit, Edit::Set { path, content: Some(_), .. } if path.query().is_none() && list.starts_with(path))) { break; }
            let Some(reading) = self.0.get(&list).await? else {
                break;
            };
            if reading
                .row
                .value
                .as_ref()
                .and_then(Value::as_list)
                .is_some_and(|items| !items.is_empty())
            {
                let message = format!(
                    "`{list}` is a list of scalars, which is one value: read, set or update all of it"
                );
                return Err(Refusal::new(RefusalKind::BadPosition, message).into());
            }
            if Shape::of(&reading.row.attributes) == Some(Shape::List)
                && let Some((bag, _)) = self.copy(&list, 1).await?
                && let bag = without_removed(bag, &list, earlier)
                && let Some(item) = marks::child_at(bag.root(), index)
                    .filter(|item| Some(*item) != bag.root().child_at(index))
            {
                let rest = &placed.as_str()[placed.head(depth + 1).as_str().len()..];
                placed = format!("{}{rest}", list.child(item.label())?).parse()?;
            }
        }
        Ok(placed)
    }

    /// Refuses a number that is no label of its list. The write would add an item, where its caller means a present one.
    pub async fn check_numbers(self, path: &Path<'_>) -> Result<(), E> {
        for (depth, step) in path.steps().enumerate() {
            if step.label().is_some_and(marks::is_number)
                && let Some(list) = self.0.get(&path.head(depth)).await?
                && Shape::of(&list.row.attributes) == Some(Shape::List)
                && self.0.get(&path.head(depth + 1)).await?.is_none()
            {
                let message = format!(
                    "no item of the list `{}` has the label {step}: `#{step}` names a place, and an append adds an item",
                    list.row.name
                );
                return Err(Refusal::new(RefusalKind::BadPosition, message).into());
            }
        }
        Ok(())
    }

    /// The mark for a list that would become an object without this item.
    pub async fn keep_list_around(self, item: &Path<'_>) -> Result<Option<GuardedEdit>, E> {
        let may_be_item = item.query().is_none()
            && !matches!(item.last(), Some(Step::Label(label)) if !marks::is_number(&label));
        if may_be_item
            && let Some(bag) = item.parent().map(Path::into_owned)
            && let Some(reading) = self.0.get(&bag).await?
            && self.is_unmarked_list(&bag, &reading).await?
        {
            return Ok(Some(GuardedEdit {
                precondition: Some(Precondition::Present),
                ..mark(&bag, Some(Shape::List))
            }));
        }
        Ok(None)
    }

    async fn replace(
        self,
        path: &Path<'static>,
        document: &Document,
        is_update: bool,
    ) -> Result<Vec<GuardedEdit>, E> {
        let is_bag_node = path.query().is_none();
        let is_replica = is_bag_node && document.has_list() && self.0.is_replica().await?;
        let old = match is_replica || is_update && is_bag_node {
            true => self.copy(path, u16::MAX).await?,
            false => None,
        };
        let old = old.as_ref().and_then(|(bag, path)| bag.node(path));
        Ok(placed(
            path,
            self.planter(is_replica, is_update).plant(
                document,
                old,
                is_bag_node && path.is_root(),
            )?,
        ))
    }

    async fn is_unmarked_list(self, path: &Path<'static>, bag: &Found) -> Result<bool, E> {
        let Some(last) = bag
            .row
            .children
            .checked_sub(1)
            .filter(|_| Shape::of(&bag.row.attributes).is_none())
        else {
            return Ok(false);
        };
        // Most bags lack one of these, and need not be read.
        for label in [0, last] {
            if self
                .0
                .get(&path.child(&label.to_string())?)
                .await?
                .is_none()
            {
                return Ok(false);
            }
        }
        Ok(self
            .copy(path, 1)
            .await?
            .is_some_and(|(bag, _)| marks::items(bag.root()).is_some()))
    }

    /// A tree that has the stored bag node, and its path there.
    async fn copy(self, path: &Path<'_>, levels: u16) -> Result<Option<(Bag, Path<'static>)>, E> {
        let Some((top, content)) = self.0.content(path, levels).await? else {
            return Ok(None);
        };
        let edit = match content {
            Content::Branch(branch) => Edit::Replace {
                path: Path::ROOT,
                branch,
            },
            value => Edit::set(Path::ROOT.child("value")?, value),
        };
        let (mut bag, path) = (Bag::new(), edit.path().clone());
        for edit in [
            edit,
            Edit::SetAttributes {
                path: Path::ROOT,
                attributes: top.attributes,
            },
        ] {
            bag.edit(edit)
                .map_err(|error| Refusal::new(RefusalKind::TooLarge, error))?;
        }
        Ok(Some((bag, path)))
    }

    fn planter(self, is_replica: bool, is_update: bool) -> Planter {
        Planter {
            fresh: self.0.new_label().as_u128(),
            is_replica,
            is_update,
        }
    }
}

fn placed(path: &Path<'static>, planted: Planted) -> Vec<GuardedEdit> {
    let mark = matches!(planted.content, Content::Branch(_)).then(|| mark(path, planted.shape));
    [Edit::set(path.clone(), planted.content).into()]
        .into_iter()
        .chain(mark)
        .collect()
}

fn mark(path: &Path<'static>, shape: Option<Shape>) -> GuardedEdit {
    Edit::SetAttributes {
        path: path.clone(),
        attributes: shape_attributes(shape),
    }
    .into()
}

/// The copy of a list after the removals among `edits`.
fn without_removed(mut items: Bag, list: &Path<'_>, edits: &[GuardedEdit]) -> Bag {
    for guarded in edits {
        if let Edit::Remove { path } = &guarded.edit
            && let Some(within) = path.strip_prefix(list)
        {
            // The store reports a wrong path.
            let _ = items.edit(Edit::Remove {
                path: within.into_owned(),
            });
        }
    }
    items
}
