//! Maps each cell of a table row back to the field of the stored record from which it was exported.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::document::{Document, ImportMode};
use dhlrs_bag::{Attributes, BagNode, Label, List, Row, Text, Value, marks};
use dhlrs_path::Path;

use super::Importer;
use super::layout::{Layout, in_the_way, text};
use super::list::as_exported;
use super::node::FileNode;
use super::spelling::cell_text;
use crate::error::PlanError;

/// The name of the column of labels.
pub const LABEL_COLUMN: &str = "label";
/// The name of the column for children that are plain values instead of records.
pub const VALUE_COLUMN: &str = "value";

/// The number of hex digits of the hash that prefix the name of an exported file.
const HASH_DIGITS: usize = 16;
/// The number of bytes kept from the end of a user's file name.
const NAME_BYTES_MAX: usize = 100;

/// The cells of a row that no stored field has claimed, by their column.
type Cells<'a> = BTreeMap<&'a str, &'a Row>;

/// Returns the name under which an export saves an attachment. The hash prefix prevents a user-supplied name from being
/// treated as a hidden file, a device, an option or a formula, and from colliding with another file.
#[must_use]
pub fn exported_file_name(attributes: &Attributes) -> Option<String> {
    let hash = attributes.get("blob")?.as_text()?.get(..HASH_DIGITS)?;
    hash.bytes()
        .all(|byte| byte.is_ascii_hexdigit())
        .then_some(())?;
    let given = attributes.get("file").and_then(Value::as_text);
    let last = given.unwrap_or_default().rsplit(['/', '\\']).next()?;
    let safe = last.replace(
        |c: char| !c.is_alphanumeric() && !matches!(c, '.' | '-'),
        "_",
    );
    let end = &safe[safe.ceil_char_boundary(safe.len().saturating_sub(NAME_BYTES_MAX))..];
    Some(
        format!("{hash}-{end}")
            .trim_end_matches(['.', '-'])
            .to_owned(),
    )
}

/// The form in which the items of a list are compared. A table has no types, so its rows are compared by their cells.
pub(super) struct View<'a> {
    /// `None`: the items are not the rows of a table.
    layout: Option<&'a Layout<'a>>,
    /// The cells that may be the names of exported files.
    names: BTreeSet<&'a str>,
}

impl View<'_> {
    pub(super) fn file(&self, item: FileNode<'_>) -> Document {
        let Some(layout) = self.layout else {
            return as_exported(item.document());
        };
        let cell = |cell: &Row| shown(layout, &cell.label, cell.value.as_ref()?);
        Document::Object(item.below.iter().filter_map(cell).collect())
    }

    pub(super) fn stored(&self, item: BagNode<'_>) -> Document {
        let Some(layout) = self.layout else {
            return as_exported(Document::of(item));
        };
        let mut cells = Vec::new();
        let mut open = vec![(Vec::new(), item)];
        while let Some((field, node)) = open.pop() {
            let Some(value) = cell_value(node) else {
                let children = named_children(node).into_iter().rev();
                open.extend(children.map(|(name, child)| ([&field[..], &[name]].concat(), child)));
                continue;
            };
            let file = exported_file_name(node.attributes());
            let text = file.filter(|name| self.names.contains(name.as_str()));
            let name = if field.is_empty() {
                VALUE_COLUMN.to_owned()
            } else {
                field.join(".")
            };
            cells.extend(shown(layout, &name, &text.map_or(value, Value::from)));
        }
        Document::Object(cells.into())
    }
}

