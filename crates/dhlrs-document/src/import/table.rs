//! Maps each cell of a table row back to the field of the stored record from which it was exported.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use dhlrs_bag::document::{Document, ImportForm, ImportMode, ImportRules};
use dhlrs_bag::formats::{number_from_json, value_to_json};
use dhlrs_bag::{Attributes, BagNode, Label, List, Row, Text, Value, marks};
use dhlrs_path::Path;

use super::list::as_exported;
use super::node::FileNode;
use super::{Importer, stored_child};
use crate::error::PlanError;

/// The name of the column of labels.
pub const LABEL_COLUMN: &str = "label";
/// The name of the column for children that are plain values instead of records.
pub const VALUE_COLUMN: &str = "value";

/// The number of hex digits of the hash that prefix the name of an exported file.
const HASH_DIGITS: usize = 16;
/// The number of bytes kept from the end of a user's file name.
const NAME_BYTES_MAX: usize = 100;

/// The number of stored records that determine the type and the place of a column.
pub(super) const SAMPLED_RECORDS_MAX: usize = 64;

/// The cells of a row that no stored field has claimed, by their column.
type Cells<'a> = BTreeMap<&'a str, &'a Row>;

/// Returns a value as the text of a cell.
#[must_use]
pub fn cell_text(value: &Value, has_decimal_comma: bool) -> String {
    match value {
        Value::Null => String::new(),
        Value::List(_) => value_to_json(value),
        Value::Float(_) | Value::Decimal(_) if has_decimal_comma => {
            value.to_string().replace('.', ",")
        }
        _ => value.to_string(),
    }
}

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

/// Gives the cells of a table the types that their columns have in the `stored` table.
pub(super) fn with_column_types<'a>(
    rows: &'a [Row],
    stored: Option<BagNode<'_>>,
    rules: &ImportRules,
) -> Cow<'a, [Row]> {
    let (ImportForm::Table { has_decimal_comma }, Some(table)) = (rules.form, stored) else {
        return rows.into();
    };
    let mut typed = Cow::Borrowed(rows);
    let mut samples = BTreeMap::new();
    for (at, row) in rows.iter().enumerate() {
        let Some(value) = &row.value else { continue };
        let sample = samples
            .entry(&row.label)
            .or_insert_with(|| column_sample(table, &row.label).filter(|_| !is_typed(rules, row)));
        let converted = match (value, sample) {
            (_, Some(sample)) if discriminant(value) == discriminant(sample) => None,
            (Value::Decimal(number), Some(Value::Float(_))) if number.scale() > 0 => {
                number.to_string().parse().ok().map(Value::Float)
            }
            (_, Some(sample)) => edited(
                &cell_text(value, has_decimal_comma),
                sample,
                has_decimal_comma,
            ),
            (_, None) => None,
        };
        if converted
            .as_ref()
            .is_some_and(|converted| converted != value)
        {
            typed.to_mut()[at].value = converted;
        }
    }
    typed
}

/// Returns a value of the type that a column has in the first stored records. `None`: it is empty or mixed there.
fn column_sample(table: BagNode<'_>, column: &str) -> Option<Value> {
    let field = |record| {
        let step = |bag, name: &str| {
            let item = || {
                marks::children(bag)
                    .nth(name.parse().ok()?)
                    .filter(|_| marks::is_marked_list(bag))
            };
            stored_child(bag, name).or_else(item)
        };
        stored_child(record, column).or_else(|| column.split('.').try_fold(record, step))
    };
    let fields = table.children().take(SAMPLED_RECORDS_MAX).filter_map(field);
    let values = fields
        .filter_map(cell_value)
        .filter(|value| !value.is_null() && value.as_text() != Some(""));
    let joined = |a: Value, b: Value| match (a, b) {
        (float @ Value::Float(_), Value::Int(_)) | (Value::Int(_), float @ Value::Float(_)) => {
            Some(float)
        }
        (a, b) => (discriminant(&a) == discriminant(&b)).then_some(a),
    };
    values.map(Some).reduce(|a, b| joined(a?, b?))?
}

/// Whether the caller has set the type of a cell's column.
fn is_typed(rules: &ImportRules, cell: &Row) -> bool {
    rules
        .typed_columns
        .iter()
        .any(|name| name.as_str() == cell.label.as_str())
}

/// The form in which the items of a list are compared. A table has no types, so its rows are compared by their cells.
pub(super) struct View<'a> {
    /// Whether a table has decimal commas. `None`: the items are not the rows of a table.
    commas: Option<bool>,
    /// The cells that may be the names of exported files.
    names: BTreeSet<&'a str>,
}

impl View<'_> {
    pub(super) fn file(&self, item: FileNode<'_>) -> Document {
        let Some(commas) = self.commas else {
            return as_exported(item.document());
        };
        let cell = |cell: &Row| shown(&cell.label, &cell_text(cell.value.as_ref()?, commas));
        Document::Object(item.below.iter().filter_map(cell).collect())
    }

    pub(super) fn stored(&self, item: BagNode<'_>) -> Document {
        let Some(commas) = self.commas else {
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
            cells.extend(shown(
                &name,
                &text.unwrap_or_else(|| cell_text(&value, commas)),
            ));
        }
        Document::Object(cells.into())
    }
}

