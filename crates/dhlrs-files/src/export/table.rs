//! CSV with a row for each child of a bag, for spreadsheets.
//!
//! The header needs the fields of all records, so the rows are buffered in a spool until the last record is read.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, BufReader, BufWriter, Seek, Write};

use dhlrs_bag::formats::CSV_ROW_BYTES_MAX;
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Attributes, Content, Label, Row, Value};
use dhlrs_document::{LABEL_COLUMN, VALUE_COLUMN, cell_text, exported_file_name};
use dhlrs_node_core::Hit;
use dhlrs_path::Path;

use super::record::{RECORD_BYTES_MAX, by_places};
use super::{ExportOptions, OutputFormat};
use crate::error::{FileError, FileErrorKind};
use crate::spool::Spool;

/// The column limit of spreadsheets, minus the label column.
const COLUMNS_MAX: usize = 16_383;

/// A record in the spool: its label, and the index and the text of each cell.
type Record = (String, Vec<(usize, String)>);

/// The formatting options of a table.
#[derive(Debug, Clone)]
pub(crate) struct Style {
    key: Option<String>,
    separator: char,
    has_decimal_comma: bool,
    names_files: bool,
}

/// Receives the rows of a bag in pre-order, and writes them as a table.
#[derive(Debug)]
pub(super) struct TableWriter {
    style: Style,
    spool: BufWriter<Spool>,
    /// The index of the column for each path within a record. The empty path is used for children that are values.
    indexes: BTreeMap<Vec<Label>, usize>,
    /// For each column, the number of records whose cell in that column equals the record's label.
    labelled: Vec<u64>,
    /// The labels from the current record down to the last row.
    above: Vec<Label>,
    /// The buffered rows of the current record. Whether a bag is a list is known only after its last child.
    held: Vec<Row>,
    held_bytes: usize,
    record: Option<Record>,
    /// The text for the first column of the buffered record. `None`: the record's label.
    name: Option<String>,
    record_bytes: usize,
    records: u64,
    is_numbered: bool,
    is_marked_list: bool,
    /// Whether the table has a blank row. An import skips blank rows, so the rows after it would be matched to the
    /// wrong records.
    has_blank_row: bool,
    is_ascii: bool,
    changes: TableChanges,
}

/// Writes the records of a query as a table.
#[doc(hidden)]
#[derive(Debug)]
pub struct QueryTable(TableWriter);

/// The differences between an exported table and its bag.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct TableChanges {
    /// The number of strings prefixed with an apostrophe, so that a spreadsheet does not treat them
    /// as formulas.
    pub guarded: u64,
    /// The number of strings such as `1.5`, which look like a number with a decimal point although the table uses
    /// decimal commas.
    pub pointed: u64,
    /// The number of attributes that are left out.
    pub attributes: u64,
}

impl Style {
    /// Commas between cells, and decimal points.
    pub(crate) const PLAIN: Self = Self {
        key: None,
        separator: ',',
        has_decimal_comma: false,
        names_files: false,
    };

    pub(super) fn of(options: &ExportOptions) -> Self {
        let usual = match options.format {
            OutputFormat::Tsv => b'\t',
            _ if options.decimal_comma => b';',
            _ => b',',
        };
        Self {
            key: options.key.clone(),
            separator: char::from(options.delimiter.unwrap_or(usual)),
            has_decimal_comma: options.decimal_comma,
            names_files: options.attachments.is_some(),
        }
    }

    pub(crate) fn write_row<'a>(
        &self,
        out: &mut impl Write,
        cells: impl ExactSizeIterator<Item = &'a str>,
    ) -> io::Result<()> {
        let is_alone = cells.len() == 1;
        for (at, cell) in cells.enumerate() {
            if at > 0 {
                write!(out, "{}", self.separator)?;
            }
            // A spreadsheet may split at a different separator, and treat the rest of the cell as a
            // formula.
            let splits = cell.contains([self.separator, ';', '|', '\t', '"', '\r', '\n'])
                || cell.starts_with(' ')
                || cell.ends_with(' ')
                || cell.contains(',') && !(self.has_decimal_comma && is_number(cell));
            // Excel mistakes a file that begins with ID for another format, and an import one that begins like markup.
            let misleads =
                at == 0 && (cell.starts_with("ID") || cell.starts_with(['[', '{', '<', '`']));
            match splits || is_alone && cell.is_empty() || misleads {
                true => write!(out, "\"{}\"", cell.replace('"', "\"\""))?,
                false => out.write_all(cell.as_bytes())?,
            }
        }
        out.write_all(b"\n")
    }
}

