//! An owned or a replicated store in memory, which takes the writes of the driver.

use std::future::ready;
use std::pin::pin;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};

use dhlrs_bag::{Bag, Branch, Change, Content, GuardedEdit};
use dhlrs_json::document::{
    Action, Document, DocumentDriver, Old, OldContent, Pending, PlanError, PlannedWrite,
    WriteOptions, WriteStep, WriteTarget, content_json,
};
use dhlrs_path::{ParsePathError, Path};
use dhlrs_reducer::TestReplica;
use dhlrs_wire::{Incarnation, Refusal, RefusalKind, Revision, WriteOutcome};
use serde_json::Value as Json;
use uuid::Uuid;

#[derive(Clone, Debug)]
pub(crate) struct Store {
    /// `None`: the store is owned.
    pub(crate) replica: Option<TestReplica>,
    owned: Bag,
    /// The number of labels that writes have taken.
    labels: u64,
}

impl Store {
    pub(crate) fn new(replica: Option<u8>) -> Self {
        Self {
            replica: replica.map(TestReplica::new),
            owned: Bag::new(),
            labels: 0,
        }
    }

    pub(crate) fn bag(&self) -> &Bag {
        self.replica.as_ref().map_or(&self.owned, TestReplica::bag)
    }

    /// The document at a path. The JSON writer and serde have to agree on it.
    pub(crate) fn json(&self, path: &str) -> Json {
        let Some(node) = self.bag().node(&path.parse().unwrap()) else {
            return Json::Null;
        };
        let content = node
            .value()
            .cloned()
            .map_or_else(|| node.branch().into(), Content::Value);
        let json = serde_json::from_str(&content_json(&content, node.attributes(), false)).unwrap();
        assert_eq!(node.to_type::<Json>().unwrap(), json);
        json
    }

    pub(crate) fn write(&mut self, path: &str, action: Action, is_typed: bool) -> Vec<Change> {
        self.run(&[WriteStep::new(path.parse().unwrap(), action)], is_typed)
            .unwrap()
    }

    pub(crate) fn run(
        &mut self,
        steps: &[WriteStep],
        is_typed: bool,
    ) -> Result<Vec<Change>, Failure> {
        let planning = Planning {
            store: self,
            labels: self.labels.into(),
            edits: Mutex::default(),
        };
        let driver = DocumentDriver {
            store: &planning,
            target: &planning,
            options: WriteOptions {
                is_typed,
                ..WriteOptions::default()
            },
        };
        let polled = pin!(driver.transaction(steps)).poll(&mut Context::from_waker(Waker::noop()));
        assert!(matches!(polled?, Poll::Ready(_)));
        let edits = planning.edits.into_inner().unwrap();
        self.labels = planning.labels.into_inner();
        let mut bag = self.bag().clone();
        let mut changes = Vec::new();
        for edit in &edits {
            changes.extend(
                bag.edit(edit.clone())
                    .map_err(|error| Failure(error.to_string()))?,
            );
        }
        match &mut self.replica {
            Some(replica) => replica.transaction(&edits).unwrap(),
            None => self.owned = bag,
        }
        Ok(changes)
    }
}

pub(crate) fn document(json: &Json, is_typed: bool) -> Document {
    match is_typed {
        true => Document::from_type(json).unwrap(),
        false => Document::parse(&json.to_string()).unwrap(),
    }
}

/// Answers the reads of a plan with no more than they ask for, and records its edits.
struct Planning<'a> {
    store: &'a Store,
    labels: AtomicU64,
    edits: Mutex<Vec<GuardedEdit>>,
}

impl Planning<'_> {
    fn revision(&self) -> Revision {
        Revision {
            incarnation: Incarnation(1),
            number: self.store.bag().revision(),
        }
    }
}

impl OldContent<Failure> for Planning<'_> {
    fn read<'a>(&'a self, path: &'a Path<'_>, levels: u16) -> Pending<'a, Option<Old>, Failure> {
        let old = self.store.bag().node(path).map(|node| {
            let branch = Branch::from_rows(node.rows().filter(|row| row.depth < levels)).unwrap();
            let content = node.value().cloned().map_or(branch.into(), Content::Value);
            let mut old = Old::with(node.path(), content, node.attributes().clone(), None).unwrap();
            old.children = node.len();
            old.revision = Some(self.revision());
            old
        });
        Box::pin(ready(Ok(old)))
    }

    fn is_replica(&self) -> Pending<'_, bool, Failure> {
        Box::pin(ready(Ok(self.store.replica.is_some())))
    }

    fn new_label(&self) -> Uuid {
        let count = self.labels.fetch_add(1, Ordering::Relaxed);
        let (time, author) = self.store.replica.as_ref().map_or((0, 0), |replica| {
            (
                replica.reducer().greatest_stamp().to_bits(),
                replica.number(),
            )
        });
        Uuid::from_u64_pair(time, u64::from(author) << 56 | count)
    }
}

impl WriteTarget<Failure> for Planning<'_> {
    fn send(&self, write: PlannedWrite) -> Pending<'_, WriteOutcome, Failure> {
        *self.edits.lock().unwrap() = write.edits;
        Box::pin(ready(Ok(WriteOutcome::at(self.revision()))))
    }
}

#[derive(Debug)]
pub(crate) struct Failure(String);

impl PlanError for Failure {
    fn is_refusal(&self, _kind: RefusalKind) -> bool {
        false
    }

    fn message_mut(&mut self) -> &mut String {
        &mut self.0
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self(refusal.to_string())
    }
}

impl From<ParsePathError> for Failure {
    fn from(error: ParsePathError) -> Self {
        Self(error.to_string())
    }
}
