//! The reserved attributes by which a tree keeps the shape of a JSON document. `docs/reference/documents.md` has the rules.

use std::cmp::Ordering;

use crate::{Attributes, BagNode, LIST_ITEMS_MAX, Value};

/// The attribute of a bag that names its [`Shape`].
pub const SHAPE: &str = "_json";
/// The attribute that has a key which cannot be a label.
pub const KEY: &str = "_key";
/// The start of the label of such a key. After a rename, the attribute no longer counts.
pub const KEY_LABEL: &str = "_key:";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// It counts only while each label [is that of an item](is_item).
    List,
    Object,
}

impl Shape {
    pub fn of(attributes: &Attributes) -> Option<Self> {
        let name = attributes.get(SHAPE)?.as_text()?;
        [Self::List, Self::Object]
            .into_iter()
            .find(|shape| shape.name() == name)
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::List => "list",
            Self::Object => "object",
        }
    }
}

/// The key of a bag node in its object.
pub fn key_of<'a>(label: &'a str, attributes: &'a Attributes) -> &'a str {
    match label.starts_with(KEY_LABEL) {
        true => attributes
            .get(KEY)
            .and_then(Value::as_text)
            .unwrap_or(label),
        false => label,
    }
}

/// Whether the label is a number without leading zeros.
pub fn is_number(label: &str) -> bool {
    label.bytes().all(|byte| byte.is_ascii_digit()) && (label.len() == 1 || !label.starts_with('0'))
}

/// Whether the label is a number, or has the form of those of `append`.
pub fn is_item(label: &str) -> bool {
    let fits = |(at, byte)| match at {
        8 | 13 | 18 | 23 => byte == b'-',
        _ => matches!(byte, b'0'..=b'9' | b'a'..=b'f'),
    };
    is_number(label) || label.len() == 36 && label.bytes().enumerate().all(fits)
}

/// Numbers by their value, then all other labels by their bytes.
pub fn label_order(a: &str, b: &str) -> Ordering {
    let rank = |label: &str| {
        if is_number(label) {
            label.len()
        } else {
            usize::MAX
        }
    };
    (rank(a), a).cmp(&(rank(b), b))
}

/// The items of a bag whose mark of a list counts, in order. O(n log n).
pub fn marked_items(bag: BagNode<'_>) -> Option<Vec<BagNode<'_>>> {
    let is_marked = bag.is_bag() && Shape::of(bag.attributes()) == Some(Shape::List);
    (is_marked && bag.children().all(|child| is_item(child.label()))).then(|| {
        let mut items = Vec::from_iter(bag.children());
        items.sort_by(|a, b| label_order(a.label(), b.label()));
        items
    })
}

/// The child at a place of the JSON, which can differ from its place in the bag. Below 0, it counts from the end.
pub fn child_at(bag: BagNode<'_>, index: i64) -> Option<BagNode<'_>> {
    let child = bag.child_at(index)?;
    marked_items(bag).map_or(Some(child), |items| {
        items.get(child.index() as usize).copied()
    })
}

/// The items of a bag that is a list in JSON, by its mark or by its labels.
pub fn items(bag: BagNode<'_>) -> Option<Vec<BagNode<'_>>> {
    if Shape::of(bag.attributes()).is_some() {
        return marked_items(bag);
    }
    let is_inner = |child: BagNode<'_>| child.value().is_none_or(|value| value.as_list().is_some());
    let is_list =
        is_numbered(bag) && (bag.len() > LIST_ITEMS_MAX as u64 || bag.children().any(is_inner));
    is_list.then(|| bag.children().collect())
}

/// Whether the bag has children, and their labels are 0, 1, 2 …
pub(crate) fn is_numbered(bag: BagNode<'_>) -> bool {
    !bag.is_empty()
        && (0_u64..)
            .zip(bag.children())
            .all(|(at, child)| child.label().as_str() == at.to_string())
}
