//! Narrows a save with a base to the fields that the form has changed, so that the other fields cost nothing.

use dhlrs_bag::document::{Document, Members};
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{BagNode, Text};

use crate::base::by_key;
use crate::label_of;

pub(crate) struct ChangedFields<'a> {
    record: BagNode<'a>,
    pub(crate) base: Document,
    pub(crate) saved: Document,
    /// The stored bag nodes of the changed fields, in tree order.
    pub(crate) nodes: Vec<BagNode<'a>>,
    /// The last stored field that is unchanged. New fields are placed after it.
    pub(crate) last_other: BagNode<'a>,
}

impl<'a> ChangedFields<'a> {
    /// `None`: the save may affect the record as a whole, such as its shape or its variant.
    pub(crate) fn new(record: BagNode<'a>, base: &Document, saved: &Document) -> Option<Self> {
        let (Document::Object(base), Document::Object(saved)) = (base, saved) else {
            return None;
        };
        let [old, new] = [base, saved].map(|members| by_key(members));
        let is_plain = saved.typing.is_none()
            && [&old, &new]
                .iter()
                .all(|keys| !keys.contains_key(&Text::new(marks::FILE)));
        if !is_plain || !is_plain_object(record) {
            return None;
        }
        let [base, saved] = [base, saved].map(|members| {
            let changed = members
                .iter()
                .filter(|(key, _)| old.get(key) != new.get(key));
            changed.cloned().collect::<Members>()
        });
        let mut nodes = Vec::new();
        for (key, _) in base.iter().chain(&saved) {
            match record.child(&label_of(key)) {
                Some(node) if node.is_overlay() || key_of(node) != key.as_str() => return None,
                node => nodes.extend(node),
            }
        }
        nodes.sort_by_cached_key(BagNode::index);
        nodes.dedup_by_key(|node| node.id());
        let is_other = |node: &BagNode<'_>| {
            let found = nodes.binary_search_by_key(&node.index(), BagNode::index);
            found.is_err() && !node.is_overlay()
        };
        let last_other = (1..)
            .map_while(|from_end: i64| marks::child_at(record, -from_end))
            .find(is_other)?;
        Some(Self {
            record,
            base: Document::Object(base),
            saved: Document::Object(saved),
            nodes,
            last_other,
        })
    }

    /// Returns the stored versions of the changed fields.
    pub(crate) fn stored(&self) -> Document {
        let member = |node: &BagNode<'_>| (Text::new(key_of(*node)), Document::of(*node));
        Document::Object(self.nodes.iter().map(member).collect())
    }

    pub(crate) fn are_in(&self, bag: BagNode<'_>) -> bool {
        bag.id() == self.record.id()
    }
}

/// Returns the children of a bag that a document stands for. The bag may belong to a later version of the tree.
pub(crate) fn compared_children<'a>(
    bag: BagNode<'a>,
    changed: Option<&ChangedFields<'_>>,
) -> Vec<BagNode<'a>> {
    match changed.filter(|changed| changed.are_in(bag)) {
        Some(changed) => {
            let nodes = changed.nodes.iter();
            nodes.filter_map(|node| bag.child(node.label())).collect()
        }
        None => bag.children().collect(),
    }
}

/// Whether the bag node reads as an object, and already has the marks that a save gives it.
fn is_plain_object(record: BagNode<'_>) -> bool {
    let has_shape = match record.attribute(marks::SHAPE) {
        Some(_) => Shape::of(record.attributes()) == Some(Shape::Object),
        None => record.child("0").is_none(),
    };
    has_shape
        && record.resolver().is_none()
        && record.attribute(marks::NUMBERS).is_none()
        && record.child(marks::FILE).is_none()
}

fn key_of(node: BagNode<'_>) -> &str {
    marks::key_of(node.label(), node.attributes())
}