impl Default for QueryTable {
    /// A table for [`record`](Self::record), whose first column has the paths.
    fn default() -> Self {
        let key = Some("path".to_owned());
        Self(TableWriter::new(
            Style {
                key,
                ..Style::PLAIN
            },
            &Attributes::new(),
        ))
    }
}

#[expect(
    clippy::missing_errors_doc,
    reason = "the errors are those of an export"
)]
impl QueryTable {
    /// A table for [`child`](Self::child), with the columns of an export of their bag.
    #[must_use]
    pub fn of_children(is_list: bool) -> Self {
        let mut table = TableWriter::new(Style::PLAIN, &Attributes::new());
        table.is_marked_list = is_list;
        Self(table)
    }

    pub fn child(&mut self, hit: &Hit) -> Result<(), FileError> {
        self.add(hit, Label::new(&hit.label())?, None)
    }

    pub fn record(&mut self, hit: &Hit) -> Result<(), FileError> {
        let name = match &hit.store {
            Some(store) => format!("//{store}/{}", hit.path),
            None => hit.path.to_string(),
        };
        self.add(hit, Label::new("record")?, Some(name))
    }

    fn add(&mut self, hit: &Hit, label: Label, name: Option<String>) -> Result<(), FileError> {
        let (value, below) = match &hit.content {
            Content::Value(value) => (Some(value.clone()), &[][..]),
            Content::Branch(branch) => (None, branch.rows()),
        };
        let attributes = hit.row.attributes.clone();
        self.0.row(Row {
            value,
            attributes,
            ..Row::bag(0, label)
        })?;
        self.0.name = name;
        below.iter().try_for_each(|row| {
            self.0.row(Row {
                depth: row.depth + 1,
                ..row.clone()
            })
        })
    }

    pub fn finish(self, out: &mut impl Write) -> Result<(), FileError> {
        self.0.finish(out).map(drop)
    }
}

impl TableWriter {
    pub(super) fn new(style: Style, top: &Attributes) -> Self {
        Self {
            style,
            spool: BufWriter::new(Spool::new()),
            indexes: BTreeMap::new(),
            labelled: Vec::new(),
            above: Vec::new(),
            held: Vec::new(),
            held_bytes: 0,
            record: None,
            name: None,
            record_bytes: 0,
            records: 0,
            is_numbered: true,
            is_marked_list: Shape::of(top) == Some(Shape::List),
            has_blank_row: false,
            is_ascii: true,
            changes: TableChanges::default(),
        }
    }

    pub(super) fn row(&mut self, row: Row) -> Result<(), FileError> {
        if row.depth == 0 {
            self.end_record()?;
            self.above = vec![row.label.clone()];
        }
        let is_file = self.style.names_files && exported_file_name(&row.attributes).is_some();
        let is_shown = |name: &str| {
            name != marks::KEY && marks::ALL.contains(&name)
                || is_file && marks::FILE_ATTRIBUTES.contains(&name)
        };
        self.changes.attributes += row
            .attributes
            .iter()
            .filter(|(name, _)| !is_shown(name))
            .count() as u64;
        self.held_bytes += row.encoded_bytes();
        self.held.push(row);
        if self.held_bytes > RECORD_BYTES_MAX {
            return Err(self.too_large(&format!("more than {CSV_ROW_BYTES_MAX} bytes in a row")));
        }
        Ok(())
    }

    fn add(&mut self, row: &Row) -> Result<(), FileError> {
        self.above.truncate(usize::from(row.depth));
        self.above.push(row.label.clone());
        if row.depth == 0 {
            self.is_marked_list &= marks::is_item(&row.label);
            self.is_numbered &= row.label.as_str() == self.records.to_string();
            self.records += 1;
            let name = self.name.take().unwrap_or_else(|| row.label.to_string());
            self.is_ascii &= name.is_ascii();
            self.record = Some((name, Vec::new()));
        }
        let Some(value) = &row.value else {
            return Ok(());
        };
        let column = self.column()?;
        let file = exported_file_name(&row.attributes)
            .filter(|_| self.style.names_files && value.is_null());
        let cell = file.unwrap_or_else(|| self.changes.cell(value, self.style.has_decimal_comma));
        self.is_ascii &= cell.is_ascii();
        self.record_bytes += cell.len();
        if self.record_bytes > CSV_ROW_BYTES_MAX {
            return Err(self.too_large(&format!("more than {CSV_ROW_BYTES_MAX} bytes in a row")));
        }
        if let Some((label, cells)) = &mut self.record {
            let is_label =
                matches!(value, Value::Text(_) | Value::Int(_)) && value.to_string() == *label;
            self.labelled[column] += u64::from(is_label && row.depth > 0);
            cells.push((column, cell));
        }
        Ok(())
    }

