//! The rows of a table, with the types of its columns.

use std::collections::VecDeque;
use std::io::Read;

use dhlrs_bag::formats::{CsvReader, FormatError, FormatErrorKind as Kind, Item};
use dhlrs_bag::{Label, Row, Value};

use super::ImportOptions;
use super::cell::{self, DETECTED, Numbers};
use super::column_type::ColumnType;
use super::odd_rows::OddRows;
use crate::export::table::unguarded;
use crate::note::ambiguities::{DoubtKind, Doubts, shown};

/// The maximum number of cells that type detection samples. [`SAMPLE_BYTES_MAX`] also limits the sample.
const SAMPLE_CELLS_MAX: usize = 250_000;
const SAMPLE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Yields the items of a table, and records ambiguities.
pub(super) struct Table<'a, R> {
    reader: CsvReader<R>,
    options: &'a ImportOptions,
    numbers: Numbers,
    doubts: &'a mut Doubts,
    odd_rows: OddRows,
    /// `None`: the header has not been read.
    columns: Option<Vec<Column>>,
    /// Records that were read to detect types.
    sample: VecDeque<Result<Record, FormatError>>,
    /// The remaining rows of the current record.
    rows: std::vec::IntoIter<Row>,
}

struct Record {
    line: u64,
    /// The row of the record's bag, then a string row for each column.
    rows: Vec<Row>,
}

struct Column {
    name: Label,
    wanted: ColumnType,
    is_detected: bool,
    /// The line and text of the first number whose point may be a thousands separator, as in `1.234`.
    grouped: Option<(u64, String)>,
    /// Whether this column contains a point that cannot be a thousands separator.
    has_fraction: bool,
}

impl<'a, R: Read> Table<'a, R> {
    pub(super) fn new(
        reader: CsvReader<R>,
        options: &'a ImportOptions,
        doubts: &'a mut Doubts,
    ) -> Self {
        Self {
            reader,
            options,
            numbers: Numbers {
                has_decimal_comma: options.decimal_comma,
            },

            doubts,
            odd_rows: OddRows::default(),
            columns: None,
            sample: VecDeque::new(),
            rows: Vec::new().into_iter(),
        }
    }

    fn next_row(&mut self) -> Result<Option<Row>, FormatError> {
        if self.columns.is_none() {
            self.read_sample();
            self.columns = Some(self.columns()?);
        }
        if self.rows.len() == 0 {
            let Some(record) = self.sample.pop_front().or_else(|| self.read()) else {
                self.finish();
                return Ok(None);
            };
            self.rows = self.typed(record?)?.into_iter();
        }
        Ok(self.rows.next())
    }

    fn read(&mut self) -> Option<Result<Record, FormatError>> {
        let first = self.reader.next()?;
        let (line, cells) = (self.reader.line(), self.reader.columns().count());
        let mut rows = Vec::with_capacity(cells + 1);
        for item in [first].into_iter().chain(self.reader.by_ref().take(cells)) {
            match item {
                Ok(Item::Row(row)) => rows.push(without_guards(row)),
                Ok(_) => {}
                Err(cause) => return Some(Err(cause)),
            }
        }
        Some(Ok(Record { line, rows }))
    }

    /// Reads the header and the first record, or all records that are sampled for type detection.
    fn read_sample(&mut self) {
        let (mut cells, mut bytes) = (0, 0);
        while let Some(record) = self.read() {
            let ends = record
                .as_ref()
                .is_err_and(|cause| cause.skipped_nodes() == 0);
            let rows = record.as_ref().map_or(&[][..], |record| &record.rows);
            cells += rows.len().max(1);
            bytes += rows.iter().map(Row::encoded_bytes).sum::<usize>();
            self.sample.push_back(record);
            if ends
                || !self.options.detects_types
                || cells >= SAMPLE_CELLS_MAX
                || bytes >= SAMPLE_BYTES_MAX
            {
                break;
            }
        }
    }

