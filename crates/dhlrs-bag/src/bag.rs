//! The writable tree: edits are validated and become ops, and applying ops produces changes.

use std::ops::Deref;

use dhlrs_path::{Path, Query};
use triomphe::Arc;

use crate::{
    Attributes, Change, Content, Edit, EditError, EditErrorKind, GuardedEdit, Name, NodeId, Op,
    Snapshot, TransactionError, Tree, Value, apply::Applier, draft::Recording, order, slot::View,
    walk::Cursor,
};

/// A tree that can be written: ordered children under unique labels, values, attributes.
///
/// Every write is an [`Edit`] that is validated by [`order`](Self::order) and executed by [`apply`](Self::apply);
/// [`edit`](Self::edit), [`set`](Self::set) and similar methods do both, for use within one process. [`Tree`] has the
/// methods that read.
///
/// Taking a [`Snapshot`] or beginning a [`Draft`](crate::Draft) is O(1); the first write to a page
/// after that copies the page.
#[derive(Debug)]
pub struct Bag {
    tree: Tree,
    // Drafts use this field and the next to detect whether their bag has changed since they began.
    pub(crate) lineage: Arc<()>,
    pub(crate) generation: u64,
    pub(crate) recording: Option<Recording>,
}

impl Bag {
    /// The seed of the label index when none is given.
    pub const SEED: u64 = 0x6468_6c72_735f_6261;

    /// Creates an empty bag.
    pub fn new() -> Self {
        Self::with_seed(Self::SEED)
    }

    /// Creates a bag with a seeded label index. Use a random seed if labels are untrusted. The seed does not affect
    /// observable behaviour.
    pub fn with_seed(seed: u64) -> Self {
        Self::of(Tree::new(seed))
    }

    pub(crate) fn of(tree: Tree) -> Self {
        Self {
            tree,
            lineage: Arc::new(()),
            generation: 0,
            recording: None,
        }
    }

    /// Returns an immutable snapshot of the current tree. O(1).
    pub fn snapshot(&self) -> Snapshot {
        Snapshot::new(self.tree.clone())
    }

    /// Validates an edit against the current tree, and returns the ops that execute the edit. Changes nothing.
    ///
    /// An edit without effect returns no ops, or ops that cause no change. The ops are valid only for the current
    /// state: apply them before calling `order` again.
    ///
    /// # Errors
    /// Fails if the edit is invalid for the current tree; see [`EditErrorKind`].
    pub fn order(&self, edit: &GuardedEdit) -> Result<Vec<Op>, EditError> {
        order::judge(&self.tree, edit)
    }

    /// Validates edits in sequence, each against the result of the earlier edits. Either all are accepted or none.
    /// Changes nothing.
    ///
    /// # Errors
    /// Returns the error of the first invalid edit.
    pub fn order_all(&self, edits: &[GuardedEdit]) -> Result<Vec<Op>, TransactionError> {
        let refused = |index| move |error| TransactionError { index, error };
        if let [edit] = edits {
            return self.order(edit).map_err(refused(0));
        }
        let mut tree = self.tree.clone();
        let revision = self.next_revision();
        let mut all = Vec::new();
        for (index, edit) in edits.iter().enumerate() {
            let ops = order::judge(&tree, edit).map_err(refused(index))?;
            Applier::quiet(&mut tree, revision).run(&ops);
            all.extend(ops);
        }
        Ok(all)
    }

    /// Executes validated ops, and returns the resulting changes in order.
    ///
    /// Cannot fail. The same sequence of ops always has the same effect, whether in this bag, in a replica, or in a bag
    /// that was restored from its image. Every node that changes gets `revision`. Ops without effect report no change,
    /// except that [`Op::Invalidate`] always reports one.
    pub fn apply(&mut self, ops: &[Op], revision: u64) -> Vec<Change> {
        self.apply_with(ops, &[], revision)
    }

