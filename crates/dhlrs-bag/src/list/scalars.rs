//! Reads inside a list of scalars, which is stored as one value.
//!
//! Its items show the labels that they get when a write converts the list to a bag. So a path from a query stays valid.

use dhlrs_path::{Path, Pattern, PatternStep, Step};

use super::labels::{HASH_BITS, first_label_bits};
use super::numbers::position;
use crate::marks::{self, Shape};
use crate::{Bag, BagNode, Branch, Content, Row, Snapshot, Tree, Value};

/// The maximum number of items that one query may expand from lists of scalars.
pub const EXPANDED_ITEMS_MAX: usize = 1 << 20;

/// The error for a pattern that looks into more than [`EXPANDED_ITEMS_MAX`] items of lists of scalars.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooManyItems;

/// Returns the index and the value of the item that a step selects in a list of scalars, by position or by label.
pub fn scalar_item<'a>(list: &'a Value, step: &Step<'_>) -> Option<(usize, &'a Value)> {
    let items = list.as_list()?;
    let index = match step {
        Step::Index(index) if *index < 0 => index.checked_add(items.len().try_into().ok()?)?,
        Step::Index(index) => *index,
        Step::Label(label) if marks::is_number(label) => position(label)?,
        Step::Label(label) => {
            let index = index_in(label)?;
            return items
                .get(index)
                .filter(|item| is_label_of(label, item))
                .map(|item| (index, item));
        }
        _ => return None,
    };
    let index = usize::try_from(index).ok()?;
    Some((index, items.get(index)?))
}

/// Whether an item with this value gets this label when its list of scalars becomes a bag.
pub fn is_label_of(label: &str, item: &Value) -> bool {
    index_in(label).is_some_and(|index| marks::scalar_label(index, item).as_str() == label)
}

fn index_in(label: &str) -> Option<usize> {
    (first_label_bits(label)? >> HASH_BITS).try_into().ok()
}

/// Returns the list of scalars in which a path selects an item, and that item.
pub fn scalar_at<'a>(tree: &'a Tree, path: &Path<'_>) -> Option<(BagNode<'a>, &'a Value)> {
    let list = tree.node(&path.head(path.depth().checked_sub(1)?))?;
    Some((list, scalar_item(list.value()?, &path.last()?)?.1))
}

/// Returns a copy of the tree in which the lists of scalars that a pattern looks into show their items as overlays.
/// Only the pattern's last step looks into such a list, and `**` does not. `None`: the pattern looks into none.
///
/// # Errors
///
/// The lists have more than [`EXPANDED_ITEMS_MAX`] items in total.
pub fn expanded(tree: &Tree, pattern: &Pattern) -> Result<Option<Snapshot>, TooManyItems> {
    let Some(parents) = parents_of_items(pattern) else {
        return Ok(None);
    };
    let mut copy = None;
    let mut left = EXPANDED_ITEMS_MAX;
    for list in tree.query(&parents) {
        let Some(items) = list.value().and_then(Value::as_list) else {
            continue;
        };
        left = left.checked_sub(items.len()).ok_or(TooManyItems)?;
        let copy = copy.get_or_insert_with(|| Bag::of(tree.clone()));
        // A path that is too long for a label has no items.
        if copy
            .set_overlay(&list.path(), scalar_rows(items).map(Content::Branch))
            .is_ok()
        {
            let mark = marks::attribute(marks::SHAPE, Shape::List.name());
            copy.tree_mut().edit(list.at, |slot| {
                slot.edit_extra(|extra| extra.attributes.merge(&mark))
            });
        }
    }
    Ok(copy.map(|copy| copy.snapshot()))
}

/// Returns the items of a list of scalars as the children of a bag.
pub fn scalar_rows(items: &[Value]) -> Option<Branch> {
    let row = |(index, item): (usize, &Value)| {
        Row::value(0, marks::scalar_label(index, item), item.clone())
    };
    Branch::from_rows(items.iter().enumerate().map(row)).ok()
}

/// Returns the pattern without its last step, if that step can select an item.
fn parents_of_items(pattern: &Pattern) -> Option<Pattern> {
    match pattern.steps().last()? {
        PatternStep::Any => {}
        PatternStep::Label(label) if marks::is_item(&label) => {}
        _ => return None,
    }
    let mut steps = Vec::from_iter(pattern.step_texts());
    steps.pop();
    steps.join(".").parse().ok()
}

impl std::fmt::Display for TooManyItems {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "the pattern looks into lists of scalars with more than {EXPANDED_ITEMS_MAX} items in total: narrow it, or read the lists whole"
        )
    }
}

impl std::error::Error for TooManyItems {}
