//! Pairs each stored bag node with the writer's view of that bag node.
//!
//! A writer that uses a Rust type sees only the fields of that type, converted to the field types. A collection such as
//! `HashSet` also reorders the items.

use std::collections::BTreeMap;

use dhlrs_bag::document::Document;
use dhlrs_bag::{BagNode, NodeId, marks};

use crate::{files, item_matcher, label_of};

/// The writer's view of each bag node. A bag node without an entry is unknown to the writer.
pub(crate) type Seen<'a> = BTreeMap<NodeId, &'a Document>;

/// Whether a reader of JSON sees exactly this document in the bag node.
pub(crate) fn reads_as(node: BagNode<'_>, document: &Document) -> bool {
    match (node.value(), document) {
        _ if files::is_file(node) => files::describes(document, node),
        (Some(value), Document::Scalar(scalar)) => value == scalar,
        (Some(value), Document::List(_)) => Document::of_value(value) == *document,
        (None, Document::List(items)) if node.len() == items.len() as u64 => marks::items(node)
            .is_some_and(|nodes| {
                nodes
                    .into_iter()
                    .zip(items)
                    .all(|(node, item)| is_opaque(node) || reads_as(node, item))
            }),
        (None, Document::Object(members)) if node.len() == members.len() as u64 => {
            node.children().zip(members).all(|(child, (key, member))| {
                marks::key_of(child.label(), child.attributes()) == key.as_str()
                    && (is_opaque(child) || reads_as(child, member))
            }) && marks::items(node).is_none()
        }
        _ => false,
    }
}

/// Whether only a reader sees the result of the bag node's resolver, so that any part of a document may be that result.
pub(crate) fn is_opaque(node: BagNode<'_>) -> bool {
    node.resolver()
        .is_some_and(|resolver| resolver.read_only || node.is_overlay())
}

/// Pairs bag nodes with the parts of `document`.
pub(crate) fn pair<'a>(top: BagNode<'_>, document: &'a Document) -> Seen<'a> {
    let mut seen = Seen::new();
    let mut left = vec![(top, document)];
    while let Some((node, document)) = left.pop() {
        seen.insert(node.id(), document);
        match document {
            Document::Object(members) => left.extend(
                members
                    .iter()
                    .filter_map(|(key, member)| Some((node.child(&label_of(key))?, member))),
            ),
            Document::List(items) if node.is_bag() => left.extend(pair_items(node, items)),
            _ => {}
        }
    }
    seen
}

fn pair_items<'n, 'a>(
    list: BagNode<'n>,
    items: &'a [Document],
) -> Vec<(BagNode<'n>, &'a Document)> {
    let nodes = Vec::from_iter(marks::children(list));
    let by_place = nodes.iter().copied().zip(items);
    if nodes.len() == items.len() && by_place.clone().all(|(node, item)| agrees(node, item)) {
        return by_place.collect();
    }
    let stored = Vec::from_iter(
        nodes
            .iter()
            .map(|node| files::undescribed(&Document::of(*node))),
    );
    let item_matcher::Pairing {
        mut sources,
        in_place,
        ..
    } = item_matcher::pair(&Vec::from_iter(&stored), items);
    // The items were read from this list, so none of them is new.
    in_place
        .into_iter()
        .for_each(|(from, to)| sources[to] = Some(from));
    let pairs = sources.into_iter().zip(items);
    pairs
        .filter_map(|(from, item)| Some((nodes[from?], item)))
        .collect()
}

/// Returns whether all scalars present in both `node` and `document` print identically. Lists are ignored.
fn agrees(node: BagNode<'_>, document: &Document) -> bool {
    match (node.value(), document) {
        (Some(stored), Document::Scalar(value)) => {
            stored == value
                || stored.to_string().trim_end_matches(".0")
                    == value.to_string().trim_end_matches(".0")
        }
        (None, Document::Object(members)) => members
            .iter()
            .all(|(key, member)| node.child(key).is_none_or(|child| agrees(child, member))),
        _ => true,
    }
}
