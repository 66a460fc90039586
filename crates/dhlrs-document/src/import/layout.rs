//! Gives the new rows and cells of a table the shape of its stored records.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{BagNode, Label, Row};

use super::table::{LABEL_COLUMN, SAMPLED_RECORDS_MAX, cell_text, is_column};
use super::{shape_mark, stored_child};

/// The columns that are no fields of their own in the first stored records.
#[derive(Default)]
pub(super) struct Layout {
    /// For each column that names a nested field: the bags on its path, and then the field.
    nested: BTreeMap<Label, Vec<Row>>,
    /// The columns in which an export has written the labels.
    of_labels: BTreeSet<Label>,
}

impl Layout {
    pub(super) fn of(cells: &[Row], table: BagNode<'_>) -> Self {
        let samples = Vec::from_iter(table.children().take(SAMPLED_RECORDS_MAX));
        let names = BTreeSet::from_iter(cells.iter().map(|cell| cell.label.as_str()));
        let mut layout = Self::default();
        for cell in cells {
            let name = &cell.label;
            let has_field = |record: &BagNode<'_>| stored_child(*record, name).is_some();
            if samples.is_empty() || samples.iter().any(has_field) {
                continue;
            }
            if is_column(cell, LABEL_COLUMN) {
                layout.of_labels.insert(name.clone());
            }
            // One label cannot be both a bag and a cell.
            let mut ancestors = name.match_indices('.').map(|(at, _)| &name[..at]);
            if !ancestors.any(|ancestor| names.contains(ancestor))
                && let Some(path) = samples.iter().find_map(|record| path_in(*record, name))
            {
                layout.nested.insert(name.clone(), path);
            }
        }
        layout
    }

    /// Returns the descendants of a new record. `None`: they are its cells.
    pub(super) fn record(&self, label: &Label, cells: &[Row]) -> Option<Vec<Row>> {
        if self.nested.is_empty() && self.of_labels.is_empty() {
            return None;
        }
        let mut rows = Vec::new();
        for cell in cells {
            if let Some(path) = self.nested.get(&cell.label) {
                insert(&mut rows, path, cell);
            } else if !self.of_labels.contains(&cell.label) || text(cell) != label.as_str() {
                rows.push(cell.clone());
            }
        }
        Some(rows)
    }

    /// Takes the cells of the nested fields that a stored object lacks, and returns them as its new descendants. `field`
    /// is the object's path in its record.
    pub(super) fn take_missing(
        &self,
        object: BagNode<'_>,
        field: &[String],
        cells: &mut BTreeMap<&str, &Row>,
    ) -> Vec<Row> {
        let mut rows = Vec::new();
        for (name, path) in &self.nested {
            if let Some((above, rest @ [first, ..])) = path.split_at_checked(field.len())
                && above.iter().map(|row| row.label.as_str()).eq(field)
                && object.child(&first.label).is_none()
                && let Some(cell) = cells.remove(name.as_str())
            {
                insert(&mut rows, rest, cell);
            }
        }
        rows
    }
}

/// Returns the rows along a dotted name, if its first step is a bag in the record.
fn path_in(record: BagNode<'_>, name: &str) -> Option<Vec<Row>> {
    let steps = Vec::from_iter(name.split('.'));
    stored_child(record, steps[0]).filter(|first| first.is_bag() && steps.len() > 1)?;
    let mut stored = Some(record);
    let mut path = Vec::new();
    for (at, step) in steps.iter().enumerate() {
        stored = stored.and_then(|bag| stored_child(bag, step));
        let has_items = steps.get(at + 1).is_some_and(|next| marks::is_number(next));
        let is_list = has_items && stored.is_none_or(|bag| marks::items(bag).is_some());
        path.push(Row {
            attributes: shape_mark(is_list.then_some(Shape::List)),
            ..Row::bag(0, Label::new(step).ok()?)
        });
    }
    Some(path)
}

/// Adds a cell at its path to rows in pre-order. An empty cell adds nothing.
fn insert(rows: &mut Vec<Row>, path: &[Row], cell: &Row) {
    if text(cell).is_empty() {
        return;
    }
    let (mut begin, mut end) = (0, rows.len());
    for ((depth, step), left) in (cell.depth..).zip(path).zip((0..path.len()).rev()) {
        let known =
            (begin..end).rfind(|at| rows[*at].depth == depth && rows[*at].label == step.label);
        begin = 1 + known.unwrap_or(end);
        if known.is_none() {
            let value = cell.value.clone().filter(|_| left == 0);
            rows.insert(
                end,
                Row {
                    depth,
                    value,
                    ..step.clone()
                },
            );
        }
        end = begin
            + rows[begin..]
                .iter()
                .take_while(|row| row.depth > depth)
                .count();
    }
}

fn text(cell: &Row) -> String {
    cell.value
        .as_ref()
        .map_or_else(String::new, |value| cell_text(value, false))
}