impl Importer<'_> {
    pub(super) fn view<'a>(&self, list: FileNode<'a>) -> View<'a> {
        let commas = self.is_table().then(|| self.has_decimal_comma());
        let cells = list.below.iter().take_while(|_| commas.is_some());
        let texts = cells.filter_map(|cell| cell.value.as_ref()?.as_text());
        let names = texts.filter(|text| text.len() >= HASH_DIGITS).collect();
        View { commas, names }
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
            let text = cell_text(cell.value.as_ref().unwrap_or(&Value::Null), false);
            let is_label = is_column(cell, LABEL_COLUMN)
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
                .filter(|cell| is_column(cell, VALUE_COLUMN));
            return match columns.max_by_key(|cell| cell.label.len()) {
                Some(own) if added.iter().all(|cell| *cell == own) => {
                    self.cell(row, own, old, &stored)
                }
                _ => self.node(row, new, Some(old), replaces),
            };
        }
        let mut cells = Cells::from_iter(new.below.iter().map(|cell| (cell.label.as_str(), cell)));
        let at = self.open(row);
        self.fields(old, &mut Vec::new(), &mut cells)?;
        for cell in added {
            if cells.contains_key(cell.label.as_str()) {
                let stored = old.child(&cell.label).filter(|_| !replaces);
                self.node(cell.clone(), FileNode::whole(cell, &[]), stored, false)?;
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
        let mut is_named = bag.is_empty();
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
            if removes && !has_column {
                self.remove(old);
            }
            is_named |= has_column;
            field.pop();
        }
        if !marks::is_marked_list(bag) {
            let missing = self.layout.take_missing(bag, field, cells);
            let top = Row::bag(0, bag.label().clone());
            for new in FileNode::whole(&top, &missing).children() {
                self.node(new.row.clone(), new, None, false)?;
                is_named = true;
            }
        }
        Ok(is_named)
    }

    /// Writes a cell, unless it has the exported form of the stored value. An edited value keeps its type.
    fn cell(
        &mut self,
        mut row: Row,
        cell: &Row,
        old: BagNode<'_>,
        stored: &Value,
    ) -> Result<(), PlanError> {
        let commas = self.has_decimal_comma();
        row.value = match &cell.value {
            Some(value) if !is_typed(self.rules, cell) => {
                let text = cell_text(value, commas);
                let is_file = exported_file_name(old.attributes()).as_ref() == Some(&text);
                if is_file {
                    Some(stored.clone())
                } else {
                    retyped(&text, stored, commas).or_else(|| cell.value.clone())
                }
            }
            value => value.clone(),
        };
        let new = Row::value(0, row.label.clone(), row.value.clone().unwrap_or_default());
        let replaces = self.rules.mode == ImportMode::Replace;
        self.node(row, FileNode::whole(&new, &[]), Some(old), replaces)
    }

    fn has_decimal_comma(&self) -> bool {
        let has_decimal_comma = true;
        self.rules.form == ImportForm::Table { has_decimal_comma }
    }
}

/// Reads a text from a file without types as the type of the stored value. `None`: it is no spelling of that type.
#[must_use]
pub fn retyped(text: &str, stored: &Value, has_decimal_comma: bool) -> Option<Value> {
    if text == cell_text(stored, has_decimal_comma) {
        return Some(stored.clone());
    }
    edited(text, stored, has_decimal_comma)
}

/// Reads an edited cell as the type of the stored value. `None`: an export does not write that type in this way.
fn edited(text: &str, stored: &Value, has_decimal_comma: bool) -> Option<Value> {
    let number = text.replace(',', ".");
    let value = match stored {
        Value::Text(_) => text.into(),
        _ if text.is_empty() => Value::Null,
        Value::Timestamp(_) => Value::Timestamp(text.parse().ok()?),
        Value::List(_) => {
            let list = Document::parse(text).ok()?.into_value();
            return list.filter(|list| list.as_list().is_some());
        }
        // Spreadsheets save `TRUE` and `FALSE`.
        Value::Bool(_) => return text.to_ascii_lowercase().parse().ok().map(Value::Bool),
        Value::Decimal(_) => Value::Decimal(number.parse().ok()?),
        Value::Int(_) | Value::Float(_) => number_from_json(&number).ok()?,
        _ => return None,
    };
    (text == cell_text(&value, has_decimal_comma)).then_some(value)
}

/// Returns the value of a bag node that has one cell: a value, or a list of scalars without files.
fn cell_value(node: BagNode<'_>) -> Option<Value> {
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

fn shown(column: &str, text: &str) -> Option<(Text, Document)> {
    // An export writes the labels of a list if a row would otherwise be blank. They are no content.
    let is_label = column.trim_start_matches('_') == LABEL_COLUMN
        && marks::is_item(text)
        && !marks::is_number(text);
    (!text.is_empty() && !is_label).then(|| (Text::new(column), Document::Scalar(text.into())))
}

/// If the name of a generated column collides with a field name, an export prefixes it with underscores.
pub(super) fn is_column(cell: &Row, name: &str) -> bool {
    cell.label.trim_start_matches('_') == name
}
