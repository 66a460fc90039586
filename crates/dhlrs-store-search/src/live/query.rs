//! One live query: decides whether a touched record can change the query's last result.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{BagNode, Label, Snapshot, Timestamp, Tree, Value, marks};
use dhlrs_expr::{Formula, value_order};
use dhlrs_path::Path;
use dhlrs_store_core::port::work::{Extent, Outcome};
use dhlrs_store_core::request::RequestId;
use dhlrs_wire::{Refusal, Search};

use crate::criteria::{Criteria, regexes_in};
use crate::order::path_order;
use crate::records::bag_of;
use crate::touched::TreePair;

/// The maximum number of matches that a query remembers, and of touched matches that it tracks during one search.
const KEPT_RECORDS_MAX: usize = 1_024;
/// The maximum number of regular expressions that the store compiles between two inputs.
const REGEXES_MAX: usize = 4;
/// The ticks for which a query with `now` rests, for each tick that its last refresh took.
const REST_TICKS: u32 = 20;
const REST_TICKS_MAX: u32 = 300;

#[derive(Debug)]
pub(super) struct LiveQuery {
    /// The request whose stream gets the notices.
    pub(super) stream: RequestId,
    pub(super) search: Search,
    /// The query's filter and sort. `None`: any record can change the result, for example if the query uses `now`.
    criteria: Option<Criteria>,
    /// A field, and the value that all matches have in that field.
    pub(super) equality: Option<(String, Value)>,
    /// Whether the result can change with time alone.
    pub(super) reads_clock: bool,
    /// Whether time has outdated the result, and the follower has not got a new one yet.
    is_aged: bool,
    /// The number of ticks that pass before time outdates the result again.
    rest_ticks: u32,
    phase: Phase,
    /// The labels of all current matches, and of some former matches. `None`: the matches are not known.
    matches: Option<BTreeSet<Label>>,
}

#[derive(Debug)]
enum Phase {
    /// The follower has been notified that it must search again.
    Outdated,
    /// The query's search is running on `tree`. Matches that are touched meanwhile are checked when the result arrives.
    Searching {
        id: RequestId,
        tree: Box<Snapshot>,
        touched: BTreeMap<String, Path<'static>>,
    },
    /// The follower has the current result. `next` is the first match after the result, with its sort values.
    Current {
        next: Option<(Path<'static>, Vec<Value>)>,
    },
}

impl LiveQuery {
    pub(super) fn new(stream: RequestId, search: Search, tree: &Tree) -> Result<Self, Refusal> {
        // A cursor in the order of the tree depends on records that do not match.
        let is_predictable =
            regexes_in(&search) <= REGEXES_MAX && (search.sort.is_some() || search.after.is_none());
        let criteria =
            match is_predictable.then(|| Criteria::new(&search, Timestamp::from_ns(0), false)) {
                // The search itself allows large regular expressions, and reports any other mistake.
                Some(Err(_)) if regexes_in(&search) > 0 => None,
                criteria => criteria.transpose()?,
            };
        let reads_clock = match &criteria {
            Some(criteria) => criteria.formulas().any(Formula::reads_clock),
            None => search.filter.iter().chain(&search.sort).any(|formula| {
                formula
                    .split(|c: char| !c.is_alphanumeric() && c != '_')
                    .any(|word| word == "now")
            }),
        };
        let criteria = criteria.filter(|_| !reads_clock);
        let equality = criteria
            .iter()
            .flat_map(|criteria| criteria.conditions(tree).tests)
            .filter(|test| {
                test.is_equality() && value_order(&test.constant[0], &test.constant[1]).is_eq()
            });
        // Prefer other tests to a test for a boolean or null, which has low selectivity.
        let equality =
            equality.min_by_key(|test| matches!(test.constant[0], Value::Bool(_) | Value::Null));
        Ok(Self {
            stream,
            search,
            criteria: criteria.map(|criteria| Criteria {
                steps_max: u64::MAX,
                ..criteria
            }),
            equality: equality.map(|test| (test.field, test.constant[0].clone())),
            reads_clock,
            is_aged: false,
            rest_ticks: 0,
            phase: Phase::Outdated,
            matches: None,
        })
    }

    /// Returns the number of formula steps that this query's checks have used so far.
    pub(super) fn steps(&self) -> u64 {
        self.criteria.as_ref().map_or(0, Criteria::steps)
    }

    pub(super) fn matches(&self) -> Option<Vec<Label>> {
        Some(self.matches.as_ref()?.iter().cloned().collect())
    }

    pub(super) fn begin_search(&mut self, id: RequestId, tree: &Snapshot) {
        self.phase = Phase::Searching {
            id,
            tree: Box::new(tree.clone()),
            touched: BTreeMap::new(),
        };
    }