    fn columns(&mut self) -> Result<Vec<Column>, FormatError> {
        let ends = |record: &mut Result<Record, FormatError>| {
            record
                .as_ref()
                .is_err_and(|cause| cause.skipped_nodes() == 0)
        };
        if let Some(Err(cause)) = self.sample.pop_back_if(ends) {
            return Err(cause);
        }
        let names: Vec<Label> = self.reader.columns().cloned().collect();
        let mut named = vec![None; names.len()];
        for (name, wanted) in &self.options.column_types {
            let exact = names.iter().position(|own| own.as_str() == name);
            let at = exact.or_else(|| names.iter().position(|own| own.trim() == name.trim()));
            named[at.ok_or_else(|| no_column(name, &names))?] = Some(*wanted);
        }
        let mut columns = Vec::new();
        for (at, (name, named)) in names.into_iter().zip(named).enumerate() {
            if name.trim() != name.as_str() {
                self.doubts.add(DoubtKind::ColumnSpaces, || {
                    format!("the column {} has spaces around its name", shown(&name))
                });
            }
            let is_detected = named.is_none() && self.options.detects_types;
            columns.push(Column {
                wanted: match is_detected {
                    // As floats, the keys 1.10 and 1.1 would be equal.
                    true => match self.detect(at, &name) {
                        ColumnType::Float if self.options.key.as_deref() == Some(name.as_str()) => {
                            ColumnType::Text
                        }
                        detected => detected,
                    },
                    false => named.unwrap_or(ColumnType::Text),
                },
                name,
                is_detected,
                grouped: None,
                has_fraction: false,
            });
        }
        let detected = columns
            .iter()
            .filter(|column| column.is_detected && column.wanted != ColumnType::Text);
        let detected: Vec<String> = detected
            .map(|column| format!("{}={}", column.name, column.wanted.name()))
            .collect();
        if !detected.is_empty() {
            self.doubts.add(DoubtKind::DetectedTypes, || {
                format!("the detected types are {}", detected.join(","))
            });
        }
        Ok(columns)
    }

    /// The type shared by all non-empty cells of a column in the sample.
    fn detect(&mut self, at: usize, name: &str) -> ColumnType {
        let records = self.sample.iter().flatten();
        let cells =
            records.filter_map(|record| Some((record.line, text(record.rows.get(at + 1)?).trim())));
        let cells: Vec<(u64, &str)> = cells.filter(|(_, cell)| !cell.is_empty()).collect();
        let numbers = self.numbers;
        let fits = |numbers: Numbers, wanted| {
            !cells.is_empty()
                && cells
                    .iter()
                    .all(|(_, cell)| numbers.is_plainly(cell, wanted))
        };
        if let Some(wanted) = DETECTED.into_iter().find(|wanted| fits(numbers, *wanted)) {
            return wanted;
        }
        let (fitting, others): (Vec<_>, Vec<_>) = cells.iter().partition(|(_, cell)| {
            DETECTED
                .into_iter()
                .any(|wanted| numbers.is_plainly(cell, wanted))
        });
        let Some(&&(line, cell)) = others.first() else {
            return ColumnType::Text;
        };
        let message = || {
            format!(
                "the column {} stays text because of {} on line {line}",
                shown(name),
                shown(cell)
            )
        };
        let with_commas = Numbers {
            has_decimal_comma: true,
        };
        let is_numeral = |(_, cell): &&(u64, &str)| {
            cell.contains(',') && cell.starts_with(|c: char| c.is_ascii_digit())
        };
        if fits(with_commas, ColumnType::Float) {
            self.doubts.add(DoubtKind::DecimalComma, message);
        } else if fitting.len() >= others.len()
            || !fitting.is_empty() && others.iter().all(is_numeral)
        {
            self.doubts.add(DoubtKind::MixedColumn, message);
        }
        ColumnType::Text
    }

