//! The tree as the planned edits leave it. Most steps of a write concern different bag nodes, so the edits are applied
//! only when a later step depends on them.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Bound;

use dhlrs_bag::{Bag, Edit, GuardedEdit};
use dhlrs_path::Path;

type Edits<'a> = [(usize, Cow<'a, GuardedEdit>)];

pub(super) struct Fork<'t> {
    tree: Cow<'t, Bag>,
    /// The number of edits that the tree has.
    applied: usize,
    /// The paths at and below which the tree lacks changes.
    outdated: BTreeSet<String>,
    /// The number of edits that are applied, or noted in `outdated`.
    noted: usize,
}

impl<'t> Fork<'t> {
    pub(super) const fn new(tree: &'t Bag) -> Self {
        Self {
            tree: Cow::Borrowed(tree),
            applied: 0,
            outdated: BTreeSet::new(),
            noted: 0,
        }
    }

    pub(super) fn tree(&self) -> &Bag {
        &self.tree
    }

    /// Applies the pending edits. Returns whether there were any.
    pub(super) fn catch_up(&mut self, edits: &Edits<'_>) -> bool {
        let pending = &edits[self.applied..];
        for (_, edit) in pending {
            // The store validates each edit again, and reports its error.
            let _ = self.tree.to_mut().edit(edit.clone().into_owned());
        }
        self.applied = edits.len();
        self.noted = edits.len();
        self.outdated.clear();
        !pending.is_empty()
    }

    /// Applies the pending edits, if one of them may change the bag node at `path`, or one above or below it.
    pub(super) fn catch_up_at(&mut self, path: &Path<'_>, edits: &Edits<'_>) {
        for (_, guarded) in &edits[self.noted..] {
            let own = guarded.edit.path().without_query();
            let scope = match &guarded.edit {
                Edit::Move { .. }
                | Edit::Rename { .. }
                | Edit::Set {
                    overwrite: true, ..
                } => "",
                _ if !own.labels_only() => "",
                _ => own.as_str(),
            };
            self.outdated.insert(scope.to_owned());
        }
        self.noted = edits.len();
        if self.outdated.is_empty() {
            return;
        }
        let path = path.without_query();
        let is_above =
            (0..=path.depth()).any(|depth| self.outdated.contains(path.head(depth).as_str()));
        let prefix = format!("{path}.");
        let mut later = self
            .outdated
            .range::<str, _>((Bound::Included(&*prefix), Bound::Unbounded));
        let is_below = path.is_root() || later.next().is_some_and(|next| next.starts_with(&prefix));
        if is_above || is_below || !path.labels_only() {
            self.catch_up(edits);
        }
    }
}
