//! Inserts, extracts, compares and counts whole branches.

use crate::{
    BagNode, Branch, BranchBuilder, NodeId, Row, Shown, Tree,
    arena::SlotRef,
    load::{Loaded, Loader},
    slot::{Held, View, extra},
    tree::ROOT_SLOT,
    walk::Cursor,
};

impl BagNode<'_> {
    /// Returns the stored descendants as a branch. O(n).
    pub fn branch(&self) -> Branch {
        self.tree.branch_of(self.at, View::Stored)
    }
}

impl Tree {
    /// Inserts the rows of a branch into a bag, which must not contain any of the branch's top-level labels. The first
    /// rows get the ids in `given`, if those ids are unused. The other rows get consecutive ids based on `first`.
    pub(crate) fn fill(
        &mut self,
        bag: u32,
        view: View,
        branch: &Branch,
        (first, given): (NodeId, &[NodeId]),
        revision: u64,
    ) {
        debug_assert!(given.iter().all(|id| self.by_id(*id).is_none()));
        let mut loader = Loader::new(self, bag, view);
        for (number, row) in branch.rows().iter().enumerate() {
            let given = given.get(number);
            let node = Loaded {
                id: given.copied().unwrap_or(first.plus(number as u64)),
                label: row.label.clone(),
                value: row.value.clone(),
                extra: extra(row.attributes.clone().without_nulls(), row.resolver.clone()),
                revision,
            };
            loader.push(self, usize::from(row.depth), node);
        }
        loader.finish(self);
    }

    pub(crate) fn shown(&self, at: u32, view: View) -> Shown {
        match self.slot(at).held(view) {
            Held::Scalar(value) => Shown::Scalar(value.clone()),
            Held::Bag(_) => Shown::Branch {
                nodes: match view {
                    View::Stored => self.nodes_in(at),
                    View::Shown => Cursor::new(self, at, view).count() as u64,
                },
            },
        }
    }

    pub(crate) fn branch_of(&self, at: u32, view: View) -> Branch {
        self.branch_without(at, view, |_, slot| {
            view == View::Stored && slot.is_overlay()
        })
    }

    /// Returns the content of an overlay, excluding nested overlays. The nodes in `kept` belong to this overlay.
    pub(crate) fn shown_branch(&self, at: u32, kept: &[u32]) -> Branch {
        self.branch_without(at, View::Shown, |at, slot| {
            (slot.id().is_way() || slot.id().is_lone_overlay()) && !kept.contains(&at)
        })
    }

    fn branch_without(
        &self,
        at: u32,
        view: View,
        is_left_out: impl Fn(u32, SlotRef<'_>) -> bool,
    ) -> Branch {
        let mut builder = BranchBuilder::new();
        let mut skip_below = None;
        for (depth, at) in Cursor::new(self, at, view) {
            let slot = self.slot(at);
            if skip_below.is_some_and(|above| depth > above) {
                continue;
            }
            skip_below = is_left_out(at, slot).then_some(depth);
            if skip_below.is_some() {
                continue;
            }
            let pushed = builder.push(Row {
                depth,
                label: slot.label().clone(),
                value: slot.held(view).scalar().cloned(),
                attributes: slot.attributes().clone(),
                resolver: slot.resolver().cloned(),
            });
            // Rows from a tree are always well formed, so only the branch's size limit can fail. The branch
            // is then truncated.
            if pushed.is_err() {
                break;
            }
        }
        builder.finish()
    }

    /// Whether the content of a node is this branch.
    pub(crate) fn holds_branch(&self, at: u32, view: View, branch: &Branch) -> bool {
        if self.children(at, view).is_none() {
            return false;
        }
        let mut rows = branch.rows().iter();
        for (depth, at) in Cursor::new(self, at, view) {
            let slot = self.slot(at);
            let is_same = rows.next().is_some_and(|row| {
                row.depth == depth
                    && row.label == *slot.label()
                    && row.value.as_ref() == slot.held(view).scalar()
                    && row.attributes == *slot.attributes()
                    && row.resolver.as_ref() == slot.resolver()
            });
            if !is_same {
                return false;
            }
        }
        rows.next().is_none()
    }

    pub(crate) fn nodes_in(&self, at: u32) -> u64 {
        if at == ROOT_SLOT {
            return self.node_count();
        }
        Cursor::new(self, at, View::Stored).count() as u64
    }
}