    /// Handles the result of a search. This function and the following ones return whether the follower needs a notice.
    pub(super) fn end_search(
        &mut self,
        ended: RequestId,
        outcome: Option<&Outcome>,
        present: &Tree,
    ) -> bool {
        let (tree, touched) = match std::mem::replace(&mut self.phase, Phase::Outdated) {
            Phase::Searching { id, tree, touched } if id == ended => (tree, touched),
            other => {
                self.phase = other;
                return false;
            }
        };
        self.is_aged = false;
        self.matches = None;
        let Some(outcome) = outcome else { return false };
        let search = &self.search;
        // Only a scan can tell whether a diagnostic note still applies.
        let keeps_matches = self.criteria.is_some()
            && search.limit > 0
            && search.after.is_none()
            && outcome.notes.is_empty()
            && bag_of(&search.pattern).is_some();
        let mut next = None;
        match &outcome.extent {
            Extent::Before(path, values) => next = Some((path.clone(), values.clone())),
            Extent::All(labels) if keeps_matches && labels.len() <= KEPT_RECORDS_MAX => {
                self.matches = Some(labels.iter().cloned().collect());
            }
            Extent::All(_) => {}
        }
        self.phase = Phase::Current { next };
        let trees: TreePair<'_> = [&tree, present];
        let mut needs_notice = false;
        for path in touched.values() {
            needs_notice |= self.touch(trees, path, trees.map(|tree| tree.node(path)));
        }
        needs_notice
    }

    /// Handles a tick of the timer. A slow search or a slow link makes the query rest, so that time alone occupies neither.
    pub(super) fn age(&mut self) -> bool {
        if self.is_aged {
            self.rest_ticks = (self.rest_ticks + REST_TICKS).min(REST_TICKS_MAX);
        } else if self.rest_ticks > 0 {
            self.rest_ticks -= 1;
        } else if matches!(self.phase, Phase::Current { .. }) {
            self.is_aged = true;
            return self.outdate();
        }
        false
    }

    /// Handles a change that may have affected any record.
    pub(super) fn touch_all(&mut self) -> bool {
        self.matches = None;
        self.outdate()
    }

    /// Handles a change to the record at a path, given its old and new state.
    pub(super) fn touch(
        &mut self,
        trees: TreePair<'_>,
        path: &Path<'_>,
        records: [Option<BagNode<'_>>; 2],
    ) -> bool {
        let Some(criteria) = &mut self.criteria else {
            return self.touch_all();
        };
        if matches!(self.phase, Phase::Outdated) && self.matches.is_none() {
            return false;
        }
        let [old, new] =
            records.map(|record| record.filter(|record| criteria.admits(*record).unwrap_or(true)));
        if old.is_none() && new.is_none() {
            return false;
        }
        if let Some(matches) = &mut self.matches {
            matches.extend(new.map(|record| record.label().clone()));
        }
        self.matches
            .take_if(|matches| matches.len() > KEPT_RECORDS_MAX);
        let search = &self.search;
        let is_changed = match &mut self.phase {
            Phase::Outdated => false,
            Phase::Searching { touched, .. } => {
                touched.insert(path.to_string(), path.clone().into_owned());
                touched.len() > KEPT_RECORDS_MAX
            }
            Phase::Current { .. } if search.counts && old.is_some() != new.is_some() => true,
            Phase::Current { next: None } => search.limit > 0,
            Phase::Current { next: Some(next) } => {
                let behind = if search.is_descending {
                    Ordering::Less
                } else {
                    Ordering::Greater
                };
                let mut sides = [old, new].into_iter().zip(trees);
                sides.any(|(record, tree)| {
                    record.is_some_and(|record| order(criteria, tree, record, next) != Some(behind))
                })
            }
        };
        is_changed && self.outdate()
    }

    fn outdate(&mut self) -> bool {
        !matches!(
            std::mem::replace(&mut self.phase, Phase::Outdated),
            Phase::Outdated
        )
    }
}

/// Compares two records, ignoring `is_descending`. `None`: their order cannot be determined.
fn order(
    criteria: &mut Criteria,
    tree: &Tree,
    record: BagNode<'_>,
    (path, values): &(Path<'static>, Vec<Value>),
) -> Option<Ordering> {
    let Some(keys) = criteria.sort.as_ref().map(Formula::order) else {
        return Some(places(record).cmp(&places(tree.node(path)?)));
    };
    let mut own = Vec::new();
    criteria.rank(record, &mut own).ok()?;
    Some(
        keys.compare(&own, values)
            .then_with(|| path_order(&record.path(), path)),
    )
}

/// Returns the index of each step of a bag node's path.
fn places(node: BagNode<'_>) -> Vec<u64> {
    let way = std::iter::once(node)
        .chain(node.ancestors())
        .take(node.depth());
    let mut places = Vec::from_iter(way.map(marks::index_of));
    places.reverse();
    places
}
