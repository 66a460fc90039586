//! Gives the cells of a table the types and the shape of its stored records.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use dhlrs_bag::document::{ColumnRule, ImportForm, ImportMode, ImportRules};
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{BagNode, Decimal, Label, Row, Value};

use super::spelling::{cell_text, retyped, with_point};
use super::table::{LABEL_COLUMN, VALUE_COLUMN, cell_value, is_column};
use super::{is_empty, shape_mark, stored_child};
use crate::error::{PlanError, PlanErrorKind};
use crate::files;

/// The number of stored records that are always examined. Later records are searched only for the first value of a column.
const SAMPLED_RECORDS_MIN: usize = 64;
/// The maximum number of stored fields that are looked up for one part.
const SEARCHED_FIELDS_MAX: usize = 1 << 22;

/// The columns of a part of a table. It has none for other files.
#[derive(Default)]
pub(super) struct Layout<'a> {
    columns: BTreeMap<&'a str, Column>,
    pub(super) has_decimal_comma: bool,
}

#[derive(Default)]
struct Column {
    /// `None`: no stored record has the column.
    place: Option<Place>,
    /// A stored value that has the column's type. `None`: the column is empty, and null: it has several types.
    sample: Option<Value>,
    rule: Option<ColumnRule>,
    /// Whether a stored value is a word, such as `n/a`. Beside numbers, a word does not count as a type.
    has_words: bool,
    /// Whether the column has the keys of the records.
    is_key: bool,
    /// Whether a cell has other content than the label of its row.
    is_filled: bool,
}

enum Place {
    Field,
    /// The bags on the path of a nested field, and then the field.
    Nested(Vec<Row>),
    /// The records are plain values.
    Record,
    /// An export has written the labels into the column.
    Label,
}

impl<'a> Layout<'a> {
    pub(super) fn of(
        rows: &'a [Row],
        table: Option<BagNode<'_>>,
        rules: &ImportRules,
    ) -> Result<Self, PlanError> {
        let ImportForm::Table { has_decimal_comma } = rules.form else {
            return Ok(Self::default());
        };
        let mut columns = BTreeMap::<&str, Column>::new();
        for record in rows.chunk_by(|_, next| next.value.is_some()) {
            for cell in &record[1..] {
                let filled = &mut columns.entry(cell.label.as_str()).or_default().is_filled;
                *filled = *filled || !["", record[0].label.as_str()].contains(&text(cell).as_str());
            }
        }
        for (name, column) in &mut columns {
            let rule = rules.columns.iter().find(|(own, _)| own.as_str() == *name);
            column.rule = rule.map(|(_, rule)| rule.clone());
            column.is_key = rules.key.as_deref() == Some(name);
        }
        // The last record comes early, because an earlier part may have appended it with a new column.
        let records = table.into_iter().flat_map(|table| {
            let sampled = marks::children(table).take(SAMPLED_RECORDS_MIN);
            let others = marks::children(table).skip(SAMPLED_RECORDS_MIN);
            sampled.chain(marks::child_at(table, -1)).chain(others)
        });
        let mut open = Vec::from_iter(&mut columns);
        let mut searched = 0;
        for (index, record) in records.enumerate() {
            if index >= SAMPLED_RECORDS_MIN {
                open.retain(|(_, column)| column.is_filled && column.sample.is_none());
            }
            searched += open.len();
            if open.is_empty() || searched > SEARCHED_FIELDS_MAX {
                let mut unplaced = open.iter().filter(|(_, column)| column.place.is_none());
                if let Some((name, _)) = unplaced.find(|(name, _)| name.contains('.')) {
                    return Err(PlanErrorKind::Exists.because(format!(
                        "the table is too large to search for the column `{name}`: first set that field in the first record"
                    )));
                }
                break;
            }
            for (name, column) in &mut open {
                column.examine(name, record);
            }
        }
        for (name, column) in &mut columns {
            if is_column(name, LABEL_COLUMN) && table.is_some_and(|table| !table.is_empty()) {
                column.place.get_or_insert(Place::Label);
            }
        }
        if let Some(first) = table.and_then(|table| table.children().next())
            && rules.mode != ImportMode::Replace
        {
            refuse_respelt(&columns, first)?;
        }
        Ok(Self {
            columns,
            has_decimal_comma,
        })
    }

