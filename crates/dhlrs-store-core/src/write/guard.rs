//! Revision preconditions. Each covers a whole subtree, and is checked against head, before the edits.

use std::collections::BTreeSet;

use dhlrs_bag::{BagNode, Change, ChangeKind, Changes, Precondition, Tree, marks};
use dhlrs_path::{Path, Step};
use dhlrs_wire::{Extra, Incarnation, Intent, Refusal, RefusalKind, Revision, RevisionFrom};

use crate::serving::watches::Watches;
use crate::state::State;
use crate::write::apply::is_of_overlays;
use crate::write::intent::CONSUMED_PREFIX;

/// The parts of a store that know which revisions have changed a bag node.
#[derive(Debug)]
pub struct Guards<'a> {
    pub state: &'a State,
    pub watches: &'a Watches,
    /// The current leadership term. `None`: this process does not lead a strong store of this name.
    pub lead: Option<u64>,
}

impl Guards<'_> {
    /// Refuses a write if one of its preconditions fails, or if it refers to a revision that this store has never had.
    pub fn check(&self, intent: &Intent) -> Result<(), Refusal> {
        let revisions = intent
            .edits
            .iter()
            .filter_map(|edit| match edit.precondition {
                Some(Precondition::Revision(number)) => Some((number, edit.edit.path())),
                _ => None,
            });
        let revisions = BTreeSet::from_iter(revisions);
        let newest = revisions.last().map_or(0, |(number, _)| *number);
        self.check_revision(intent.incarnation, newest)?;
        // A batch skips a refused step, so the planner checks its steps one by one.
        if intent.atomic {
            for (number, path) in revisions {
                self.check_unchanged(path, number.into())?;
            }
        }
        intent.extras.iter().try_for_each(|extra| match extra {
            Extra::Unchanged { path, revision } => self.check_unchanged(path, *revision),
            Extra::Lead(lead) if self.lead != Some(*lead) => {
                Err(failed("the store has a new leader".to_owned()))
            }
            Extra::Consumed { topic, position } => self.check_position(topic, position),
            Extra::Locked(holder)
                if holder.is_root() || self.state.head.bag.stored_node(holder).is_none() =>
            {
                Err(failed(format!(
                    "the lock is not held any more, or belongs to another store: `{holder}` is missing"
                )))
            }
            Extra::Locked(holder)
                if self.state.head.bag.stored_node(holder).is_some_and(|claim| claim.index() > 0) =>
            {
                Err(failed(format!("the lock is not held yet: `{holder}` waits for it")))
            }
            Extra::Confirm
            | Extra::Literal
            | Extra::Untyped
            | Extra::FromTopic
            | Extra::Archived(_)
            | Extra::FileScope(_)
            | Extra::SkippedFiles
            | Extra::Whole(_)
            | Extra::Add { .. }
            | Extra::Expire { .. }
            | Extra::Locked(_) | Extra::Settle { .. }
            | Extra::Lead(_)
            | Extra::Forwarded { .. } | Extra::Once(_) | Extra::Series(_) => Ok(()),
            })
    }

    fn check_position(&self, topic: &str, position: &str) -> Result<(), Refusal> {
        let found = self
            .state
            .head
            .bag
            .root()
            .attribute(&format!("{CONSUMED_PREFIX}{topic}"));
        if found.and_then(|found| found.as_text()) == Some(position) {
            return Ok(());
        }
        Err(failed(
            "the previous command from the topic was not executed".to_owned(),
        ))
    }

    fn check_revision(&self, incarnation: Option<Incarnation>, number: u64) -> Result<(), Refusal> {
        let head = &self.state.head;
        let newest = head.revision;
        match incarnation.map(|incarnation| Revision {
            incarnation,
            number,
        }) {
            Some(asked) if !head.has_revision(asked) => Err(failed(format!(
                "revision {asked} is not in the history of the store, which is at {}: read again",
                head.revision_at(newest)
            ))),
            _ if number > newest => Err(failed(format!(
                "the store has not reached revision {number}, it is at {newest}: read again"
            ))),
            _ => Ok(()),
        }
    }

    pub fn check_unchanged(&self, path: &Path<'_>, since: RevisionFrom) -> Result<(), Refusal> {
        self.check_revision(since.incarnation, since.number)?;
        let placed = marks::by_numbers(&self.state.head.bag, path);
        let path = placed.as_ref().unwrap_or(path).without_query();
        // An item of a list of scalars has the revision of its list.
        let list = marks::scalar_at(&self.state.head.bag, &path).and(path.parent());
        let path = list.unwrap_or_else(|| path.borrowed());
        let since = since.number;
        // Like `#N`, a list item's number may have referred to another item at the earlier revision.
        let is_renumbered = |node: BagNode<'_>| {
            let mut lists = node.ancestors().filter(|bag| marks::has_positions(*bag));
            placed.is_some() && lists.any(|list| list.revision() > since)
        };
        let Some(node) = self.state.head.bag.stored_node(&path) else {
            return Err(match self.state.head.bag.node(&path) {
                Some(_) => Refusal::new(
                    RefusalKind::UnderOverlay,
                    format!(
                        "{path} is resolved or derived, so it has no revision: materialise it first"
                    ),
                ),
                None => failed(format!("{path} is missing")),
            });
        };
        let difference = if is_shifted(&self.state.head.bag, &path, since) || is_renumbered(node) {
            Some(Difference::Place)
        } else {
            difference(node, since, self.revisions_after(since))
        };
        difference.map_or(Ok(()), |difference| Err(difference.refusal(&path, since)))
    }

    /// Returns the changes of all revisions after `revision`, up to head. `None`: some of the changes are no longer
    /// kept.
    fn revisions_after(&self, revision: u64) -> Option<impl Iterator<Item = &Changes>> {
        let published = self.watches.after(revision)?;
        let unpublished = self
            .state
            .commit_groups
            .unnotified()
            .map(|batch| &*batch.changes);
        Some(published.chain(unpublished.filter(move |changes| changes.meta.revision > revision)))
    }
}

