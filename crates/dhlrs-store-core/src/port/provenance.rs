//! Describes the inputs from which a store's tree is derived, for the rules and mirrors that read the store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_bag::{Snapshot, Text, Timestamp};
use dhlrs_expr::FactType;
use dhlrs_path::{Path, Pattern, Step, StoreName};

use crate::durable::freshness::UpToDate;

/// The tree of a rule store after a step of its rules. A step can produce several revisions, or none.
#[derive(Clone, Debug)]
pub struct WholeState {
    /// A sequence number that increases with each snapshot of the store in this process.
    pub number: u64,
    pub tree: Snapshot,
    pub revision: u64,
    /// The time of the rules at this step.
    pub time: Timestamp,
    pub basis: Basis,
}

/// All inputs from which the conclusions of a snapshot are derived.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Basis {
    /// The stores that the rules read, directly or through other rule stores.
    pub sources: Vec<SourceBasis>,
    /// The next time at which a condition that uses `now` changes its result. `None`: no condition will change.
    pub until: Option<Timestamp>,
    /// Whether the snapshot was read from the log. If so, the snapshot may have been superseded before `until`.
    pub is_logged: bool,
    /// The age of the oldest source. `None`: no source has an age.
    pub up_to_date: Option<UpToDate>,
    pub lineage: Arc<Lineage>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceBasis {
    pub store: StoreName,
    /// The source's revision. `None`: the source is a mirror that has never supplied a tree.
    pub revision: Option<u64>,
    /// When the source was last up to date. `None`: the source has no age.
    pub up_to_date: Option<UpToDate>,
}

impl Basis {
    pub fn source(&self, store: &StoreName) -> Option<&SourceBasis> {
        self.sources.iter().find(|source| source.store == *store)
    }
}

/// The dependencies of a rule store's bags, through all rule stores of the process.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Lineage {
    /// The dependencies of each top-level bag.
    pub bags: BTreeMap<Text, Dependencies>,
    pub whole: Dependencies,
    /// The types of the conclusions, keyed by name.
    pub concluded: BTreeMap<Text, FactType>,
    /// The paths of the facts that the store's own rules read.
    pub places: Vec<(StoreName, Pattern)>,
}

/// The dependencies of a type or a rule.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Dependencies {
    /// The stores with the facts. None of them is a rule store.
    pub stores: BTreeSet<StoreName>,
    /// The paths of the facts in `stores`.
    pub places: BTreeSet<(StoreName, Pattern)>,
    /// The stores whose staleness suspends a reaction: a `not` or an aggregate ranges over their facts.
    pub awaited: BTreeSet<StoreName>,
    /// A mirror under a `not`, and another store that the same rule reads. `None`: there is no such pair.
    pub unordered: Option<[StoreName; 2]>,
    /// Whether any rule in the dependency chain is stopped.
    pub is_frozen: bool,
}

impl Lineage {
    /// Returns the dependencies of the bag nodes at and below a path. `None`: the rules produce no bag nodes at that
    /// path.
    pub fn at(&self, path: &Path<'_>) -> Option<&Dependencies> {
        match path.steps().next() {
            Some(Step::Label(label)) => self.bags.get(&*label),
            _ => Some(&self.whole),
        }
    }
}

impl Dependencies {
    /// Adds the dependencies in `other`. Returns whether any of them were new.
    pub fn add(&mut self, other: &Self) -> bool {
        let size = |all: &Self| {
            (
                all.places.len() + all.awaited.len(),
                all.unordered.is_some(),
                all.is_frozen,
            )
        };
        let before = size(self);
        self.stores.extend(other.stores.iter().cloned());
        self.places.extend(other.places.iter().cloned());
        self.awaited.extend(other.awaited.iter().cloned());
        self.unordered = self.unordered.take().or_else(|| other.unordered.clone());
        self.is_frozen |= other.is_frozen;
        size(self) != before
    }
}

/// A store's freshness, used when answering mirrors that depend on the store.
#[derive(Debug, Default)]
pub struct Upstream {
    /// The addresses of this mirror, and of the mirrors that its source depends on. Empty: the store is not a mirror.
    pub mirrors: Vec<String>,
    pub currency: Currency,
}

/// Whether a store contains all data that its other replicas may have served.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Currency {
    #[default]
    Current,
    /// A replica has caught up with a peer at this revision.
    FilledAt(u64),
    /// A replica is receiving the history that it has lacked since its start.
    Refilling,
    /// A replica may lack history, and has caught up with no peer yet.
    Unproven,
    /// A member of a cluster is not part of a working quorum.
    CutOff,
}
