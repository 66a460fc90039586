//! Reads and writes documents in a [`TestReplica`], using the same planner as real stores.

use std::error::Error;

use dhlrs_bag::document::{Action, Document, Placement};
use dhlrs_bag::{Edit, Position, Value, marks};
use dhlrs_document::{Basis, StoredCopy, position_at};
use dhlrs_path::Path;
use dhlrs_reducer::TestReplica;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::FoundConflict;
use crate::document::{NewItem, Settlement};

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// The store methods for serde types and lists, on a [`TestReplica`]. They write the same edits as in a replicated
/// store.
///
/// ```
/// use dhlrs_json::TestDocuments;
/// use dhlrs_reducer::TestReplica;
///
/// let [mut hill, mut coast] = [1, 2].map(TestReplica::new);
/// hill.set_from("wells", &["w1"])?;
/// coast.merge(&hill);
/// hill.append_from("wells", "w2")?;
/// coast.insert_from("wells", 0, "w0")?;
///
/// hill.merge(&coast);
/// assert_eq!(hill.get_into::<Vec<String>>("wells")?.unwrap(), ["w0", "w1", "w2"]);
/// # Ok::<(), Box<dyn std::error::Error + Send + Sync>>(())
/// ```
#[expect(
    clippy::missing_errors_doc,
    reason = "each call fails for a bad path, or as in a store"
)]
pub trait TestDocuments: sealed::Sealed {
    /// Reads a bag node and everything below it; with `path?a`, an attribute. `None`: the target is missing or Null.
    fn get_into<T: DeserializeOwned>(&self, path: &str) -> Outcome<Option<T>>;

    /// Replaces the whole content of a bag node.
    fn set_from<T: Serialize + ?Sized>(&mut self, path: &str, value: &T) -> Outcome<()>;

    /// Writes the fields that `change` has changed. If `change` returns `None`, nothing is written.
    fn update<T: Serialize + DeserializeOwned, R: Into<Option<T>>>(
        &mut self,
        path: &str,
        change: impl FnOnce(Option<T>) -> R,
    ) -> Outcome<()>;

    /// Adds a child under a new label, and returns its path.
    fn append_from<T: Serialize + ?Sized>(
        &mut self,
        bag: &str,
        value: &T,
    ) -> Outcome<Path<'static>>;

    /// Adds an item to a list, and returns its path. `at` is the item's resulting index; -1 means the end.
    fn insert_from<T: Serialize + ?Sized>(
        &mut self,
        list: &str,
        at: i64,
        value: &T,
    ) -> Outcome<Path<'static>>;

    /// Moves an item within its list or to another list, and returns its path. `at` is the item's resulting index; -1
    /// means the end.
    fn move_item(&mut self, item: &str, list: &str, at: i64) -> Outcome<Path<'static>>;

    /// Returns the conflicts of the whole tree.
    fn conflicts(&self) -> Vec<FoundConflict>;
}

/// Restores removed records at a [`TestReplica`].
pub trait TestRecords: sealed::Sealed {
    /// Writes back a record that was removed during a concurrent edit, and closes its conflict.
    ///
    /// # Errors
    ///
    /// No such record is listed at the path, or the path is in use.
    fn restore_record(&mut self, path: &str) -> Outcome<()>;
}

impl TestRecords for TestReplica {
    fn restore_record(&mut self, path: &str) -> Outcome<()> {
        let path = path.parse()?;
        let settlement = Settlement::restore(&path, &self.conflicts());
        let plain = settlement
            .edits
            .iter()
            .take_while(|own| !matches!(own.edit, Edit::Document { .. }));
        if let Err(error) = self.bag().order_all(&Vec::from_iter(plain.cloned())) {
            return Err(settlement
                .explain(Some(error.index))
                .map_or(error.into(), Into::into));
        }
        self.write_steps(&settlement.edits, true)?;
        self.settle(&path, false)
    }
}

mod sealed {
    pub trait Sealed {}

    impl Sealed for dhlrs_reducer::TestReplica {}
}

impl TestDocuments for TestReplica {
    fn get_into<T: DeserializeOwned>(&self, path: &str) -> Outcome<Option<T>> {
        let path: Path<'_> = path.parse()?;
        let path = marks::by_numbers(self.bag(), &path).unwrap_or(path);
        let read = match self.bag().get(path.as_str()) {
            Some(Value::Null) => None,
            value if path.query().is_some() => value.map(|value| value.to_type()),
            _ => self.bag().node(&path).map(|node| node.to_type()),
        };
        Ok(read.transpose()?)
    }

    fn set_from<T: Serialize + ?Sized>(&mut self, path: &str, value: &T) -> Outcome<()> {
        self.write_steps(&[Edit::set_from(path.parse()?, value)?.into()], false)
            .map(drop)
    }

    fn update<T: Serialize + DeserializeOwned, R: Into<Option<T>>>(
        &mut self,
        path: &str,
        change: impl FnOnce(Option<T>) -> R,
    ) -> Outcome<()> {
        let old = self.get_into(path)?;
        let parsed: Path<'_> = path.parse()?;
        let placed = marks::by_numbers(self.bag(), &parsed).unwrap_or(parsed);
        let basis = match (self.bag().node(&placed), &old, placed.query()) {
            (Some(node), Some(old), None) => Some(Basis::new(StoredCopy::of(node)?, old)?),
            _ => None,
        };
        let Some(new) = change(old).into() else {
            return Ok(());
        };
        let Some(basis) = basis else {
            return self.set_from(path, &new);
        };
        let edits = basis.difference(&Document::from_type(&new)?, self.label_seed())?;
        self.write_steps(&edits, true).map(drop)
    }

    fn append_from<T: Serialize + ?Sized>(
        &mut self,
        bag: &str,
        value: &T,
    ) -> Outcome<Path<'static>> {
        insert(self, bag, Document::from_type(value)?, None)
    }

    fn insert_from<T: Serialize + ?Sized>(
        &mut self,
        list: &str,
        at: i64,
        value: &T,
    ) -> Outcome<Path<'static>> {
        insert(
            self,
            list,
            Document::from_type(value)?,
            Some(position_at(at)),
        )
    }

    fn move_item(&mut self, item: &str, list: &str, at: i64) -> Outcome<Path<'static>> {
        let action = Action::Move {
            list: Some(list.parse()?),
            position: position_at(at),
        };
        self.write_steps(&[Edit::document(item.parse()?, action).into()], false)
    }

    fn conflicts(&self) -> Vec<FoundConflict> {
        let conflicts = self.reducer().conflicts_below(self.bag(), &Path::ROOT);
        conflicts.into_iter().map(FoundConflict::new).collect()
    }
}

fn insert(
    replica: &mut TestReplica,
    bag: &str,
    item: Document,
    position: Option<Position>,
) -> Outcome<Path<'static>> {
    let action = Action::Insert {
        item: NewItem::Document(item),
        label: None,
        placement: Placement {
            position,
            is_typed: true,
            ..Placement::default()
        },
        shape: None,
    };
    replica.write_steps(&[Edit::document(bag.parse()?, action).into()], false)
}