    /// Returns a cell with the type of the `stored` value, or else of its column.
    pub(super) fn typed(&self, cell: &Row, stored: Option<&Value>) -> Result<Row, PlanError> {
        let column = self.columns.get(cell.label.as_str());
        let column = column.filter(|own| own.rule != Some(ColumnRule::Typed));
        let (Some(column), Some(value)) = (column, &cell.value) else {
            return Ok(cell.clone());
        };
        let text = cell_text(value, self.has_decimal_comma);
        let sample = match (&column.sample, &column.rule) {
            (None | Some(Value::Null), Some(ColumnRule::Grouped { sample, .. })) => Some(sample),
            (sample, _) => sample.as_ref().filter(|sample| !sample.is_null()),
        };
        let model = match (stored, sample) {
            (Some(stored), _) if cell_text(stored, self.has_decimal_comma) == text => Some(stored),
            (Some(Value::Int(_)), Some(Value::Float(_) | Value::Decimal(_))) => sample,
            (Some(stored), Some(own)) if is_word(stored) && is_number(own) => sample,
            (Some(stored), _) if !is_blank(stored) => Some(stored),
            _ => sample.or(stored.filter(|stored| !stored.is_null())),
        };
        // As numbers, the keys 1.10 and 1.1 would be equal.
        let is_same_key = |new: &Value| {
            model.is_some_and(|own| discriminant(own) == discriminant(new))
                && cell_text(new, self.has_decimal_comma) == text
        };
        let has_texts = column.has_words && !is_decimal(&text.trim().replace(',', "."));
        let is_strict = !column.is_key && column.sample != Some(Value::Null) && !has_texts;
        let value = match model.map(|own| self.read(&cell.label, &text, own)) {
            Some(Ok(value)) if !column.is_key || is_same_key(&value) => value,
            Some(Err(error)) if is_strict => return Err(error),
            _ => value.clone(),
        };
        Ok(Row::value(cell.depth, cell.label.clone(), value))
    }

    /// Reads a cell as the type of `model`, by the rule of its column.
    fn read(&self, name: &str, text: &str, model: &Value) -> Result<Value, PlanError> {
        let is_grouped = || with_point(text.trim()).is_some_and(|own| is_decimal(&own));
        let rule = self.columns.get(name).and_then(|own| own.rule.as_ref());
        match rule.filter(|_| is_number(model) && text.contains('.') && is_grouped()) {
            Some(ColumnRule::Grouped { is_sure: true, .. }) => {
                retyped(name, &text.replace('.', ""), model, true)
            }
            // With decimal commas, `1.250` is refused over a fraction. Three stored digits confirm a decimal point.
            Some(ColumnRule::Unclear) if !matches!(model, Value::Int(_)) => {
                let digits = model.to_string().split('.').nth(1).map_or(0, str::len);
                retyped(name, text, model, digits < 3)
            }
            _ => retyped(name, text, model, self.has_decimal_comma),
        }
    }

    /// Returns the text of a cell as an export spells its column's type.
    pub(super) fn respelt(&self, name: &str, text: String) -> String {
        let sample = self.columns.get(name).and_then(|own| own.sample.as_ref());
        let value = sample.and_then(|own| self.read(name, &text, own).ok());
        value.map_or(text, |value| cell_text(&value, self.has_decimal_comma))
    }

    /// Returns the path of a column that names a nested field.
    pub(super) fn path(&self, name: &str) -> Option<&[Row]> {
        match &self.columns.get(name)?.place {
            Some(Place::Nested(path)) => Some(path),
            _ => None,
        }
    }

