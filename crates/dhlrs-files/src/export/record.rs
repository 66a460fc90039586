//! Converts a record to the form in which it appears in a table.

use dhlrs_bag::formats::CSV_ROW_BYTES_MAX;
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Label, List, Row, Value};

/// The maximum size of the rows of one record, with their labels and attributes.
pub(crate) const RECORD_BYTES_MAX: usize = 2 * CSV_ROW_BYTES_MAX;

/// Converts the bags that are marked as lists. A list of scalars becomes one value. In any other list, the items are
/// labelled by their positions.
///
/// `rows` are a bag node and its descendants, in the order of a read. The depth of a tree bounds the recursion.
pub(crate) fn by_places(rows: &[Row]) -> Vec<Row> {
    let Some((own, below)) = rows.split_first() else {
        return Vec::new();
    };
    let children = || below.chunk_by(|_, next| next.depth > own.depth + 1);
    let is_list = own.value.is_none()
        && Shape::of(&own.attributes) == Some(Shape::List)
        && children().all(|child| marks::is_item(&child[0].label));
    let mut shown = vec![own.clone()];
    if is_list && let Some(list) = flat(below) {
        shown[0].value = Some(list);
        return shown;
    }
    for (place, child) in children().enumerate() {
        let at = shown.len();
        shown.extend(by_places(child));
        if is_list && let Ok(label) = Label::new(&place.to_string()) {
            shown[at].label = label;
        }
    }
    shown
}

/// Converts list items to a single flat list. `None`: an item is not a scalar, or has a file, which needs a cell of its
/// own.
fn flat(items: &[Row]) -> Option<Value> {
    let scalars = items.iter().map(|item| {
        item.value
            .clone()
            .filter(|_| item.attributes.get("blob").is_none())
    });
    List::new(scalars.collect::<Option<_>>()?)
        .ok()
        .map(Value::List)
}