    pub(super) fn finish(mut self, out: &mut impl Write) -> Result<TableChanges, FileError> {
        self.end_record()?;
        let mut names = self.names();
        let label_column = self.label_column(&names);
        let first = usize::from(label_column.is_some());
        names.splice(0..0, label_column);
        // Without the byte order mark, Excel reads UTF-8 as a legacy code page.
        if !self.is_ascii || !names.iter().all(|name| name.is_ascii()) {
            out.write_all("\u{feff}".as_bytes())?;
        }
        let header: Vec<Cow<'_, str>> = names
            .iter()
            .map(|name| self.changes.guarded(name))
            .collect();
        self.style
            .write_row(out, header.iter().map(AsRef::as_ref))?;
        let mut spool = self
            .spool
            .into_inner()
            .map_err(io::IntoInnerError::into_error)?;
        spool.rewind()?;
        for line in BufReader::new(spool).lines() {
            let (label, own): Record = serde_json::from_str(&line?).map_err(io::Error::from)?;
            let label = (first > 0).then(|| self.changes.guarded(&label));
            let mut cells = vec![""; names.len()];
            cells[0] = label.as_deref().unwrap_or_default();
            for (column, cell) in &own {
                cells[first + column] = cell;
            }
            if cells.len() > 1 && cells == header {
                let why = "a table cannot hold a record that equals its header, because an import skips such a row";
                return Err(FileError::unwritable(why));
            }
            if cells.iter().all(|cell| cell.chars().all(is_blank)) {
                let why = "a table cannot hold a record whose label and fields are all blank, because an import skips such a row";
                return Err(FileError::unwritable(why));
            }
            self.style.write_row(out, cells.into_iter())?;
        }
        Ok(self.changes)
    }

    fn end_record(&mut self) -> Result<(), FileError> {
        for row in by_places(&std::mem::take(&mut self.held)) {
            self.add(&row)?;
        }
        self.held_bytes = 0;
        self.record_bytes = 0;
        let Some(record) = self.record.take() else {
            return Ok(());
        };
        self.has_blank_row |= record.1.iter().all(|(_, cell)| cell.chars().all(is_blank));
        serde_json::to_writer(&mut self.spool, &record).map_err(io::Error::from)?;
        Ok(self.spool.write_all(b"\n")?)
    }

    /// The index of the column of the last row.
    fn column(&mut self) -> Result<usize, FileError> {
        let field = self.above.get(1..).unwrap_or_default();
        if let Some(index) = self.indexes.get(field) {
            return Ok(*index);
        }
        let index = self.labelled.len();
        if index == COLUMNS_MAX {
            return Err(self.too_large(&format!("more than {COLUMNS_MAX} columns")));
        }
        self.indexes.insert(field.to_vec(), index);
        self.labelled.push(0);
        Ok(index)
    }

    /// The column names, by index. Fields whose names would collide use their escaped paths
    /// instead.
    fn names(&self) -> Vec<String> {
        let mut uses: BTreeMap<String, usize> = BTreeMap::new();
        for field in self.indexes.keys() {
            *uses.entry(dotted(field)).or_default() += 1;
        }
        let mut names = vec![String::new(); self.indexes.len()];
        for (field, index) in &self.indexes {
            names[*index] = match dotted(field) {
                _ if field.is_empty() => free(VALUE_COLUMN, |name| uses.contains_key(name)),
                name if uses.get(&name) == Some(&1) => name,
                name => Path::from_labels(field).map_or(name, |path| path.to_string()),
            };
        }
        names
    }

