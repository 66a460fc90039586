//! The reserved attributes that preserve the structure of a JSON document in a tree. See `docs/reference/documents.md`
//! for the rules.

use std::cmp::Ordering;

use dhlrs_path::Path;

pub use crate::list::Rank;
pub use crate::list::labels::{is_first_label, scalar_label, short_label};
pub use crate::list::numbers::{
    ambiguous_number, by_number, by_numbers, by_numbers_below, child, has_positions, list_along,
};
pub use crate::list::scalars::{
    EXPANDED_ITEMS_MAX, TooManyItems, expanded, is_label_of, scalar_at, scalar_item, scalar_rows,
};
pub use crate::query::NumberedPattern;
use crate::{Attributes, BagNode, LIST_ITEMS_MAX, Name, Value, slot::View, walk::Open};

/// The attribute that specifies a bag's [`Shape`].
pub const SHAPE: &str = "_json";
/// The attribute that stores a JSON key if the key is not a valid label.
pub const KEY: &str = "_key";
/// The label prefix of a node whose key is stored in `KEY`. If a rename removes the prefix, the attribute is ignored.
pub const KEY_LABEL: &str = "_key:";
/// The attribute that stores a list item's [`Rank`], together with the label for which the rank was written.
pub const POSITION: &str = "_pos";
/// An attribute that earlier releases stored on lists. It has no effect.
pub const NUMBERS: &str = "_numbers";
/// The attributes that describe the structure of a document rather than its data.
pub const ALL: [&str; 4] = [SHAPE, KEY, POSITION, NUMBERS];

/// Returns an attribute map that writes one reserved attribute. A Null value removes the attribute.
pub fn attribute(name: &'static str, value: impl Into<Value>) -> Attributes {
    Name::new(name)
        .map(|name| (name, value.into()))
        .into_iter()
        .collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Shape {
    /// The bag is a list. This applies only while every child has [a valid item label](is_item).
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

/// The only key of an object that describes an attachment.
pub const FILE: &str = "$file";

/// The attribute with the hash of an attachment.
pub const BLOB: &str = "blob";
/// The attributes that describe an attachment.
pub const FILE_ATTRIBUTES: [&str; 4] = [BLOB, "size", "mime", "file"];

/// Returns the hash of the attachment that a bag node represents. `None`: the node has no attachment, or also has content.
pub fn file_hash(node: BagNode<'_>) -> Option<&Value> {
    node.value().filter(|value| value.is_null())?;
    node.attribute(BLOB)
}

/// Returns the description of the attachment that a bag node represents, in the cases of [`file_hash`].
pub fn file_fields(
    value: Option<&Value>,
    attributes: &Attributes,
) -> Option<[(&'static str, Value); 4]> {
    attributes
        .get(BLOB)
        .filter(|_| value == Some(&Value::Null))?;
    let fields = [
        ("name", "file"),
        ("type", "mime"),
        ("size", "size"),
        ("hash", BLOB),
    ];
    Some(fields.map(|(field, name)| (field, attributes.get(name).cloned().unwrap_or_default())))
}

/// Returns the key of a bag node in its object.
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

/// Returns whether the label is a valid item label: a number, the label of an item of a first list, or a UUID.
pub fn is_item(label: &str) -> bool {
    let fits = |(at, byte)| match at {
        8 | 13 | 18 | 23 => byte == b'-',
        _ => matches!(byte, b'0'..=b'9' | b'a'..=b'f'),
    };
    is_number(label)
        || is_first_label(label)
        || label.len() == 36 && label.bytes().enumerate().all(fits)
}

/// Compares labels. Numeric labels sort first, by value; all other labels follow in byte order.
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

pub fn rank(item: BagNode<'_>) -> Rank {
    Rank::of(item.label(), item.attributes())
}

/// Whether the bag is marked as a list, and all its children have valid item labels.
pub fn is_marked_list(bag: BagNode<'_>) -> bool {
    bag.tree.is_marked_list(bag.at, View::Shown)
}

/// Returns the children of any bag in the order in which they appear in JSON.
pub fn children(bag: BagNode<'_>) -> impl Iterator<Item = BagNode<'_>> {
    let mut open = Open::in_list_order(bag.tree, bag.at, View::Shown, 0);
    std::iter::from_fn(move || Some(bag.tree.seen(open.next(bag.tree)?)))
}

/// Returns the child that `#index` refers to. An index below 0 counts from the end.
pub fn child_at(bag: BagNode<'_>, index: i64) -> Option<BagNode<'_>> {
    Some(bag.tree.seen(bag.tree.item_at(bag.at, View::Shown, index)?))
}

/// The inverse of [`child_at`].
pub fn index_of(child: BagNode<'_>) -> u64 {
    child.tree.index_of_item(child.at)
}

/// Returns the path with one step replaced by a label. `None`: the path would be too long.
pub fn with_label(path: &Path<'_>, depth: usize, label: &str) -> Option<Path<'static>> {
    let rest = path.as_str().get(path.head(depth + 1).as_str().len()..)?;
    format!("{}{rest}", path.head(depth).child(label).ok()?)
        .parse()
        .ok()
}

/// Returns the bag's items if the bag appears as a list in JSON, because of either a list marker or numeric labels.
pub fn items(bag: BagNode<'_>) -> Option<Vec<BagNode<'_>>> {
    if Shape::of(bag.attributes()).is_some() {
        return is_marked_list(bag).then(|| children(bag).collect());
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
