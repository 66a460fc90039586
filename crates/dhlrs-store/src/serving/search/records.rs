//! The bag nodes that match a pattern, indexed by their position in tree order or list order.

use std::ops::Range;

use dhlrs_bag::{BagNode, NodeId, Tree, marks};
use dhlrs_path::{Path, Pattern, PatternStep};

pub(super) enum Records<'a> {
    /// The usual pattern, `bag.*`, needs no walk.
    Children(BagNode<'a>),
    Listed(Vec<BagNode<'a>>),
}

/// Returns the bag of a pattern `BAG.*`.
pub(super) fn bag_of(pattern: &Pattern) -> Option<Path<'_>> {
    let prefix = pattern.literal_prefix();
    let mut rest = pattern.steps().skip(prefix.depth());
    matches!((rest.next(), rest.next()), (Some(PatternStep::Any), None)).then_some(prefix)
}

impl<'a> Records<'a> {
    pub(super) fn at(tree: &'a Tree, pattern: &'a Pattern) -> Self {
        match bag_of(pattern).and_then(|path| tree.node(&path)) {
            Some(bag) => Self::Children(bag),
            None => Self::Listed(tree.query(pattern).collect()),
        }
    }

    pub(super) fn len(&self) -> usize {
        match self {
            Self::Children(bag) => bag.len() as usize,
            Self::Listed(all) => all.len(),
        }
    }

    pub(super) fn get(&self, place: usize) -> Option<BagNode<'a>> {
        match self {
            Self::Children(bag) => marks::child_at(*bag, place.try_into().ok()?),
            Self::Listed(all) => all.get(place).copied(),
        }
    }

    /// Returns the record with this label. Works only if the records are the children of one bag.
    pub(super) fn child(&self, label: &str) -> Option<BagNode<'a>> {
        match self {
            Self::Children(bag) => bag.child(label),
            Self::Listed(_) => None,
        }
    }

    pub(super) fn all(&self) -> Box<dyn Iterator<Item = BagNode<'a>> + '_> {
        match self {
            Self::Children(bag) => Box::new(marks::children(*bag)),
            Self::Listed(all) => Box::new(all.iter().copied()),
        }
    }

    pub(super) fn between(
        &self,
        mut places: Range<usize>,
        is_descending: bool,
    ) -> impl Iterator<Item = BagNode<'a>> {
        std::iter::from_fn(move || {
            self.get(if is_descending {
                places.next_back()
            } else {
                places.next()
            }?)
        })
    }

    pub(super) fn place_of(&self, tree: &Tree, id: NodeId) -> Option<usize> {
        let node = tree.node_by_id(id)?;
        match self {
            Self::Children(bag) => {
                (node.parent()?.id() == bag.id()).then(|| marks::index_of(node) as usize)
            }
            Self::Listed(all) => all.iter().position(|other| other.id() == id),
        }
    }
}
