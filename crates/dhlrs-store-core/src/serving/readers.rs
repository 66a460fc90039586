//! Tracks the rule stores that read this store: which revisions they receive, and which revisions are kept for them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use dhlrs_path::StoreName;
use dhlrs_trigger::change_bytes;

use crate::durable::commit_group::Batch;
use crate::port::Revised;
use crate::serving::whole_states::WholeStates;

/// The maximum number of revisions of a source that rules process after a restart.
pub const BACKLOG_REVISIONS_MAX: usize = 16_384;
/// The maximum size in bytes of the changes that are kept for rules to process after a restart.
pub const BACKLOG_BYTES_MAX: usize = 16 << 20;

/// The rule stores of the process that read this store.
#[derive(Debug, Default)]
pub struct Readers {
    pub catalog: Arc<StoreCatalog>,
    /// Whether the rules of other stores may ask for the changes of a revision.
    pub may_be_read: bool,
    /// The newest revisions that were read from the log at start-up. They are kept until the rules of other stores have
    /// received them.
    pub backlog: Backlog,
    /// Whether other stores of the process are still opening. Their rules may read this store.
    pub awaits_readers: bool,
    pub catch_up: CatchUp,
    /// This store's snapshots after complete rule steps. Empty unless this store has rules.
    pub states: WholeStates,
}

/// The stores of a process. They all share one catalog.
#[derive(Debug, Default)]
pub struct StoreCatalog {
    /// Each store, with the stores that its rules read.
    pub stores: BTreeMap<StoreName, BTreeSet<StoreName>>,
    pub mirrors: BTreeSet<StoreName>,
    /// The replicated stores.
    pub replicas: BTreeSet<StoreName>,
    /// The strong stores.
    pub strong: BTreeSet<StoreName>,
    /// The stores that any rules read.
    read: BTreeSet<StoreName>,
}

/// The newest revisions of a store, without a gap.
#[derive(Debug, Default)]
pub struct Backlog {
    revisions: VecDeque<Revised>,
    bytes: usize,
}

/// The revisions of a store that are old history, which a new replica received in its first catch-up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CatchUp {
    /// The last revision after which more history was to come; 0 if there was no such revision.
    pub revision: u64,
    /// Whether the published tree still lacks some of the history.
    pub goes_on: bool,
}

impl StoreCatalog {
    /// `stores` maps each store to the stores that its rules read.
    #[must_use]
    pub fn new(
        stores: BTreeMap<StoreName, BTreeSet<StoreName>>,
        mirrors: BTreeSet<StoreName>,
    ) -> Self {
        Self {
            read: stores.values().flatten().cloned().collect(),
            stores,
            mirrors,
            ..Self::default()
        }
    }
}

impl Readers {
    /// Whether the rules of another store read this store, or may do so when they have opened.
    pub fn is_read(&self, name: &StoreName) -> bool {
        self.awaits_readers && self.may_be_read || self.catalog.read.contains(name)
    }

    /// Returns the changes of these revisions, if the rules of another store read this store.
    pub fn revised(&self, name: &StoreName, batches: &[Batch]) -> Vec<Revised> {
        match self.is_read(name) {
            true => batches.iter().filter_map(revised).collect(),
            false => Vec::new(),
        }
    }

    /// Keeps a revision of the log for rules that may have missed it.
    pub fn keep(&mut self, batch: &Batch) {
        if self.may_be_read
            && let Some(revised) = revised(batch)
        {
            self.backlog.push(revised);
        }
    }
}

/// Returns `stores` and every store that their rules read, directly or through other rule stores. `reads` maps each
/// store to its sources.
#[must_use]
pub fn stores_behind(
    stores: &BTreeSet<StoreName>,
    reads: &BTreeMap<StoreName, BTreeSet<StoreName>>,
) -> BTreeSet<StoreName> {
    let (mut open, mut reached) = (Vec::from_iter(stores), BTreeSet::new());
    while let Some(next) = open.pop() {
        if reached.insert(next.clone()) {
            open.extend(reads.get(next).into_iter().flatten());
        }
    }
    reached
}

/// Returns the estimated memory of a revision's changes.
pub fn revised_bytes(revised: &Revised) -> usize {
    revised.changes.list.iter().map(change_bytes).sum()
}

fn revised(batch: &Batch) -> Option<Revised> {
    let trees = batch.trees.as_ref()?;
    Some(Revised {
        changes: batch.changes.clone(),
        before: trees.before.clone()?,
        after: trees.after.clone(),
    })
}

impl Backlog {
    /// Adds a revision, unless it is already in the backlog.
    pub fn push(&mut self, revised: Revised) {
        let number = |revised: &Revised| revised.changes.meta.revision;
        if self.revisions.back().map(number) >= Some(number(&revised)) {
            return;
        }
        self.bytes += revised_bytes(&revised);
        self.revisions.push_back(revised);
        while (self.revisions.len() > BACKLOG_REVISIONS_MAX || self.bytes > BACKLOG_BYTES_MAX)
            && let Some(oldest) = self.revisions.pop_front()
        {
            self.bytes -= revised_bytes(&oldest);
        }
    }

    /// Returns the revision before the oldest one that is kept. 0: none is kept.
    pub fn beginning(&self) -> u64 {
        self.revisions
            .front()
            .map_or(0, |oldest| oldest.changes.meta.revision.saturating_sub(1))
    }

    pub fn to_vec(&self) -> Vec<Revised> {
        self.revisions.iter().cloned().collect()
    }
}