    /// Combines two calls in one pass: [`apply`](Self::apply) for one op, then [`identify`](Self::identify) for the
    /// branch that the op writes.
    ///
    /// Intended for replicas, not for drafts. `ids` must contain a distinct id for each row. No node outside the op may
    /// already use one of these ids. Both `ids` and the ids in the op are hashes rather than counter values.
    #[doc(hidden)]
    pub fn apply_identified(&mut self, op: &Op, ids: &[NodeId], revision: u64) -> Vec<Change> {
        self.apply_with(std::slice::from_ref(op), ids, revision)
    }

    fn apply_with(&mut self, ops: &[Op], row_ids: &[NodeId], revision: u64) -> Vec<Change> {
        let mut applier = Applier::reporting(&mut self.tree, revision, ops.len());
        applier.row_ids = row_ids;
        applier.run(ops);
        let changes = applier.into_changes();
        self.applied(ops);
        changes
    }

    /// Assigns these ids to the descendants of a bag in pre-order, replacing their consecutive ids.
    ///
    /// Call this method after inserting a whole branch, if the branch's nodes need ids that are not consecutive.
    /// Surplus ids and ids already in use are skipped. O(n).
    pub fn identify(&mut self, bag: NodeId, ids: impl IntoIterator<Item = NodeId>) {
        let tree = self.tree_mut();
        let Some(bag) = tree.by_id(bag) else { return };
        let inside: Vec<u32> = Cursor::new(tree, bag, View::Stored)
            .map(|(_, at)| at)
            .collect();
        for (at, id) in inside.into_iter().zip(ids) {
            if tree.by_id(id).is_none() {
                tree.reidentify(at, id);
            }
        }
    }

    /// Gives a bag node another id, without a change. Returns `false` if the bag node is missing, or the id is in use.
    #[doc(hidden)]
    pub fn reidentify(&mut self, old: NodeId, new: NodeId) -> bool {
        let tree = self.tree_mut();
        let at = tree.by_id(old).filter(|_| tree.by_id(new).is_none());
        at.map(|at| tree.reidentify(at, new)).is_some()
    }

    fn apply_quietly(&mut self, ops: &[Op]) {
        let revision = self.next_revision();
        Applier::quiet(&mut self.tree, revision).run(ops);
        self.applied(ops);
    }

    fn applied(&mut self, ops: &[Op]) {
        if ops.is_empty() {
            return;
        }
        self.generation += 1;
        if let Some(recording) = &mut self.recording {
            recording.ops.extend_from_slice(ops);
        }
    }

    /// Returns the revision number of the next edit. All edits of a draft share the same revision.
    pub(crate) fn next_revision(&self) -> u64 {
        match &self.recording {
            Some(recording) => recording.revision,
            None => self.tree.revision + 1,
        }
    }

    /// Validates an edit and applies it as the next revision.
    ///
    /// # Errors
    /// Returns the errors of [`order`](Self::order). On error, the bag is unchanged.
    pub fn edit(&mut self, edit: impl Into<GuardedEdit>) -> Result<Vec<Change>, EditError> {
        let mut edit = edit.into();
        if let Some(changes) = self.edit_directly(&mut edit) {
            return Ok(changes);
        }
        let ops = self.order(&edit)?;
        Ok(self.apply(&ops, self.next_revision()))
    }

    /// Validates the edits and applies them atomically as the next revision.
    ///
    /// # Errors
    /// Returns the errors of [`order_all`](Self::order_all). On error, the bag is unchanged.
    pub fn edit_all(&mut self, edits: &[GuardedEdit]) -> Result<Vec<Change>, TransactionError> {
        let ops = self.order_all(edits)?;
        Ok(self.apply(&ops, self.next_revision()))
    }