    fn typed(&mut self, Record { line, mut rows }: Record) -> Result<Vec<Row>, FormatError> {
        let cells = rows.iter().skip(1).map(text);
        self.odd_rows.row(line, cells, self.numbers, self.doubts);
        let columns = self.columns.iter_mut().flatten();
        for (column, row) in columns.zip(rows.iter_mut().skip(1)) {
            if column.wanted != ColumnType::Text {
                let value = column.value(text(row).trim(), line, self.numbers, self.doubts)?;
                row.value = Some(value);
            }
        }
        Ok(rows)
    }

    fn finish(&mut self) {
        std::mem::take(&mut self.odd_rows).finish(self.doubts);
        for column in self.columns.iter_mut().flatten() {
            if let Some((line, cell)) = column.grouped.take().filter(|_| !column.has_fraction) {
                self.doubts.add(DoubtKind::DecimalPoint, || {
                    format!(
                        "line {line}: the point in {} is read as a decimal point",
                        shown(&cell)
                    )
                });
            }
        }
    }
}

impl<R: Read> Iterator for Table<'_, R> {
    type Item = Result<Item, FormatError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_row().map(|row| row.map(Item::Row)).transpose()
    }
}

impl Column {
    fn value(
        &mut self,
        cell: &str,
        line: u64,
        numbers: Numbers,
        doubts: &mut Doubts,
    ) -> Result<Value, FormatError> {
        if cell.is_empty() {
            return Ok(Value::Null);
        }
        if matches!(self.wanted, ColumnType::Float | ColumnType::Decimal) && cell.contains('.') {
            match numbers.may_be_grouped(cell) {
                true => _ = self.grouped.get_or_insert_with(|| (line, cell.to_owned())),
                false => self.has_fraction = true,
            }
        }
        let fits = !self.is_detected || numbers.is_plainly(cell, self.wanted);
        if let Some(value) = numbers.typed(cell, self.wanted).filter(|_| fits) {
            let is_number = matches!(value, Value::Int(_) | Value::Float(_) | Value::Decimal(_));
            if is_number && numbers.has_decimal_comma && cell.contains('.') && !cell.contains(',') {
                doubts.add(DoubtKind::ThousandsPoint, || {
                    format!("line {line}: {} is read as {value}", shown(cell))
                });
            }
            return Ok(value);
        }
        if self.wanted == ColumnType::Timestamp
            && let Some(value) = cell::in_utc(cell)
        {
            doubts.add(DoubtKind::TimeZone, || {
                format!(
                    "line {line}: {} has no time zone, and is read as {value}",
                    shown(cell)
                )
            });
            return Ok(value);
        }
        let cause = match self.is_detected {
            true => format!(
                "the type was detected from the first rows; specify another type with --types auto,{}=TYPE",
                self.name
            ),
            false => cell::cause(cell, self.wanted, numbers).to_owned(),
        };
        let (cell, name, wanted) = (shown(cell), shown(&self.name), self.wanted.name());
        let detail = format!("{cell} in the column {name} is not of type {wanted}: {cause}");
        Err(FormatError::new(Kind::BadValue, detail).on_line(line))
    }
}

/// Removes the apostrophes that an export puts before formulas, from a key, a column name or a cell.
fn without_guards(mut row: Row) -> Row {
    if let Some(label) = unguarded(&row.label).and_then(|label| Label::new(&label).ok()) {
        row.label = label;
    }
    if let Some(cell) = unguarded(text(&row)) {
        row.value = Some(cell.into());
    }
    row
}

fn text(row: &Row) -> &str {
    row.value
        .as_ref()
        .and_then(Value::as_text)
        .unwrap_or_default()
}

fn no_column(name: &str, names: &[Label]) -> FormatError {
    let names: Vec<&str> = names.iter().map(Label::as_str).collect();
    let detail = format!(
        "`Import::column_type` names the column `{name}`, but the columns are {}; if there is a title above the header, add `Import::header_line`",
        names.join(", ")
    );
    FormatError::new(Kind::BadValue, detail)
}
