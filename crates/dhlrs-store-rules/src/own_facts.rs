//! Own facts: the state that rules keep in their store. Unlike conclusions, they cannot be computed again.
//!
//! Own facts have one writer and one log, so their writes need no precondition. In a source store, the queued snapshots
//! would lack the rule's write: the readings 1 and 0 would leave the maximum 0. Followers copy the leader's facts,
//! because a member that was down would compute other ones.

use std::collections::BTreeSet;

use dhlrs_bag::{BagNode, Edit, GuardedEdit, Snapshot, Text};
use dhlrs_path::Path;
use dhlrs_rules::{Changes, FactField, FactType, Rules};

use crate::nodes::{KEPT_BY_LEADER, MISSED};

/// The number of changed facts and records at which a step takes no further write, so that it fits one log record.
pub(crate) const STEP_CHANGES_MAX: usize = 16;
/// The number of steps that continue one revision before the store serves other requests.
const STEPS_IN_A_ROW_MAX: u32 = 8;

#[derive(Debug, Default)]
pub(crate) struct OwnFacts {
    /// The number of steps that have continued a revision since the last pause.
    steps_in_a_row: u32,
    /// The names of the own types of the active rules.
    pub(crate) types: BTreeSet<Text>,
    /// Whether a rule writes one of the types.
    pub(crate) are_written: bool,
    /// The facts that clients have removed from the tree, or that a follower has copied into it.
    /// The rules must learn of them before any other input.
    pub(crate) unseen: Changes,
}

impl OwnFacts {
    /// Counts a step that continues a revision. Returns whether the store must pause before it.
    pub(crate) const fn pauses(&mut self) -> bool {
        self.steps_in_a_row = (self.steps_in_a_row + 1) % (STEPS_IN_A_ROW_MAX + 1);
        self.steps_in_a_row == 0
    }

    /// Whether an edit changes records or own facts.
    pub(crate) fn is_state(&self, edit: &Edit) -> bool {
        edit.path()
            .step_texts()
            .next()
            .is_some_and(|top| KEPT_BY_LEADER.contains(&top) || self.types.contains(top))
    }

    /// Moves conclusions to the end, where a crash may cut a large step.
    pub(crate) fn put_state_first(&self, edits: &mut [GuardedEdit]) {
        if self.are_written {
            edits.sort_by_key(|guarded| !self.is_state(&guarded.edit));
        }
    }
}

/// Returns the own facts in a rule store's root, or in a leader's copy of it.
pub(crate) fn stored(rules: &Rules, top: BagNode<'_>) -> Changes {
    let prefix = top.path();
    let mut changes = Changes::new();
    for fact in rules.own_types() {
        for node in facts_below(top.child(fact.name()), fact.key().len()) {
            let value = |field: &FactField| {
                node.child(field.name())
                    .and_then(|field| field.stored_value())
                    .cloned()
                    .unwrap_or_default()
            };
            changes.push(
                fact.name(),
                node.path()
                    .strip_prefix(&prefix)
                    .unwrap_or_default()
                    .as_str(),
                Some(fact.fields().iter().map(value).collect()),
            );
        }
    }
    changes
}

/// Returns the removals of the own facts at or below a path. `None`: the path names a field, or another type.
pub(crate) fn removals(rules: &Rules, tree: &Snapshot, path: &Path<'_>) -> Option<Changes> {
    let top = path
        .step_texts()
        .next()
        .filter(|_| path.labels_only() && path.query().is_none())?;
    let fact = rules.own_types().find(|fact| fact.name() == top)?;
    let nodes = facts_below(
        tree.stored_node(path),
        (1 + fact.key().len()).checked_sub(path.depth())?,
    );
    Some(nodes.iter().fold(Changes::new(), |changes, node| {
        changes.remove(top, node.path().as_str())
    }))
}

fn facts_below(top: Option<BagNode<'_>>, levels: usize) -> Vec<BagNode<'_>> {
    (0..levels).fold(Vec::from_iter(top), |bags, _| {
        bags.iter().flat_map(BagNode::children).collect()
    })
}

/// Refuses a rule set that has no place for the own facts in a tree.
pub(crate) fn check_kept(old: &Rules, new: &Rules, tree: &Snapshot) -> Result<(), String> {
    let key = |fact: &FactType| {
        Vec::from_iter(fact.key().iter().map(|field| fact.fields()[*field].clone()))
    };
    for fact in old.own_types() {
        let name = fact.name();
        let is_kept = new
            .own_types()
            .any(|other| other.name() == name && key(other) == key(fact));
        if !is_kept && !facts_below(tree.root().child(name), fact.key().len()).is_empty() {
            return Err(format!(
                "the own facts of the type {name} would be lost: keep its `fact` line and its key. To drop them, first \
                 load a text in which no rule writes {name}, and remove `{name}` from the rule store"
            ));
        }
    }
    Ok(())
}

/// Warns of each field that the existing own facts lose or lack under a new rule set.
pub(crate) fn field_warnings(old: &Rules, new: &Rules, tree: &Snapshot) -> Vec<String> {
    let mut warnings = Vec::new();
    for was in old.own_types().filter(|fact| {
        tree.root()
            .child(fact.name())
            .is_some_and(|bag| !bag.is_empty())
    }) {
        let Some(is) = new.fact_type(was.name()) else {
            continue;
        };
        for (one, other, effect) in [(was, is, "lose"), (is, was, "have null in")] {
            let only = one
                .fields()
                .iter()
                .map(FactField::name)
                .filter(|name| other.fields().iter().all(|field| field.name() != *name));
            warnings.extend(only.map(|name| {
                format!(
                    "the existing own facts of the type {} {effect} the field {name}",
                    was.name()
                )
            }));
        }
    }
    warnings
}

/// Removes the conclusions of the types that become own types.
pub(crate) fn former_conclusions(old: &Rules, new: &Rules) -> Vec<GuardedEdit> {
    let types = new
        .own_types()
        .filter(|fact| old.own_types().all(|other| other.name() != fact.name()));
    types
        .filter_map(|fact| {
            Some(
                Edit::Remove {
                    path: Path::from_labels([fact.name()]).ok()?,
                }
                .into(),
            )
        })
        .collect()
}

/// Records that the own facts may lack revisions of a source. The status has a problem until a client removes the record.
pub(crate) fn missed(store: &str, last: u64) -> Option<GuardedEdit> {
    doubt(store, format!("revisions up to {last}"))
}

/// Like [`missed`], if the own facts cover revisions that a restored source lacks. A backup copies one store after the other.
pub(crate) fn ahead(store: &str, restored: u64) -> Option<GuardedEdit> {
    doubt(store, format!("the restore to revision {restored}"))
}

/// Like [`missed`], if a write to a source, or a call, was lost because its match had ended.
pub(crate) fn lost_write(store: &str, rule: &str) -> Option<GuardedEdit> {
    doubt(
        store,
        format!("a reaction of rule {rule} during a burst or an outage"),
    )
}

fn doubt(store: &str, what: String) -> Option<GuardedEdit> {
    Some(Edit::set(Path::from_labels([MISSED, store]).ok()?, what).into())
}
