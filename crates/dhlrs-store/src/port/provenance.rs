//! The facts from which the tree of a store follows, for the rules and mirrors that read it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_bag::{Snapshot, Text, Timestamp};
use dhlrs_path::{Path, Pattern, Step, StoreName};
use dhlrs_rules::FactType;

use crate::durable::standing::UpToDate;

/// The part of a [`Source`](crate::Source) that its released type cannot hold.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Provenance {
    /// `None`: the store depends on no mirror.
    pub(crate) up_to_date: Option<UpToDate>,
    /// The newest whole states of a rule store, the oldest first. `None`: each revision of the store is a whole state.
    pub(crate) states: Option<Vec<Arc<WholeState>>>,
}

impl Provenance {
    pub(crate) const fn aged(up_to_date: UpToDate) -> Self {
        Self {
            up_to_date: Some(up_to_date),
            states: None,
        }
    }
}

/// The tree of a rule store after a step of its rules. A step can make several revisions, or none.
#[derive(Clone, Debug)]
pub(crate) struct WholeState {
    /// It grows with each state of the store in this process.
    pub(crate) number: u64,
    pub(crate) tree: Snapshot,
    pub(crate) revision: u64,
    /// The time of the rules at this step.
    pub(crate) time: Timestamp,
    pub(crate) basis: Basis,
}

/// All that the conclusions of a state follow from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Basis {
    /// The stores that the rules read, also through other rule stores.
    pub(crate) sources: Vec<SourceBasis>,
    /// The time at which a test with `now` changes next. `None`: no test does.
    pub(crate) until: Option<Timestamp>,
    /// Whether the state was read from the log. It may then have ended before `until`.
    pub(crate) is_logged: bool,
    /// The age of the oldest source. `None`: no source has an age.
    pub(crate) up_to_date: Option<UpToDate>,
    pub(crate) lineage: Arc<Lineage>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SourceBasis {
    pub(crate) store: StoreName,
    /// `None`: the store is a mirror that has never given a tree.
    pub(crate) revision: Option<u64>,
    /// `None`: the store has no age.
    pub(crate) up_to_date: Option<UpToDate>,
}

impl Basis {
    pub(crate) fn source(&self, store: &StoreName) -> Option<&SourceBasis> {
        self.sources.iter().find(|source| source.store == *store)
    }
}

/// The dependencies of a rule store's bags, through all rule stores of the process.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Lineage {
    /// For each bag at the top of the tree.
    pub(crate) bags: BTreeMap<Text, Dependencies>,
    pub(crate) whole: Dependencies,
    /// The types of the conclusions, by name.
    pub(crate) concluded: BTreeMap<Text, FactType>,
    /// The places of the facts that the store's own rules read.
    pub(crate) places: Vec<(StoreName, Pattern)>,
}

/// The dependencies of a type or a rule.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Dependencies {
    /// The stores with the facts. None of them is a rule store.
    pub(crate) stores: BTreeSet<StoreName>,
    /// A mirror under a `not`, and another store that the same rule reads. `None`: there is no such pair.
    pub(crate) unordered: Option<[StoreName; 2]>,
    /// Whether a rule on the way is stopped.
    pub(crate) is_frozen: bool,
}

impl Lineage {
    /// The dependencies of the bag nodes at and below a path. `None`: the rules make none there.
    pub(crate) fn at(&self, path: &Path<'_>) -> Option<&Dependencies> {
        match path.steps().next() {
            Some(Step::Label(label)) => self.bags.get(&*label),
            _ => Some(&self.whole),
        }
    }
}

impl Dependencies {
    /// Returns whether anything was new.
    pub(crate) fn add(&mut self, other: &Self) -> bool {
        let size = |all: &Self| (all.stores.len(), all.unordered.is_some(), all.is_frozen);
        let before = size(self);
        self.stores.extend(other.stores.iter().cloned());
        self.unordered = self.unordered.take().or_else(|| other.unordered.clone());
        self.is_frozen |= other.is_frozen;
        size(self) != before
    }
}

/// The state of a store, for the answers to mirrors that depend on it.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct Upstream {
    /// The addresses of this mirror, and of the mirrors that its original depends on. Empty: the store is no mirror.
    pub(crate) mirrors: Vec<String>,
    pub(crate) currency: Currency,
}

/// Whether a store has all that other copies of it may have shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Currency {
    #[default]
    Current,
    /// A replica has caught up with a peer at this revision.
    FilledAt(u64),
    /// A replica receives the history that it has lacked since its start.
    Refilling,
    /// A replica may lack history, and has caught up with no peer yet.
    Unproven,
    /// A member of a cluster is not part of a working majority.
    CutOff,
}
