//! The bag nodes that match a pattern, indexed by their position in tree order or list order.

use std::ops::Range;

use dhlrs_bag::{BagNode, NodeId, Tree, marks};
use dhlrs_path::{Path, Pattern, PatternStep};

pub enum Records<'a> {
    /// The usual pattern, `bag.*`, needs no walk.
    Children(BagNode<'a>),
    Listed(Vec<BagNode<'a>>),
}

/// Returns the bag of a pattern `BAG.*`.
pub(crate) fn bag_of(pattern: &Pattern) -> Option<Path<'_>> {
    let prefix = pattern.literal_prefix();
    let mut rest = pattern.steps().skip(prefix.depth());
    matches!((rest.next(), rest.next()), (Some(PatternStep::Any), None)).then_some(prefix)
}

impl<'a> Records<'a> {
    pub fn at(tree: &'a Tree, pattern: &'a Pattern) -> Self {
        match bag_of(pattern).and_then(|path| tree.node(&path)) {
            Some(bag) => Self::Children(bag),
            None => Self::Listed(tree.query(pattern).collect()),
        }
    }

    pub fn len(&self) -> usize {
        match self {
            Self::Children(bag) => bag.len() as usize,
            Self::Listed(all) => all.len(),
        }
    }

    pub fn get(&self, place: usize) -> Option<BagNode<'a>> {
        match self {
            Self::Children(bag) => marks::child_at(*bag, place.try_into().ok()?),
            Self::Listed(all) => all.get(place).copied(),
        }
    }

    /// Returns the record with this label. Works only if the records are the children of one bag.
    pub fn child(&self, label: &str) -> Option<BagNode<'a>> {
        match self {
            Self::Children(bag) => bag.child(label),
            Self::Listed(_) => None,
        }
    }

    pub fn all(&self) -> Box<dyn Iterator<Item = BagNode<'a>> + '_> {
        match self {
            Self::Children(bag) => Box::new(marks::children(*bag)),
            Self::Listed(all) => Box::new(all.iter().copied()),
        }
    }

    pub(crate) fn between(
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

    pub(crate) fn place_of(&self, tree: &Tree, id: NodeId) -> Option<usize> {
        let node = tree.node_by_id(id)?;
        match self {
            Self::Children(bag) => {
                (node.parent()?.id() == bag.id()).then(|| marks::index_of(node) as usize)
            }
            Self::Listed(all) => all.iter().position(|other| other.id() == id),
        }
    }
}
