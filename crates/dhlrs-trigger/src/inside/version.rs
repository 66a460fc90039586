//! The tree on one side of a revision.
//!
//! A snapshot makes the next write copy each page that it touches. So a revision that changes one small branch keeps only the rows
//! of that branch, and a commit group of such revisions needs just the snapshot that it publishes.
//!
//! The snapshots around a commit group cannot replace the rows, because two of its revisions may touch one branch.

use std::sync::{Arc, OnceLock};

use dhlrs_bag::{Bag, BagNode, ImageCounters, ImageRow, Snapshot, Tree};

/// The maximum number of descendants of a branch that is kept as rows.
const COPIED_NODES_MAX: usize = 64;

#[derive(Debug, Clone)]
pub(crate) enum Version {
    Whole(Snapshot),
    Branch(Arc<CopiedBranch>),
}

#[derive(Debug)]
pub(crate) struct CopiedBranch {
    /// The ancestors of the branch, and then the branch, in pre-order.
    pub(super) rows: Vec<ImageRow>,
    /// The tree of the rows, which is built when a subscriber first needs it.
    tree: OnceLock<Option<Snapshot>>,
}

impl Version {
    /// Copies the branch at `top`, if it is small. `None` as `top`: the tree has no such branch.
    pub(crate) fn of_branch(tree: &Tree, top: Option<BagNode<'_>>) -> Option<Self> {
        let Some(top) = top else {
            return Some(Self::of_rows(vec![row(tree.root(), 0)]));
        };
        let children = usize::try_from(top.stored_len())
            .ok()
            .filter(|children| *children <= COPIED_NODES_MAX)?;
        let depth = top.ancestors().count();
        let mut rows = Vec::with_capacity(depth + 1 + children);
        let upwards = [top].into_iter().chain(top.ancestors());
        rows.extend(
            upwards
                .zip((0..=depth as u16).rev())
                .map(|(node, depth)| row(node, depth)),
        );
        rows.reverse();
        let mut below = top.stored_walk();
        let copied = below.by_ref().take(COPIED_NODES_MAX);
        rows.extend(copied.map(|visited| row(visited.node, depth as u16 + 1 + visited.depth)));
        below.next().is_none().then(|| Self::of_rows(rows))
    }

    fn of_rows(rows: Vec<ImageRow>) -> Self {
        let tree = OnceLock::new();
        Self::Branch(Arc::new(CopiedBranch { rows, tree }))
    }

    /// `None`: the rows do not form a tree.
    pub(crate) fn tree(&self) -> Option<&Snapshot> {
        match self {
            Self::Whole(tree) => Some(tree),
            Self::Branch(branch) => branch
                .tree
                .get_or_init(|| tree_of(branch.rows.clone()))
                .as_ref(),
        }
    }
}

pub(super) fn row(node: BagNode<'_>, depth: u16) -> ImageRow {
    ImageRow {
        depth,
        id: node.id(),
        label: (depth > 0).then(|| node.label().clone()),
        value: node.stored_value().cloned(),
        attributes: node.attributes().clone(),
        resolver: None,
        revision: 0,
    }
}

pub(super) fn tree_of(rows: Vec<ImageRow>) -> Option<Snapshot> {
    let counters = ImageCounters {
        revision: 0,
        next_id: u64::MAX,
    };
    Some(Bag::restore(counters, rows).ok()?.snapshot())
}