    /// Returns the cells of a row, without those whose field is a bag for other cells. An export has the column `place`
    /// beside `place.lat` if some records have a null or an empty list there.
    pub(super) fn cells<'r>(
        &self,
        cells: &'r [Row],
        old: Option<BagNode<'_>>,
    ) -> Result<Vec<&'r Row>, PlanError> {
        let mut bags = BTreeSet::new();
        for cell in cells {
            let name = cell.label.as_str();
            let is_nested =
                self.path(name).is_some() && old.is_none_or(|old| old.child(name).is_none());
            if is_nested && !text(cell).is_empty() {
                bags.extend(name.match_indices('.').map(|(at, _)| &name[..at]));
            }
        }
        let (above, others): (Vec<_>, _) = cells
            .iter()
            .partition(|cell| bags.contains(cell.label.as_str()));
        match above
            .iter()
            .find(|cell| !["", "[]"].contains(&text(cell).as_str()))
        {
            Some(cell) => Err(in_the_way(&cell.label)),
            None => Ok(others),
        }
    }

    /// Returns the row and the descendants of a new record.
    pub(super) fn record(&self, row: &Row, cells: &[Row]) -> Result<(Row, Vec<Row>), PlanError> {
        let (mut row, mut rows) = (row.clone(), Vec::new());
        let place = |cell: &Row| self.columns.get(cell.label.as_str())?.place.as_ref();
        for cell in self.cells(cells, None)? {
            match place(cell) {
                Some(Place::Nested(path)) => insert(&mut rows, path, &self.typed(cell, None)?),
                Some(Place::Label) if text(cell) == row.label.as_str() => {}
                _ => rows.push(self.typed(cell, None)?),
            }
        }
        if rows.len() == 1 && matches!(place(&rows[0]), Some(Place::Record)) {
            row.value = rows.remove(0).value;
        }
        Ok((row, rows))
    }

    /// Takes the cells of the nested fields that a stored bag lacks, and returns them as its new descendants. `field` is
    /// the bag's path in its record.
    pub(super) fn take_missing(
        &self,
        bag: BagNode<'_>,
        field: &[String],
        cells: &mut BTreeMap<&str, &Row>,
    ) -> Result<Vec<Row>, PlanError> {
        let is_vacant = |old: BagNode<'_>| {
            !files::is_file(old)
                && cell_value(old).is_some_and(|own| own.is_null() || is_empty(&own))
        };
        let lacks = |step: &str| {
            if marks::is_marked_list(bag) {
                return marks::is_number(step) && child_named(bag, step).is_none();
            }
            bag.child(step).is_none_or(is_vacant)
        };
        let mut rows = Vec::new();
        for (name, column) in &self.columns {
            if let Some(Place::Nested(path)) = &column.place
                && let Some((above, rest @ [first, ..])) = path.split_at_checked(field.len())
                && above.iter().map(|row| row.label.as_str()).eq(field)
                && lacks(&first.label)
                && let Some(cell) = cells.remove(*name)
            {
                insert(&mut rows, rest, &self.typed(cell, None)?);
            }
        }
        Ok(rows)
    }
}

impl Column {
    /// The first record that has the column gives its place.
    fn examine(&mut self, name: &str, record: BagNode<'_>) {
        let is_value = is_column(name, VALUE_COLUMN) && cell_value(record).is_some();
        let own = if is_value {
            Some(record)
        } else {
            stored_child(record, name)
        };
        if self.place.is_none() {
            self.place = match own {
                Some(_) if is_value => Some(Place::Record),
                Some(_) => Some(Place::Field),
                None => path_in(record, name).map(Place::Nested),
            };
        }
        let field = own.or_else(|| name.split('.').try_fold(record, child_named));
        let Some(value) = field.and_then(cell_value).filter(|value| !is_blank(value)) else {
            return;
        };
        self.has_words |= is_word(&value);
        let wins = |own: &Value| is_number(own) || own.as_text().is_some();
        self.sample = Some(match (self.sample.take(), value) {
            (None, own)
            | (Some(own @ (Value::Float(_) | Value::Decimal(_))), Value::Int(_))
            | (Some(Value::Int(_)), own @ (Value::Float(_) | Value::Decimal(_))) => own,
            (Some(word), own) if is_word(&word) && wins(&own) => own,
            (Some(own), word) if is_word(&word) && wins(&own) => own,
            (Some(own), other) if discriminant(&own) == discriminant(&other) => own,
            _ => Value::Null,
        });
    }
}

