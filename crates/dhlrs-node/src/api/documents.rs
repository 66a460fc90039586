//! Plans the edits that write JSON documents, for the command line and for HTTP. A plan reads what it needs of the old content.

#![expect(
    clippy::missing_errors_doc,
    reason = "the type says it for all methods"
)]

mod parts;
mod patch;

use std::time::Duration;

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Bag, Content, Edit, GuardedEdit, Precondition, Value};
use dhlrs_json::document::{Document, Planted, Planter, shape_attributes};
use dhlrs_path::{Path, Step};
use dhlrs_wire::{Refusal, RefusalCause, RefusalKind, View, views};
use tokio::time::{Instant, sleep};

use crate::api::read::Reading;
use crate::api::store_handle::StoreHandle;
use crate::api::write::append::new_label;
use crate::error::Error;

const RETRY_PAUSE: Duration = Duration::from_millis(100);

impl StoreHandle {
    #[doc(hidden)]
    #[must_use]
    pub const fn documents(&self, timeout: Duration) -> Documents<'_> {
        Documents {
            store: self,
            timeout,
        }
    }
}

/// Each method fails as its reads do, or if the document does not fit a tree.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Documents<'a> {
    store: &'a StoreHandle,
    timeout: Duration,
}

impl Documents<'_> {
    /// The first edit replaces the content. See [`Planter::is_update`].
    pub async fn set(
        self,
        path: &Path<'static>,
        document: &Document,
        is_update: bool,
    ) -> Result<Vec<GuardedEdit>, Error> {
        self.check_numbers(path).await?;
        self.replace(path, document, is_update).await
    }

    /// The first edit removes the bag node.
    pub async fn remove(self, path: &Path<'static>) -> Result<Vec<GuardedEdit>, Error> {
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
    ) -> Result<Vec<GuardedEdit>, Error> {
        self.check_numbers(bag).await?;
        let mut edits = Vec::new();
        if let Some(reading) = self.get(bag).await? {
            if let Some(Value::List(list)) = reading.value() {
                let items =
                    Document::List(list.items().iter().cloned().map(Document::Scalar).collect());
                edits = placed(bag, planter(false, false).plant(&items, None, true)?);
                edits[0].precondition = Some(Precondition::Revision(reading.revision.number));
            } else if self.is_unmarked_list(bag, &reading).await? {
                edits.push(mark(bag, Some(Shape::List)));
            }
        }
        let is_replica = document.has_list() && self.is_replica().await?;
        edits.extend(placed(
            &bag.child(&new_label().to_string())?,
            planter(is_replica, false).plant(document, None, false)?,
        ));
        Ok(edits)
    }

    /// The path whose steps `#N` name the items that the JSON has at these places. After concurrent appends, the bag can have
    /// them in another order. `earlier` are the edits before this one in its transaction.
    pub async fn by_places(
        self,
        path: &Path<'static>,
        earlier: &[GuardedEdit],
    ) -> Result<Path<'static>, Error> {
        let mut placed = path.clone();
        for (depth, step) in path.steps().enumerate() {
            let list = placed.head(depth).into_owned();
            let Step::Index(index) = step else { continue };
            // A list that the transaction writes has the order of its JSON.
            if earlier.iter().any(|guarded| matches!(&guarded.edit, Edit::Set { path, content: Some(_), .. } if path.query().is_none() && list.starts_with(path))) { break; }
            let Some(reading) = self.get(&list).await? else {
                break;
            };
            if reading
                .value()
                .and_then(Value::as_list)
                .is_some_and(|items| !items.is_empty())
            {
                let message = format!(
                    "`{list}` is a list of scalars, which is one value: read, set or update all of it"
                );
                return Err(Refusal::new(RefusalKind::BadPosition, message).into());
            }
            if Shape::of(reading.attributes()) == Some(Shape::List)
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
    pub async fn check_numbers(self, path: &Path<'_>) -> Result<(), Error> {
        for (depth, step) in path.steps().enumerate() {
            if step.label().is_some_and(marks::is_number)
                && let Some(list) = self.get(&path.head(depth)).await?
                && Shape::of(list.attributes()) == Some(Shape::List)
                && self.get(&path.head(depth + 1)).await?.is_none()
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

    /// Repeats the read of a plan through a short outage, as the write after it would be repeated.
    pub async fn retrying<T, F: IntoFuture<Output = Result<T, Error>>>(
        self,
        read: impl Fn() -> F,
    ) -> Result<T, Error> {
        let began = Instant::now();
        loop {
            match read().await {
                Err(error) if error.is_outage() && began.elapsed() < self.timeout => {
                    sleep(RETRY_PAUSE).await
                }
                result => return result,
            }
        }
    }

    /// The mark for a list that would become an object without this item.
    pub(crate) async fn keep_list_around(
        self,
        item: &Path<'_>,
    ) -> Result<Option<GuardedEdit>, Error> {
        let may_be_item = item.query().is_none()
            && !matches!(item.last(), Some(Step::Label(label)) if !marks::is_number(&label));
        if may_be_item
            && let Some(bag) = item.parent().map(Path::into_owned)
            && let Some(reading) = self.get(&bag).await?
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
    ) -> Result<Vec<GuardedEdit>, Error> {
        let is_bag_node = path.query().is_none();
        let is_replica = is_bag_node && document.has_list() && self.is_replica().await?;
        let old = match is_replica || is_update && is_bag_node {
            true => self.copy(path, u16::MAX).await?,
            false => None,
        };
        let old = old.as_ref().and_then(|(bag, path)| bag.node(path));
        Ok(placed(
            path,
            planter(is_replica, is_update).plant(document, old, is_bag_node && path.is_root())?,
        ))
    }

    async fn is_unmarked_list(self, path: &Path<'static>, bag: &Reading) -> Result<bool, Error> {
        let Some(last) = bag
            .row
            .children
            .checked_sub(1)
            .filter(|_| Shape::of(bag.attributes()).is_none())
        else {
            return Ok(false);
        };
        // Most bags lack one of these, and need not be read.
        for label in [0, last] {
            if self.get(&path.child(&label.to_string())?).await?.is_none() {
                return Ok(false);
            }
        }
        Ok(self
            .copy(path, 1)
            .await?
            .is_some_and(|(bag, _)| marks::items(bag.root()).is_some()))
    }

    async fn is_replica(self) -> Result<bool, Error> {
        match self
            .retrying(|| {
                self.store
                    .get(Path::ROOT)
                    .reduced_by(views::UNCONFIRMED)
                    .timeout(self.timeout)
            })
            .await
        {
            Ok(_) => Ok(true),
            Err(error) if error.refusal_cause() == Some(RefusalCause::NoReducer) => Ok(true),
            Err(error) if error.refusal() == Some(RefusalKind::Unsupported) => Ok(false),
            Err(error) => Err(error),
        }
    }

    async fn get(self, path: &Path<'_>) -> Result<Option<Reading>, Error> {
        self.retrying(|| {
            self.store
                .get(path)
                .view(View::Stored)
                .timeout(self.timeout)
        })
        .await
    }

    /// A tree that has the stored bag node, and its path there.
    async fn copy(
        self,
        path: &Path<'_>,
        levels: u16,
    ) -> Result<Option<(Bag, Path<'static>)>, Error> {
        let rows = self
            .retrying(|| {
                self.store
                    .read(path)
                    .depth(levels)
                    .view(View::Stored)
                    .timeout(self.timeout)
            })
            .await?;
        let Some(value) = rows.peek().and_then(|top| top.value.clone()) else {
            return Ok(rows.into_bag().await?.map(|bag| (bag, Path::ROOT)));
        };
        let (mut bag, path) = (Bag::new(), Path::ROOT.child("value")?);
        bag.edit(Edit::set(path.clone(), value))
            .map_err(|_| Error::unexpected())?;
        Ok(Some((bag, path)))
    }
}

fn planter(is_replica: bool, is_update: bool) -> Planter {
    Planter {
        fresh: new_label().as_u128(),
        is_replica,
        is_update,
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