    /// Returns the name of the label column. `None`: no label column is needed, because a field or the row order
    /// already gives the labels.
    fn label_column(&self, names: &[String]) -> Option<String> {
        let taken: BTreeSet<&str> = names.iter().map(String::as_str).collect();
        let key = self.style.key.as_deref();
        if let Some(key) = key.filter(|key| !taken.contains(key)) {
            return Some(key.to_owned());
        }
        let has_labels = (self.is_numbered || self.is_marked_list) && !self.has_blank_row
            || self.labelled.contains(&self.records);
        // An import skips a blank header, and refuses a header that seems to be quoted as a whole.
        let needs_company = names.iter().all(|name| name.chars().all(is_blank))
            || matches!(names, [only] if only.contains([self.style.separator, ',', ';', '|']));
        (!has_labels || needs_company).then(|| free(LABEL_COLUMN, |name| taken.contains(name)))
    }

    fn too_large(&self, what: &str) -> FileError {
        let record = self.above.first().map_or("", Label::as_str);
        let message = format!("the record `{record}` makes the table too large: it has {what}");
        FileError::new(FileErrorKind::TableTooLarge, message)
    }
}

impl TableChanges {
    pub(crate) fn cell(&mut self, value: &Value, has_decimal_comma: bool) -> String {
        let text = cell_text(value, has_decimal_comma);
        match value {
            Value::Float(number) if !number.is_finite() => self.guarded(&text).into_owned(),
            Value::Text(_) | Value::Bytes(_) | Value::List(_) => {
                self.pointed +=
                    u64::from(has_decimal_comma && text.contains('.') && is_number(&text));
                self.guarded(&text).into_owned()
            }
            _ => text,
        }
    }

    /// Prefixes an apostrophe if the string starts like a formula. A `=` after a separator gets an apostrophe too,
    /// because a spreadsheet that splits at a different separator ignores the cell's quotes.
    pub(crate) fn guarded<'a>(&mut self, text: &'a str) -> Cow<'a, str> {
        if is_negative_number(text) {
            return text.into();
        }
        let mut guarded = String::new();
        for (part, is_formula) in formula_parts(text) {
            guarded.extend(is_formula.then_some('\''));
            guarded.push_str(part);
        }
        if guarded.len() == text.len() {
            return text.into();
        }
        self.guarded += 1;
        guarded.into()
    }
}

/// The inverse of [`TableChanges::guarded`]. `None`: the text has no apostrophe that guards a formula.
pub(crate) fn unguarded(text: &str) -> Option<String> {
    text.contains('\'').then_some(())?;
    let parts = formula_parts(text).map(|(part, is_formula)| {
        part.strip_prefix('\'')
            .filter(|_| is_formula)
            .unwrap_or(part)
    });
    Some(String::from_iter(parts)).filter(|plain| plain.len() < text.len())
}

/// Splits a text after each separator, and tells whether each part starts like a formula. Leading apostrophes are
/// ignored, so that a text that has its own gets one more.
fn formula_parts(text: &str) -> impl Iterator<Item = (&str, bool)> {
    let parts = text.split_inclusive([';', ',', '\t', '\r', '\n']);
    parts.enumerate().map(move |(at, part)| {
        let is_formula = if at == 0 {
            let start = text.trim_start_matches(|c| c == '\'' || is_blank(c));
            start.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠'])
        } else {
            let start = part.trim_start_matches('\'');
            start
                .trim_start_matches(|c| is_blank(c) || c == '"')
                .starts_with('=')
        };
        (part, is_formula)
    })
}

fn is_blank(c: char) -> bool {
    c.is_whitespace() || c.is_control() || c == '\u{feff}'
}

fn dotted(field: &[Label]) -> String {
    Vec::from_iter(field.iter().map(Label::as_str)).join(".")
}

/// Whether the string is a negative number, which a spreadsheet reads as a number and not as a formula. A leading `+`
/// is not exempt, because a spreadsheet would drop it, for example from a telephone number.
fn is_negative_number(text: &str) -> bool {
    let is_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    text.strip_prefix('-').is_some_and(|rest| {
        rest.ends_with(|c: char| c.is_ascii_digit())
            && (is_number(text) || rest.split(['.', ',']).all(is_digits))
    })
}

fn is_number(cell: &str) -> bool {
    cell.replace(',', ".").parse::<f64>().is_ok()
}

/// Prefixes the name with underscores until it is unique.
fn free(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let mut name = name.to_owned();
    while is_taken(&name) {
        name.insert(0, '_');
    }
    name
}
