//! All conflicts of a branch.

use std::collections::BTreeMap;

use dhlrs_bag::{BagNode, Tree, marks};
use dhlrs_feed::Cell;
use dhlrs_path::Path;
use dhlrs_policy::Sibling;

use crate::tree::pages::IS_EAGER;
use crate::tree::shares::sibling;
use crate::{ConflictKind, NodeConflict, Reducer};

const SHORT_PASS_NODES_MAX: u64 = if IS_EAGER { 1 } else { 16 * 1024 };

impl Reducer {
    /// Returns the conflicts at and below a path of the shown tree in document order, and then its removed records.
    /// O(bag nodes below the path + removed records with conflicts).
    #[doc(hidden)]
    #[must_use]
    pub fn conflicts_below(
        &self,
        tree: &Tree,
        path: &Path<'_>,
    ) -> Vec<(Path<'static>, NodeConflict)> {
        let Some(top) = tree.stored_node(path) else {
            return self.overruled_near(path);
        };
        let mut conflicts = Vec::new();
        // A long pass continues on a copy, whose pages it can pack again.
        let mut copy: Option<Self> = None;
        for (node, count) in std::iter::once(top)
            .chain(top.stored_walk().map(|visited| visited.node))
            .zip(0..)
        {
            if count >= SHORT_PASS_NODES_MAX {
                copy.get_or_insert_with(|| self.snapshot_of_tree())
                    .head
                    .tree
                    .nodes
                    .pages
                    .pack_surplus();
            }
            let reducer = copy.as_ref().unwrap_or(self);
            conflicts.extend(
                reducer
                    .conflicts_of(node.id())
                    .into_iter()
                    .map(|conflict| (node.path(), conflict)),
            );
            if marks::is_marked_list(node) {
                conflicts.extend(reducer.duplicates(node));
            }
        }
        conflicts.extend(self.overruled_near(&top.path()));
        conflicts
    }

    /// Returns the items whose `id` another author has given to an earlier item of the list.
    fn duplicates(&self, list: BagNode<'_>) -> Vec<(Path<'static>, NodeConflict)> {
        let mut writes: BTreeMap<_, Vec<Sibling>> = BTreeMap::new();
        let mut conflicts = Vec::new();
        for item in marks::children(list) {
            let write = item
                .child("id")
                .and_then(|field| self.head.concurrent_writes(field.id(), &Cell::Scalar).pop());
            let Some((rank, id)) = write.filter(|(_, id)| !id.is_null()) else {
                continue;
            };
            let own = sibling(&rank, &id);
            let earlier = writes.entry((id.type_name(), id.to_string())).or_default();
            // If one author repeats an `id`, as in a log of sensors, it is no key in this list.
            if earlier.iter().any(|other| other.author == own.author) {
                return Vec::new();
            }
            if let Some(first) = earlier.first() {
                let mut values = vec![first.clone(), own.clone()];
                values.sort_by_key(|value| value.stamp);
                conflicts.push((
                    item.path(),
                    NodeConflict::new(ConflictKind::Duplicate, values),
                ));
            }
            earlier.push(own);
        }
        conflicts
    }
}