/// The reason why a revision precondition fails.
#[derive(Clone, Copy)]
enum Difference {
    /// The bag node or a descendant has changed.
    Content,
    /// The path may have referred to another bag node.
    Place,
}

impl Difference {
    fn refusal(self, path: &Path<'_>, since: u64) -> Refusal {
        let name = if path.is_root() {
            "the store"
        } else {
            path.as_str()
        };
        failed(match self {
            Self::Content => format!("{name} has changed since revision {since}: read again"),
            Self::Place => format!(
                "{name} may have been another bag node at revision {since}: read again, and pass the `revision` of that read"
            ),
        })
    }
}

fn failed(message: String) -> Refusal {
    Refusal::new(RefusalKind::PreconditionFailed, message)
}

/// Whether a non-label step may have selected a different child at a revision. Costs as much as following the path.
fn is_shifted(tree: &Tree, path: &Path<'_>, since: u64) -> bool {
    path.steps().enumerate().any(|(depth, step)| {
        let at = |depth| tree.stored_node(&path.head(depth));
        // A search step selects the first match, so it depends on all children up to that match.
        let searched = match step {
            Step::Label(_) | Step::Displaced { .. } | Step::Parent => return false,
            Step::Index(_) => 0,
            Step::Attribute { .. } | Step::Value(_) => {
                at(depth + 1).map_or(0, |found| found.index() + 1)
            }
        };
        at(depth).is_none_or(|bag| {
            let children = (0..searched).zip(bag.children()).map(|(_, child)| child);
            children.chain([bag]).any(|node| node.revision() > since)
        })
    })
}

/// Finds a change at or below `top` after a revision, or a move of an ancestor.
///
/// Either the revisions of the bag nodes or the `later` changes can answer this. Both are read in lockstep until one of
/// them ends, so the cost is proportional to the shorter sequence.
fn difference<'a>(
    top: BagNode<'_>,
    since: u64,
    later: Option<impl Iterator<Item = &'a Changes>>,
) -> Option<Difference> {
    let is_newer = |node: BagNode<'_>| node.revision() > since;
    if is_newer(top) {
        return Some(Difference::Content);
    }
    let mut below = top.stored_walk().map(|visited| is_newer(visited.node));
    let Some(later) = later else {
        return below
            .any(|is_newer| is_newer)
            .then_some(Difference::Content);
    };
    // If an ancestor of `top` was moved, the path may previously have referred to another bag node. A move updates the
    // revisions of the moved bag and its parent like any other change, so only the list of changes can reveal the move.
    let around = top.ancestors();
    let maybe_moved = around.filter(|bag| is_newer(*bag) && bag.parent().is_some_and(is_newer));
    let maybe_moved: Vec<_> = maybe_moved.map(|bag| bag.id()).collect();
    let of_change = |change: &Change| match change.kind {
        ChangeKind::Conflict => None,
        ChangeKind::Move | ChangeKind::Rename if maybe_moved.contains(&change.id) => {
            Some(Difference::Place)
        }
        _ if is_of_overlays(change) => None,
        _ => (change.ancestors.iter().chain(&change.old_ancestors))
            .any(|bag| *bag == top.id())
            .then_some(Difference::Content),
    };
    for change in later.flat_map(|changes| &changes.list) {
        match below.next() {
            Some(true) => return Some(Difference::Content),
            None if maybe_moved.is_empty() => return None,
            _ if let Some(difference) = of_change(change) => return Some(difference),
            _ => {}
        }
    }
    None
}