    /// Writes a value or a branch to a path, creating missing parent bags. With `path?a`, writes an attribute. The
    /// changes are not reported.
    ///
    /// # Errors
    /// `BadPath` for an invalid path, and the errors of [`order`](Self::order).
    pub fn set(&mut self, path: &str, content: impl Into<Content>) -> Result<(), EditError> {
        let path = Path::parse(path).map_err(EditError::from_path)?;
        let content = match content.into() {
            Content::Value(value) => match self.set_directly(&path, value) {
                None => return Ok(()),
                Some(value) => Content::Value(value),
            },
            branch => branch,
        };
        let edit = Edit::set(path.into_owned(), content);
        let ops = self.order(&edit.into())?;
        self.apply_quietly(&ops);
        Ok(())
    }

    /// Writes one attribute; Null removes it. A missing node is created with the value Null.
    ///
    /// # Errors
    /// `BadPath` for an invalid path or name, and the errors of [`order`](Self::order).
    pub fn set_attribute(
        &mut self,
        path: &str,
        name: &str,
        value: impl Into<Value>,
    ) -> Result<(), EditError> {
        let path = Path::parse(path).map_err(EditError::from_path)?;
        let name = Name::new(name).map_err(EditError::from_path)?;
        let value = value.into();
        if self.set_attribute_directly(&path, &name, &value) {
            return Ok(());
        }
        let edit = Edit::SetAttributes {
            path: path.into_owned(),
            attributes: Attributes::from_iter([(name, value)]),
        };
        let ops = self.order(&edit.into())?;
        self.apply_quietly(&ops);
        Ok(())
    }

    /// Removes a node, or an attribute with `path?a`. Returns whether it existed.
    ///
    /// # Errors
    /// `BadPath` for an invalid path, and the errors of [`order`](Self::order).
    pub fn remove(&mut self, path: &str) -> Result<bool, EditError> {
        let path = Path::parse(path).map_err(EditError::from_path)?;
        let edit = Edit::Remove {
            path: path.into_owned(),
        };
        let ops = self.order(&edit.into())?;
        self.apply_quietly(&ops);
        Ok(!ops.is_empty())
    }

    /// Removes a bag node or an attribute, and returns its content. `None` if it is missing.
    ///
    /// # Errors
    /// `BadPath` for an invalid path, and the errors of [`order`](Self::order).
    pub fn pop(&mut self, path: &str) -> Result<Option<Content>, EditError> {
        let parsed = Path::parse(path).map_err(EditError::from_path)?;
        let content = match parsed.query() {
            None => self
                .tree
                .node(&parsed)
                .map(|node| match node.stored_value() {
                    Some(value) => Content::Value(value.clone()),
                    None => Content::Branch(node.branch()),
                }),
            Some(Query::Names(_)) => self.tree.get(path).cloned().map(Content::Value),
            Some(Query::All) => {
                let path = parsed.into_owned();
                return Err(EditError::new(EditErrorKind::BadPath, path));
            }
        };
        self.remove(path)?;
        Ok(content)
    }

    pub(crate) fn tree_mut(&mut self) -> &mut Tree {
        self.generation += 1;
        &mut self.tree
    }
}

impl Deref for Bag {
    type Target = Tree;

    fn deref(&self) -> &Tree {
        &self.tree
    }
}

impl Default for Bag {
    fn default() -> Self {
        Self::new()
    }
}

impl Clone for Bag {
    /// Returns an independent bag with the same content, ids and revisions. O(1).
    fn clone(&self) -> Self {
        Self {
            recording: self.recording.clone(),
            ..Self::of(self.tree.clone())
        }
    }
}

impl From<Snapshot> for Bag {
    /// Creates a writable bag from the snapshot. O(1).
    fn from(snapshot: Snapshot) -> Self {
        Self::of(snapshot.into_tree())
    }
}

impl PartialEq for Bag {
    /// Compares the two trees.
    fn eq(&self, other: &Self) -> bool {
        self.tree == other.tree
    }
}

impl Eq for Bag {}
