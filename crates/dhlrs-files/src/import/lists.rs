//! Replaces the stored lists with those of an XML or typed file. Such a file has its own labels, so a merge alone would
//! mix the items.

use std::collections::BTreeSet;

use dhlrs_bag::{Attributes, BagNode, Branch, Edit, Position, Value, marks};
use dhlrs_path::ParsePathError;

use crate::export::ROOT_NAME;

/// Collects the edits that empty each list of `ours` that `theirs` has too. With `is_xml`, the elements with one name are
/// a list. The depth of a tree bounds the recursion.
pub(super) fn empty_shared_lists(
    ours: BagNode<'_>,
    theirs: BagNode<'_>,
    is_xml: bool,
    edits: &mut Vec<Edit>,
) -> Result<(), ParsePathError> {
    if is_list(ours) && is_list(theirs) {
        let path = ours.path();
        let unmarked =
            [marks::SHAPE, marks::NUMBERS].map(|name| marks::attribute(name, Value::Null));
        let attributes = unmarked.into_iter().flatten().collect();
        edits.push(match (ours.is_bag(), theirs.is_bag()) {
            (true, true) => Edit::Clear { path: path.clone() },
            (false, true) => Edit::set(path.clone(), Branch::new()),
            (_, false) => Edit::set(path.clone(), Value::Null),
        });
        edits.push(Edit::SetAttributes { path, attributes });
        return Ok(());
    }
    // Without the attribute, `phone_2` alone is a field of its own.
    let proves_series =
        |node: &BagNode<'_>| node.attribute(ROOT_NAME).is_some() || node.label().ends_with("_1");
    let children = ours.children().chain(theirs.children());
    let children = children.take_while(|_| is_xml).filter(proves_series);
    let mut repeated = BTreeSet::from_iter(children.filter_map(series_of));
    repeated.retain(|name| ours.is_bag() && theirs.child(name).is_some());
    let is_item = |node: BagNode<'_>| repeated.contains(series_of(node).unwrap_or(node.label()));
    for child in ours.children() {
        if is_item(child) {
            edits.push(Edit::Remove { path: child.path() });
        } else if let Some(other) = theirs.child(child.label()) {
            empty_shared_lists(child, other, is_xml, edits)?;
        }
    }
    // A merge would add the items after all other elements, so nulls hold their places.
    for other in theirs.children().take_while(|_| !repeated.is_empty()) {
        let path = ours.path().child(other.label())?;
        edits.push(match ours.child(other.label()) {
            Some(child) if !is_item(child) => Edit::Move {
                to: path.clone(),
                path,
                position: Some(Position::Last),
            },
            _ => Edit::set(path, Value::Null),
        });
    }
    Ok(())
}

/// Returns `a` for the label `a_2` of a repeated element `a`. Without the attribute that names the element, `a` must be a
/// sibling.
pub(super) fn repeated_name<'a>(
    label: &'a str,
    attributes: &Attributes,
    is_sibling: impl FnOnce(&str) -> bool,
) -> Option<&'a str> {
    let (name, number) = label.rsplit_once('_')?;
    if !marks::is_number(number) || number.starts_with('0') {
        return None;
    }
    let tag = attributes.get(ROOT_NAME).and_then(Value::as_text);
    tag.map_or_else(|| is_sibling(name), |tag| tag == name)
        .then_some(name)
}

fn series_of(node: BagNode<'_>) -> Option<&str> {
    let is_sibling = |name: &str| node.parent().is_some_and(|bag| bag.child(name).is_some());
    repeated_name(node.label(), node.attributes(), is_sibling)
}

fn is_list(node: BagNode<'_>) -> bool {
    node.value().map_or_else(
        || marks::items(node).is_some(),
        |value| value.as_list().is_some(),
    )
}