impl Importer<'_> {
    pub(super) fn view<'a>(&'a self, list: FileNode<'a>) -> View<'a> {
        let layout = self.is_table().then_some(&self.layout);
        let cells = list.below.iter().take_while(|_| layout.is_some());
        let texts = cells.filter_map(|cell| cell.value.as_ref()?.as_text());
        let names = texts.filter(|text| text.len() >= HASH_DIGITS).collect();
        View { layout, names }
    }

    /// Writes a row of a table over a stored record.
    pub(super) fn record(
        &mut self,
        row: Row,
        new: FileNode<'_>,
        old: BagNode<'_>,
    ) -> Result<(), PlanError> {
        let replaces = self.rules.mode == ImportMode::Replace;
        // The key and the empty cells add no field.
        let adds = |cell: &&Row| {
            let text = text(cell);
            let is_label = is_column(&cell.label, LABEL_COLUMN)
                && [&new.row.label, old.label()]
                    .iter()
                    .any(|label| label.as_str() == text);
            !text.is_empty() && !is_label && self.rules.key.as_deref() != Some(&cell.label)
        };
        let added = Vec::from_iter(new.below.iter().filter(adds));
        if let Some(stored) = cell_value(old) {
            let columns = new
                .below
                .iter()
                .filter(|cell| is_column(&cell.label, VALUE_COLUMN));
            return match columns.max_by_key(|cell| cell.label.len()) {
                Some(own) if added.iter().all(|cell| *cell == own) => {
                    self.cell(row, own, old, &stored)
                }
                _ => self.node(row, new, Some(old), replaces),
            };
        }
        let cells = self.layout.cells(new.below, Some(old))?.into_iter();
        let mut cells = Cells::from_iter(cells.map(|cell| (cell.label.as_str(), cell)));
        let at = self.open(row);
        self.fields(old, &mut Vec::new(), &mut cells)?;
        for cell in added {
            if cells.contains_key(cell.label.as_str()) {
                if self.layout.path(&cell.label).is_some() {
                    return Err(in_the_way(&cell.label));
                }
                let stored = old.child(&cell.label).filter(|_| !replaces);
                let cell = self.layout.typed(cell, None)?;
                self.node(cell.clone(), FileNode::whole(&cell, &[]), stored, false)?;
            }
        }
        self.close(at, Some(old));
        Ok(())
    }

    /// Writes the cells of the fields below a stored bag. A replacement removes the fields that have no column. Returns
    /// whether the bag has a column, or needs none. The depth of a tree bounds the recursion.
    fn fields(
        &mut self,
        bag: BagNode<'_>,
        field: &mut Vec<String>,
        cells: &mut Cells<'_>,
    ) -> Result<bool, PlanError> {
        // An item without a column is kept, so that later items keep their positions.
        let removes = self.rules.mode == ImportMode::Replace && !marks::is_marked_list(bag);
        let (mut is_named, mut unnamed) = (bag.is_empty(), Vec::new());
        for (name, old) in named_children(bag) {
            field.push(name);
            let row = Row::bag(0, old.label().clone());
            let has_column = if let Some(stored) = cell_value(old) {
                // Columns whose dotted names collide have their escaped paths as names.
                let escaped = Path::from_labels(&*field).ok();
                let cell = escaped.and_then(|path| cells.remove(path.as_str()));
                let cell = cell.or_else(|| cells.remove(field.join(".").as_str()));
                if let Some(cell) = cell {
                    self.cell(row, cell, old, &stored)?;
                }
                cell.is_some()
            } else {
                let at = self.open(row);
                let has_column = self.fields(old, field, cells)?;
                self.close(at, Some(old));
                has_column
            };
            unnamed.extend((removes && !has_column).then_some(old));
            is_named |= has_column;
            field.pop();
        }
        let missing = self.layout.take_missing(bag, field, cells)?;
        let top = Row::bag(0, bag.label().clone());
        let added = Vec::from_iter(FileNode::whole(&top, &missing).children());
        if !marks::is_marked_list(bag) {
            for new in &added {
                unnamed.retain(|old| *old.label() != new.row.label);
                self.node(new.row.clone(), *new, bag.child(&new.row.label), true)?;
            }
        } else if !added.is_empty() && self.rules.mode != ImportMode::IfMissing {
            self.append(&added, &vec![None; added.len()], bag)?;
        }
        for old in unnamed {
            self.remove(old);
        }
        Ok(is_named || !added.is_empty())
    }

    /// Writes a cell, unless it has the exported form of the stored value. An edited value keeps its type.
    fn cell(
        &mut self,
        mut row: Row,
        cell: &Row,
        old: BagNode<'_>,
        stored: &Value,
    ) -> Result<(), PlanError> {
        let is_file = exported_file_name(old.attributes()).is_some_and(|name| name == text(cell));
        row.value = if is_file || self.rules.mode == ImportMode::IfMissing {
            Some(stored.clone())
        } else {
            self.layout.typed(cell, Some(stored))?.value
        };
        let new = Row::value(0, row.label.clone(), row.value.clone().unwrap_or_default());
        let replaces = self.rules.mode == ImportMode::Replace;
        self.node(row, FileNode::whole(&new, &[]), Some(old), replaces)
    }
}

/// Returns the value of a bag node that has one cell: a value, or a list of scalars without files.
pub(super) fn cell_value(node: BagNode<'_>) -> Option<Value> {
    if !marks::is_marked_list(node) {
        return node.stored_value().cloned();
    }
    let scalar = |item: BagNode<'_>| {
        item.value()
            .filter(|_| item.attribute("blob").is_none())
            .cloned()
    };
    let items = marks::children(node).map(scalar).collect::<Option<_>>()?;
    List::new(items).ok().map(Value::List)
}

/// Returns the children of a bag with their steps in the name of a column. The step of a list item is its index.
fn named_children(bag: BagNode<'_>) -> Vec<(String, BagNode<'_>)> {
    let is_list = marks::is_marked_list(bag);
    let name = |index: usize, label: &Label| {
        if is_list {
            index.to_string()
        } else {
            label.to_string()
        }
    };
    let children = marks::children(bag).filter(|child| !child.is_overlay());
    let named = children
        .enumerate()
        .map(|(index, child)| (name(index, child.label()), child));
    named.collect()
}

fn shown(layout: &Layout<'_>, column: &str, value: &Value) -> Option<(Text, Document)> {
    let text = layout.respelt(column, cell_text(value, layout.has_decimal_comma));
    // An export writes the labels of a list if a row would otherwise be blank. They are no content.
    let is_label =
        is_column(column, LABEL_COLUMN) && marks::is_item(&text) && !marks::is_number(&text);
    (!text.is_empty() && !is_label).then(|| (Text::new(column), Document::Scalar(text.into())))
}

/// If the name of a generated column collides with a field name, an export prefixes it with underscores.
pub(super) fn is_column(column: &str, name: &str) -> bool {
    column.trim_start_matches('_') == name
}