/// Refuses a new column whose name differs from a field only in case or spaces. It would leave that field outdated.
fn refuse_respelt(columns: &BTreeMap<&str, Column>, record: BagNode<'_>) -> Result<(), PlanError> {
    let new = columns
        .iter()
        .filter(|(_, own)| own.is_filled && own.place.is_none());
    let new = BTreeMap::from_iter(new.map(|(name, _)| (name.trim().to_lowercase(), name)));
    for field in record.children().take_while(|_| !new.is_empty()) {
        let field = field.label().as_str();
        if let Some(name) = new.get(&field.trim().to_lowercase())
            && !columns.contains_key(field)
        {
            let why = format!("the column `{name}` must be spelt like the stored field `{field}`");
            return Err(PlanErrorKind::Exists.because(why));
        }
    }
    Ok(())
}

/// The refusal of a cell for a nested field, if a value has the place of its bag.
pub(super) fn in_the_way(column: &str) -> PlanError {
    PlanErrorKind::Exists.because(format!(
        "the column `{column}` needs a field to be both a value and a bag"
    ))
}

/// Returns the child for a step in the name of a column. The step of a list item is its index.
fn child_named<'a>(bag: BagNode<'a>, step: &str) -> Option<BagNode<'a>> {
    if marks::is_marked_list(bag) {
        return marks::child_at(bag, step.parse::<u32>().ok()?.into());
    }
    stored_child(bag, step)
}

/// Returns the rows along a dotted name, if its first step is a bag in the record.
fn path_in(record: BagNode<'_>, name: &str) -> Option<Vec<Row>> {
    stored_child(record, name.split_once('.')?.0).filter(|first| first.is_bag())?;
    let steps = Vec::from_iter(name.split('.'));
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

/// Adds a cell at its path to rows in pre-order, with numeric steps in ascending order. An empty cell adds nothing.
fn insert(rows: &mut Vec<Row>, path: &[Row], cell: &Row) {
    if text(cell).is_empty() {
        return;
    }
    let (mut begin, mut end) = (0, rows.len());
    for ((depth, step), left) in (cell.depth..).zip(path).zip((0..path.len()).rev()) {
        let index = |row: &Row| row.label.parse::<u64>().ok();
        let follows = |row: &Row| index(step).is_some_and(|own| index(row) > Some(own));
        let mut siblings = (begin..end).filter(|at| rows[*at].depth == depth);
        let known = siblings.clone().rfind(|at| rows[*at].label == step.label);
        let at = known.or_else(|| siblings.find(|at| follows(&rows[*at])));
        let at = at.unwrap_or(end);
        if known.is_none() {
            let mut row = step.clone();
            (row.depth, row.value) = (depth, cell.value.clone().filter(|_| left == 0));
            rows.insert(at, row);
        }
        begin = at + 1;
        let below = rows[begin..].iter().take_while(|row| row.depth > depth);
        end = begin + below.count();
    }
}

const fn is_number(value: &Value) -> bool {
    matches!(value, Value::Int(_) | Value::Float(_) | Value::Decimal(_))
}

fn is_decimal(text: &str) -> bool {
    text.parse::<Decimal>().is_ok()
}

fn is_word(value: &Value) -> bool {
    matches!(value.as_text(), Some(text) if !text.contains(char::is_numeric))
}

fn is_blank(value: &Value) -> bool {
    value.is_null() || value.as_text() == Some("")
}

pub(super) fn text(cell: &Row) -> String {
    cell.value
        .as_ref()
        .map_or_else(String::new, |value| cell_text(value, false))
}
