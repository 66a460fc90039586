//! Derived values in the store: when they are computed, and how subscribers are notified of them.

use std::sync::Arc;

use dhlrs_bag::{Bag, BagNode, Change, ChangeKind, Changes, Meta, Shown, Snapshot};
use dhlrs_path::Path;
use dhlrs_trigger::{Inside, Lost, Triggers};

use crate::config::derived::{DefinitionError, Derived};
use crate::durable::commit_group::{Batch, Trees};
use crate::serving::derivations::Derivations;
use crate::state::State;
use crate::state::head::Head;

/// The parts of a store that are affected when overlays change.
#[derive(Debug)]
pub struct Deriving<'a> {
    pub state: &'a mut State,
    pub derivations: &'a mut Derivations,
    pub triggers: &'a Triggers,
}

impl Deriving<'_> {
    /// See `Store::define`.
    pub fn define(&mut self, derived: Derived) -> Result<(), DefinitionError> {
        let key = self.derivations.define(derived)?;
        if self.state.is_open() {
            let list = self.derivations.show(&mut self.state.head.bag, key);
            self.notify(list);
        }
        Ok(())
    }

    /// See `Store::undefine`.
    pub fn undefine(&mut self, path: &Path<'_>) -> bool {
        let Some(list) = self.derivations.undefine(path, &mut self.state.head.bag) else {
            return false;
        };
        if self.state.is_open() {
            self.overlays_changed(list);
        }
        true
    }

    /// Notifies subscribers of changed overlays on head, and of the derived values that depend on them. The changes
    /// join the next commit group, create no revision and leave no record.
    pub(crate) fn overlays_changed(&mut self, list: Vec<Change>) {
        if list.is_empty() {
            return;
        }
        let head = &mut self.state.head;
        let mut changes = overlay_changes(head.revision, list);
        let followed = self.derivations.follow(&mut head.bag, &changes);
        changes.list.extend(followed);
        self.notify(changes.list);
    }

    fn notify(&mut self, list: Vec<Change>) {
        if let Some(batch) = overlay_batch(&self.state.head, self.triggers, list) {
            self.state.commit_groups.notify(batch);
        }
    }
}

/// Recomputes the derived values on a head that was recovered after the store was fenced. Returns the changes of
/// overlays since the published tree. `None`: no overlay has changed.
pub fn derive_again(
    head: &mut Head,
    published: &Snapshot,
    derivations: &mut Derivations,
    triggers: &Triggers,
) -> Option<Batch> {
    let derived = derivations.show_all(&mut head.bag);
    let mut list = overlays_gone(published, derivations, &head.bag);
    list.extend(differences(published, derived));
    overlay_batch(head, triggers, list)
}

/// Returns the notification of changed overlays on head. `None`: the list is empty.
fn overlay_batch(head: &Head, triggers: &Triggers, list: Vec<Change>) -> Option<Batch> {
    if list.is_empty() {
        return None;
    }
    let changes = overlay_changes(head.revision, list);
    let trees = triggers.wants_tree(&changes).then(|| Trees {
        before: None,
        after: head.bag.snapshot(),
    });
    Some(Batch {
        changes: Arc::new(changes),
        trees,
        inside: Inside::default(),
        lost: Lost::default(),
    })
}

fn overlay_changes(revision: u64, list: Vec<Change>) -> Changes {
    let meta = Meta {
        revision,
        ..Meta::default()
    };
    Changes {
        meta,
        list,
        transaction: false,
    }
}

/// Returns the changes of derived values that differ from the published tree. This is for a head that was recovered
/// after the store was fenced.
fn differences(published: &Snapshot, mut list: Vec<Change>) -> Vec<Change> {
    list.retain_mut(|change| {
        let before = published.node(&change.path);
        change.old = before.as_ref().map_or(Shown::Absent, shown);
        // A change records only the size of a branch, so the content may differ even if the sizes are equal.
        change.old != change.new || change.new.is_branch()
    });
    list
}

/// Returns the overlays that were lost when the tree was rebuilt after a log failure. These are the resolved values in
/// the published tree, and the derived values that are no longer visible.
fn overlays_gone(published: &Snapshot, derivations: &Derivations, head: &Bag) -> Vec<Change> {
    let mut list = Vec::new();
    let mut walk = published.root().walk();
    while let Some(visited) = walk.next() {
        let node = visited.node;
        if !node.has_overlay() {
            continue;
        }
        let path = node.path();
        if head.node(&path).is_some_and(|node| node.has_overlay()) {
            // A derived branch is reported as one change.
            if derivations.covers(&path) {
                walk.skip_inside();
            }
            continue;
        }
        walk.skip_inside();
        let new = match node.stored_value() {
            _ if node.is_overlay() => Shown::Absent,
            Some(value) => Shown::Scalar(value.clone()),
            None => Shown::Branch {
                nodes: node.nodes(),
            },
        };
        let change = resolve_change(&node, shown(&node), new);
        list.extend((change.old != change.new).then_some(change));
    }
    list
}

/// Returns the current derived values, for a watch that starts at an earlier revision. The history that such a watch
/// reads contains no overlay changes.
pub(crate) fn derived_now(tree: &Snapshot, derivations: &Derivations, revision: u64) -> Changes {
    let nodes = derivations.paths().filter_map(|path| tree.node(path));
    let nodes = nodes.filter(BagNode::has_overlay);
    let list = nodes.map(|node| resolve_change(&node, Shown::Absent, shown(&node)));
    overlay_changes(revision, list.collect())
}

fn resolve_change(node: &BagNode<'_>, old: Shown, new: Shown) -> Change {
    Change {
        kind: ChangeKind::Resolve,
        id: node.id(),
        path: node.path(),
        old_path: None,
        ancestors: node.ancestors().map(|bag| bag.id()).collect(),
        old_ancestors: Vec::new(),
        old,
        new,
        attributes: Vec::new(),
        index: None,
        old_index: None,
        autocreated: false,
        invalidated: false,
    }
}

fn shown(node: &BagNode<'_>) -> Shown {
    match node.value() {
        Some(value) => Shown::Scalar(value.clone()),
        None => Shown::Branch {
            nodes: node.walk().count() as u64,
        },
    }
}
