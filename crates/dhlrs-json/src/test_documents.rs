//! Reads and writes documents in a [`TestReplica`], using the same driver as real stores.

use std::error::Error;
use std::future::ready;
use std::pin::pin;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use dhlrs_bag::{Bag, BagNode, Value, marks};
use dhlrs_path::{ParsePathError, Path};
use dhlrs_reducer::TestReplica;
use dhlrs_wire::{Extra, Incarnation, Refusal, RefusalKind, Revision, WriteOutcome};
use serde::Serialize;
use serde::de::DeserializeOwned;
use uuid::Uuid;

use crate::FoundConflict;
use crate::document::{
    Action, Basis, Document, DocumentDriver, Old, OldContent, Pending, PlanError, PlannedWrite,
    WriteOptions, WriteStep, WriteTarget, position_at,
};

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
        write(self, path, Action::Restore).map(drop)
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
        write(self, path, Action::set(Document::from_type(value)?)).map(drop)
    }

    fn update<T: Serialize + DeserializeOwned, R: Into<Option<T>>>(
        &mut self,
        path: &str,
        change: impl FnOnce(Option<T>) -> R,
    ) -> Outcome<()> {
        let old = self.get_into(path)?;
        let parsed: Path<'_> = path.parse()?;
        let basis = match (node_at(self.bag(), &parsed), &old, parsed.query()) {
            (Some(node), Some(old), None) => Some(Arc::new(Basis::new(Old::of(node)?, old)?)),
            _ => None,
        };
        let Some(new) = change(old).into() else {
            return Ok(());
        };
        write(
            self,
            path,
            Action::Update(Document::from_type(&new)?, basis),
        )
        .map(drop)
    }

    fn append_from<T: Serialize + ?Sized>(
        &mut self,
        bag: &str,
        value: &T,
    ) -> Outcome<Path<'static>> {
        write(self, bag, Action::insert(Document::from_type(value)?, None))
    }

    fn insert_from<T: Serialize + ?Sized>(
        &mut self,
        list: &str,
        at: i64,
        value: &T,
    ) -> Outcome<Path<'static>> {
        let item = Document::from_type(value)?;
        write(self, list, Action::insert(item, Some(position_at(at))))
    }

    fn move_item(&mut self, item: &str, list: &str, at: i64) -> Outcome<Path<'static>> {
        write(
            self,
            item,
            Action::Move(Some(list.parse()?), position_at(at)),
        )
    }

    fn conflicts(&self) -> Vec<FoundConflict> {
        let conflicts = self.reducer().conflicts_below(self.bag(), &Path::ROOT);
        conflicts.into_iter().map(FoundConflict::new).collect()
    }
}

/// Returns the path of the inserted or moved item, or the root path for other actions.
fn write(replica: &mut TestReplica, path: &str, action: Action) -> Outcome<Path<'static>> {
    let store = ReplicaStore {
        replica: Mutex::new(replica),
        labels: AtomicU32::new(0),
        is_update: matches!(action, Action::Update(..)),
    };
    let driver = DocumentDriver {
        store: &store,
        target: &store,
        options: WriteOptions {
            is_typed: true,
            ..WriteOptions::default()
        },
    };
    let writing = pin!(driver.write(WriteStep::new(path.parse()?, action)));
    match writing.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(Ok(outcome)) => Ok(outcome.item.unwrap_or_default()),
        Poll::Ready(Err(Refused(message))) => Err(message.into()),
        Poll::Pending => Err("a write in memory has waited".into()),
    }
}

fn node_at<'a>(bag: &'a Bag, path: &Path<'_>) -> Option<BagNode<'a>> {
    bag.node(path)
        .or_else(|| bag.node(&marks::by_numbers(bag, path)?))
}

/// A replica during one write. There are no concurrent writers, so reads return no revisions, and edits need no
/// preconditions.
struct ReplicaStore<'a> {
    replica: Mutex<&'a mut TestReplica>,
    /// The number of labels that this write has generated.
    labels: AtomicU32,
    is_update: bool,
}

impl<'a> ReplicaStore<'a> {
    fn replica(&self) -> MutexGuard<'_, &'a mut TestReplica> {
        self.replica.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl OldContent<Refused> for ReplicaStore<'_> {
    fn read<'a>(&'a self, path: &'a Path<'_>, _levels: u16) -> Pending<'a, Option<Old>, Refused> {
        let old = node_at(self.replica().bag(), path).map(Old::of);
        Box::pin(ready(old.transpose().map_err(Refused::from)))
    }

    fn conflicts<'a>(
        &'a self,
        _path: &'a Path<'static>,
    ) -> Pending<'a, Vec<FoundConflict>, Refused> {
        Box::pin(ready(Ok(self.replica().conflicts())))
    }

    fn is_replica(&self) -> Pending<'_, bool, Refused> {
        Box::pin(ready(Ok(true)))
    }

    fn new_label(&self) -> Uuid {
        let replica = self.replica();
        let count = self.labels.fetch_add(1, Ordering::Relaxed);
        Uuid::from_u64_pair(
            replica.reducer().greatest_stamp().to_bits(),
            u64::from(replica.number()) << 56 | u64::from(count),
        )
    }
}

impl WriteTarget<Refused> for ReplicaStore<'_> {
    fn send(&self, write: PlannedWrite) -> Pending<'_, WriteOutcome, Refused> {
        let mut replica = self.replica();
        let written = replica
            .write_edits(&write.edits, self.is_update)
            .and_then(|()| {
                write.extras.iter().try_for_each(|extra| match extra {
                    Extra::Settle { path, is_all } => replica.settle(path, *is_all),
                    _ => Ok(()),
                })
            })
            .map(|()| {
                WriteOutcome::at(Revision {
                    incarnation: Incarnation(0),
                    number: replica.bag().revision(),
                })
            });
        Box::pin(ready(written.map_err(|error| Refused(error.to_string()))))
    }
}

/// The message of a refusal. It needs no kind, because a retry cannot help.
struct Refused(String);

impl PlanError for Refused {
    fn is_refusal(&self, _kind: RefusalKind) -> bool {
        false
    }

    fn message_mut(&mut self) -> &mut String {
        &mut self.0
    }
}

impl From<Refusal> for Refused {
    fn from(refusal: Refusal) -> Self {
        Self(refusal.to_string())
    }
}

impl From<ParsePathError> for Refused {
    fn from(error: ParsePathError) -> Self {
        Self(error.to_string())
    }
}
