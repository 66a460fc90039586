//! Derived values in the store: when they are computed, and how subscribers are told of them.

use std::sync::Arc;

use dhlrs_bag::{Bag, BagNode, Change, ChangeKind, Changes, Meta, Shown};
use dhlrs_path::Path;
use dhlrs_trigger::Inside;

use crate::config::derived::{DefinitionError, Derived};
use crate::durable::lost::Lost;
use crate::durable::ticket::{Batch, Trees};
use crate::machine::Store;
use crate::port::Output;
use crate::port::extended::Outputs;
use crate::state::Core;

impl Store {
    /// Defines a derived value; [`Config::derived`](crate::Config::derived) has those that exist from the beginning. The
    /// value shows as soon as the tickets before it are released, with the next input at the earliest, and takes no
    /// revision. If the store is not open, the value shows when it opens.
    ///
    /// This costs a pass over all definitions, and the computation of the value and of those that depend on it.
    ///
    /// # Errors
    ///
    /// A value cannot be defined if it would be part of a cycle, if its path is taken, or if a limit is reached. Nothing has
    /// changed then. [`DefinitionErrorKind`](crate::DefinitionErrorKind) tells the cause.
    pub fn define(&mut self, derived: Derived) -> Result<(), DefinitionError> {
        let key = self.core.derivations.define(derived)?;
        if self.is_open() {
            let list = self.core.derivations.show(&mut self.core.head.bag, key);
            self.core.tell_of_overlays(list);
        }
        Ok(())
    }

    /// Removes a derived value with the next input. Returns whether there was one at this path.
    pub fn undefine(&mut self, path: &Path<'_>) -> bool {
        let Some(list) = self
            .core
            .derivations
            .undefine(path, &mut self.core.head.bag)
        else {
            return false;
        };
        if self.is_open() {
            self.core.overlays_changed(list);
        }
        true
    }

    /// The paths of all derived values, each after those that it is computed from.
    pub fn derived(&self) -> impl Iterator<Item = &Path<'static>> {
        self.core.derivations.paths()
    }
}

impl Core {
    /// Tells subscribers of changed overlays on head, and of the derived values that depend on them. The changes join the
    /// next ticket, take no revision and leave no record.
    pub(crate) fn overlays_changed(&mut self, list: Vec<Change>) {
        if list.is_empty() {
            return;
        }
        let mut changes = self.overlay_changes(list);
        let followed = self.derivations.follow(&mut self.head.bag, &changes);
        changes.list.extend(followed);
        self.tell_of_overlays(changes.list);
    }

    fn overlay_changes(&self, list: Vec<Change>) -> Changes {
        let meta = Meta {
            revision: self.head.revision,
            ..Meta::default()
        };
        Changes {
            meta,
            list,
            transaction: false,
        }
    }

    fn tell_of_overlays(&mut self, list: Vec<Change>) {
        if list.is_empty() {
            return;
        }
        let changes = self.overlay_changes(list);
        let trees = self.triggers.wants_tree(&changes).then(|| Trees {
            before: None,
            after: self.head.bag.snapshot(),
        });
        self.tickets.tell(Batch {
            changes: Arc::new(changes),
            trees,
            inside: Inside::default(),
            lost: Lost::default(),
        });
    }

    /// The changes of derived values that differ from the published tree. This is for a head that was read again after a
    /// fence.
    pub(crate) fn differences(&self, mut list: Vec<Change>) -> Vec<Change> {
        list.retain_mut(|change| {
            let before = self.published.tree.node(&change.path);
            change.old = before.as_ref().map_or(Shown::Absent, shown);
            // The change of a branch has only its size, so its content may differ even if the size does not.
            change.old != change.new || change.new.is_branch()
        });
        list
    }

    /// The overlays that the published tree shows, and that a head does not which was read again after a fence: values that
    /// resolvers gave, and derived values that are no longer shown.
    pub(crate) fn overlays_gone(&self, head: &Bag) -> Vec<Change> {
        let mut list = Vec::new();
        let mut walk = self.published.tree.root().walk();
        while let Some(visited) = walk.next() {
            let node = visited.node;
            if !node.has_overlay() {
                continue;
            }
            let path = node.path();
            if head.node(&path).is_some_and(|node| node.has_overlay()) {
                // A derived branch is told as one change.
                if self.derivations.covers(&path) {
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

    /// The present derived values, for a watch that begins with an earlier revision. The history that it reads has no
    /// changes of overlays.
    pub(crate) fn derived_now(&self, revision: u64) -> Changes {
        let tree = &self.published.tree;
        let nodes = self.derivations.paths().filter_map(|path| tree.node(path));
        let nodes = nodes.filter(BagNode::has_overlay);
        let list = nodes.map(|node| resolve_change(&node, Shown::Absent, shown(&node)));
        Changes {
            meta: Meta {
                revision,
                ..Meta::default()
            },
            list: list.collect(),
            transaction: false,
        }
    }

    pub(crate) fn complain(&mut self, out: &mut Outputs) {
        let complaints = self.derivations.take_complaints();
        out.extend(complaints.into_iter().map(Output::Warning));
    }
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
