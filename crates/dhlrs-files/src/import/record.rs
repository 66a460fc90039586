//! Maps each cell of a table row back to the path in the stored record from which the cell was exported.

use std::collections::BTreeMap;

use dhlrs_bag::{Attributes, Label, Row, Value, marks};
use dhlrs_json::document::Document;
use dhlrs_path::Path;

use super::ImportOptions;
use super::subtree::{Subtree, descendants, is_list};
use crate::export::attachments::file_name;
use crate::export::record::by_places;
use crate::export::table::{LABEL_COLUMN, TableChanges, VALUE_COLUMN, dotted};

/// Returns the record's value, if the record is not a bag, and the rows inside the record.
pub(super) fn nested(
    label: &Label,
    mut cells: Vec<Row>,
    stored: &Subtree,
    options: &ImportOptions,
) -> (Option<Value>, Vec<Row>) {
    let below = stored.below.iter().map(|row| Row {
        depth: row.depth + 1,
        ..row.clone()
    });
    let shown = by_places(&Vec::from_iter(
        [stored.own.clone()].into_iter().chain(below),
    ));
    let is_key = |cell: &Row| {
        options.key.as_deref() == Some(cell.label.as_str())
            || is_column(cell, LABEL_COLUMN)
                && cell
                    .value
                    .as_ref()
                    .is_some_and(|value| value.to_string() == label.as_str())
    };
    if shown[0].value.is_some() {
        let column = cells
            .iter()
            .filter(|cell| is_column(cell, VALUE_COLUMN))
            .max_by_key(|cell| cell.label.len());
        return match column.filter(|own| {
            cells
                .iter()
                .all(|cell| cell == *own || is_key(cell) || is_empty(cell))
        }) {
            Some(cell) => (value(cell, &shown[0], options), Vec::new()),
            None => (None, cells),
        };
    }
    let mut unused = BTreeMap::from_iter(cells.iter().map(|cell| (cell.label.to_string(), cell)));
    let mut rows = Vec::new();
    let mut field: Vec<Label> = Vec::new();
    // One flag for the record and for each bag above the current row. A flag is true if that bag is a list.
    let mut lists = vec![is_list(&stored.own, &stored.below)];
    for member in shown[1..].chunk_by(|_, next| next.depth > 1) {
        let start = rows.len();
        // An empty bag has no column.
        let mut is_named = member.iter().all(|row| row.value.is_none());
        for (at, row) in member.iter().enumerate() {
            lists.truncate(usize::from(row.depth));
            let is_item = lists.last() == Some(&true);
            let has_items = is_list(row, descendants(member, at));
            lists.push(has_items);
            field.truncate(usize::from(row.depth) - 1);
            field.push(row.label.clone());
            let cell = row.value.as_ref().and_then(|_| {
                let escaped = Path::from_labels(&field).ok().map(|path| path.to_string());
                escaped
                    .into_iter()
                    .chain([dotted(&field)])
                    .find_map(|name| {
                        unused
                            .remove(&name)
                            .or_else(|| unused.remove(&*TableChanges::default().guarded(&name)))
                    })
            });
            is_named |= cell.is_some();
            // An item without a column is kept, so that later items keep their positions.
            if cell.is_some() || row.value.is_none() || is_item {
                rows.push(Row {
                    value: cell.map_or_else(|| row.value.clone(), |cell| value(cell, row, options)),
                    attributes: list_mark(has_items),
                    ..Row::bag(row.depth, row.label.clone())
                });
            }
        }
        if !is_named {
            rows.truncate(start);
        }
    }
    let unused = Vec::from_iter(unused.into_keys());
    cells.retain(|cell| {
        !is_key(cell) && !is_empty(cell) && unused.binary_search(&cell.label.to_string()).is_ok()
    });
    // A cell with the name of a bag replaces the bag.
    let members = rows.chunk_by(|_, next| next.depth > 1);
    let kept = members.filter(|member| cells.iter().all(|cell| cell.label != member[0].label));
    (None, kept.flatten().chain(&cells).cloned().collect())
}

/// Returns the attributes that indicate whether a row of a file is a list.
pub(super) fn list_mark(is_list: bool) -> Attributes {
    match is_list {
        true => marks::attribute(marks::SHAPE, marks::Shape::List.name()),
        false => Attributes::new(),
    }
}

/// Returns the stored value if the cell represents it, and otherwise the cell's value. An edited number, boolean or
/// list keeps its type.
fn value(cell: &Row, stored: &Row, options: &ImportOptions) -> Option<Value> {
    let has_type = options
        .column_types
        .iter()
        .any(|(name, _)| name.trim() == cell.label.trim());
    let (Some(Value::Text(text)), Some(old), false) = (&cell.value, &stored.value, has_type) else {
        return cell.value.clone();
    };
    let text = text.as_str();
    if text == TableChanges::default().cell(old, options.decimal_comma)
        || file_name(stored).as_deref() == Some(text)
    {
        return Some(old.clone());
    }
    let number = text.replace(',', ".");
    let edited = match old {
        Value::List(_) => Document::parse(text)
            .ok()
            .and_then(Document::into_value)
            .filter(|list| list.as_list().is_some()),
        Value::Bool(_) => text.parse().ok().map(Value::Bool),
        Value::Decimal(_) => number.parse().ok().map(Value::Decimal),
        Value::Int(_) | Value::Float(_) => dhlrs_bag::formats::number_from_json(&number).ok(),
        _ => None,
    };
    // An export never writes a number as `007` or `1,000`.
    let is_exact = |value: &Value| {
        value.as_list().is_some()
            || text == TableChanges::default().cell(value, options.decimal_comma)
    };
    edited.filter(is_exact).or_else(|| cell.value.clone())
}

/// If the name of a generated column collides with a field name, an export prefixes the column name with underscores.
fn is_column(cell: &Row, name: &str) -> bool {
    cell.label.trim_start_matches('_') == name
}

fn is_empty(cell: &Row) -> bool {
    cell.value
        .as_ref()
        .is_none_or(|value| value.is_null() || value.as_text() == Some(""))
}
