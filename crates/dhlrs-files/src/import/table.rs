//! The rows of a table, with the types of its columns.

use std::io::Read;

use dhlrs_bag::document::ColumnRule;
use dhlrs_bag::formats::{CsvReader, FormatError, FormatErrorKind as Kind, Item};
use dhlrs_bag::{Label, Row, Text, Value};
use dhlrs_document::is_grouped;

use super::ImportOptions;
use super::cell::{self, DETECTED, EXACT, Numbers};
use super::column_type::ColumnType;
use super::odd_rows::OddRows;
use super::outline::Outline;
use crate::export::table::unguarded;
use crate::note::ambiguities::{DoubtKind, Doubts, shown};

const WITH_COMMAS: Numbers = Numbers {
    has_decimal_comma: true,
    is_guess: true,
};

const NUMBERS: [ColumnType; 3] = [ColumnType::Int, ColumnType::Float, ColumnType::Decimal];

/// The columns of a table that has been read once.
pub(super) struct Table {
    columns: Vec<Column>,
    pub(super) numbers: Numbers,
    has_semicolons: bool,
    /// Why the table cannot be imported with this number format.
    pub(super) refusal: Option<FormatError>,
}

struct Record {
    line: u64,
    /// The row of the record's bag, then a string row for each column.
    rows: Vec<Row>,
}

struct Column {
    name: Label,
    choice: Choice,
    /// The types that all cells so far have. The column gets the first, or is text.
    types: Vec<ColumnType>,
    has_cells: bool,
    /// The line and text of the first number whose point may be a thousands separator, as in `1.234`.
    grouped: Option<(u64, String)>,
    /// Whether this column contains a point that cannot be a thousands separator.
    has_fraction: bool,
    commas: Commas,
}

/// The evidence that a column has numbers with a decimal comma.
enum Commas {
    /// No cell so far has a separator.
    Absent,
    /// The line and text of the first cell with a separator, and whether a comma of the column cannot group thousands.
    Possible(u64, String, bool),
    /// A cell is not such a number.
    RuledOut,
}

/// The source of a column's type.
enum Choice {
    /// The caller has set the type.
    Named,
    /// The caller has asked for detection.
    Detected(Misfits),
    /// The cells must print back unchanged.
    Exact,
}

/// The evidence that a column stays text against its author's intention.
#[derive(Default)]
struct Misfits {
    /// The line and text of the first cell that has no detected type.
    first: Option<(u64, String)>,
    /// The number of cells with a detected type.
    fitting: u64,
    /// The number of cells without one.
    others: u64,
    /// Whether one of the latter is not a numeral with a comma.
    has_word: bool,
}

impl Table {
    /// Validates a table, and finds the types of its columns.
    pub(super) fn survey(
        mut reader: CsvReader<impl Read>,
        options: &ImportOptions,
        has_decimal_comma: bool,
        doubts: &mut Doubts,
    ) -> Result<Self, FormatError> {
        let numbers = Numbers {
            has_decimal_comma,
            is_guess: has_decimal_comma && !options.decimal_comma,
        };
        let (mut outline, mut odd_rows) = (Outline::default(), OddRows::default());
        let mut next = record(&mut reader);
        if let Some(Err(cause)) = next.take_if(|first| first.as_ref().is_err_and(is_fatal)) {
            return Err(cause);
        }
        let mut columns = Column::all(reader.columns().cloned().collect(), options)?;
        let mut refusal = None;
        while let Some(read) = next {
            match read {
                Ok(Record { line, rows }) => {
                    rows.iter()
                        .try_for_each(|row| outline.row(row))
                        .map_err(|cause| cause.on_line(line))?;
                    let cells = rows.iter().skip(1).map(text);
                    odd_rows.row(line, cells.clone(), numbers, doubts);
                    for (column, cell) in columns.iter_mut().zip(cells) {
                        refusal = refusal.or(column.survey(cell, line, numbers).err());
                    }
                }
                Err(cause) if is_fatal(&cause) => return Err(cause),
                Err(_) => {}
            }
            next = record(&mut reader);
        }
        odd_rows.finish(doubts);
        let has_semicolons = reader.separator() == Some(b';');
        let table = Self {
            columns,
            numbers,
            has_semicolons,
            refusal,
        };
        table.describe(doubts);
        Ok(table)
    }

    /// Whether a table that was read with decimal points has decimal commas, as spreadsheets save it with semicolons.
    pub(super) fn needs_commas(&self) -> bool {
        let has_comma = |column: &Column| matches!(column.commas, Commas::Possible(_, _, true));
        let has_point = |column: &Column| {
            let is_asked = column.grouped.is_some() && !matches!(column.choice, Choice::Exact);
            (column.has_fraction || is_asked) && column.is_fractional() && !has_comma(column)
        };
        self.has_semicolons
            && !self.numbers.has_decimal_comma
            && self.columns.iter().any(has_comma)
            && !self.columns.iter().any(has_point)
    }

    /// Returns what the store needs to know about the columns, to combine their types with the stored ones.
    pub(super) fn rules(&self) -> Vec<(Text, ColumnRule)> {
        let has_point = |column: &Column| column.has_fraction && column.is_fractional();
        let is_unclear = self.has_semicolons && !self.columns.iter().any(has_point);
        let rules = self.columns.iter().filter_map(|column| {
            let rule = match column.choice {
                Choice::Named => ColumnRule::Typed,
                Choice::Detected(_) if column.wanted() != ColumnType::Text => ColumnRule::Typed,
                _ if self.numbers.has_decimal_comma && column.has_fraction => ColumnRule::Grouped {
                    sample: column.wanted().parse("0")?,
                    is_sure: !self.numbers.is_guess || column.is_fractional(),
                },
                _ if is_unclear && column.grouped.is_some() => ColumnRule::Unclear,
                _ => return None,
            };
            Some((Text::new(&column.name), rule))
        });
        rules.collect()
    }

    /// Reads the table again, and yields its typed rows.
    pub(super) fn items(
        self,
        mut reader: CsvReader<impl Read>,
        doubts: &mut Doubts,
    ) -> impl Iterator<Item = Result<Item, FormatError>> {
        let mut typed = move |Record { line, mut rows }| {
            for (column, row) in self.columns.iter().zip(rows.iter_mut().skip(1)) {
                let has_groups = self.numbers.has_decimal_comma && text(row).contains('.');
                let keeps_spelling = has_groups && matches!(column.choice, Choice::Exact);
                if column.wanted() != ColumnType::Text && !keeps_spelling {
                    row.value = Some(column.value(text(row).trim(), line, self.numbers, doubts)?);
                }
            }
            Ok(rows)
        };
        std::iter::from_fn(move || record(&mut reader)).flat_map(move |record| {
            let (rows, error) = match record.and_then(&mut typed) {
                Ok(rows) => (rows, None),
                Err(cause) => (Vec::new(), Some(Err(cause))),
            };
            rows.into_iter().map(|row| Ok(Item::Row(row))).chain(error)
        })
    }

    /// Notes the types that are ambiguous.
    fn describe(&self, doubts: &mut Doubts) {
        let mut detected = Vec::new();
        for column in &self.columns {
            let wanted = column.wanted();
            match (&column.choice, &column.commas) {
                (_, Commas::Possible(line, cell, _)) if wanted == ColumnType::Text => {
                    let kind = if self.numbers.has_decimal_comma {
                        DoubtKind::MixedColumn
                    } else {
                        DoubtKind::DecimalComma
                    };
                    doubts.add(kind, || stays_text(&column.name, cell, *line));
                }
                (Choice::Detected(misfits), _) if wanted == ColumnType::Text => {
                    misfits.describe(&column.name, doubts);
                }
                (Choice::Detected(_), _) => {
                    detected.push(format!("{}={}", column.name, wanted.name()))
                }
                _ => {}
            }
            if let Some((line, cell)) = &column.grouped
                && !column.has_fraction
                && column.is_fractional()
            {
                doubts.add(DoubtKind::DecimalPoint, || {
                    format!(
                        "line {line}: the point in {} is read as a decimal point",
                        shown(cell)
                    )
                });
            }
        }
        if !detected.is_empty() {
            doubts.add(DoubtKind::DetectedTypes, || {
                format!("the detected types are {}", detected.join(","))
            });
        }
    }
}

impl Column {
    fn all(names: Vec<Label>, options: &ImportOptions) -> Result<Vec<Self>, FormatError> {
        let mut named = vec![None; names.len()];
        for (name, wanted) in &options.column_types {
            let exact = names.iter().position(|own| own.as_str() == name);
            let at = exact.or_else(|| names.iter().position(|own| own.trim() == name.trim()));
            named[at.ok_or_else(|| no_column(name, &names))?] = Some(*wanted);
        }
        let column = |(name, named): (Label, Option<ColumnType>)| {
            let (choice, mut types) = match named {
                Some(wanted) => (Choice::Named, vec![wanted]),
                None if options.detects_types => {
                    (Choice::Detected(Misfits::default()), DETECTED.to_vec())
                }
                None => (Choice::Exact, EXACT.to_vec()),
            };
            // As numbers, the keys 1.10 and 1.1 would be equal.
            let is_key = options.key.as_deref() == Some(name.as_str());
            if named.is_none() && is_key {
                types.retain(|own| !matches!(own, ColumnType::Float | ColumnType::Decimal));
            }
            Self {
                name: unguarded(&name)
                    .and_then(|name| Label::new(&name).ok())
                    .unwrap_or(name),
                choice,
                types,
                has_cells: named.is_some(),
                grouped: None,
                has_fraction: false,
                commas: if is_key || named.is_some_and(|own| !NUMBERS.contains(&own)) {
                    Commas::RuledOut
                } else {
                    Commas::Absent
                },
            }
        };
        Ok(names.into_iter().zip(named).map(column).collect())
    }

    fn wanted(&self) -> ColumnType {
        let first = self.types.first().filter(|_| self.has_cells);
        first.copied().unwrap_or(ColumnType::Text)
    }

    fn is_fractional(&self) -> bool {
        matches!(self.wanted(), ColumnType::Float | ColumnType::Decimal)
    }

    fn survey(&mut self, written: &str, line: u64, numbers: Numbers) -> Result<(), FormatError> {
        let cell = written.trim();
        self.commas.add(cell, line);
        let is_exact = matches!(self.choice, Choice::Exact);
        let may_group = numbers.has_decimal_comma && matches!(self.commas, Commas::Possible(..));
        match &mut self.choice {
            Choice::Exact if !written.is_empty() => {
                let ungrouped = may_group.then(|| written.replace('.', ""));
                let plain = ungrouped.as_deref().unwrap_or(written);
                self.types.retain(|own| numbers.prints_back(plain, *own));
            }
            _ if cell.is_empty() => return Ok(()),
            Choice::Detected(misfits) => {
                misfits.add(cell, line, numbers);
                self.types.retain(|own| numbers.is_plainly(cell, *own));
            }
            _ => drop(self.value(cell, line, numbers, &mut Doubts::default())?),
        }
        // A column that has only cells such as `48.137` may hold coordinates or codes, so it stays text.
        self.has_cells |=
            !(is_exact && numbers.is_guess && cell.contains('.')) || cell.contains(',');
        if !cell.contains('.') {
            return Ok(());
        }
        if numbers.may_be_grouped(cell) {
            self.grouped.get_or_insert_with(|| (line, cell.to_owned()));
        } else {
            self.has_fraction = true;
        }
        Ok(())
    }

    fn value(
        &self,
        cell: &str,
        line: u64,
        numbers: Numbers,
        doubts: &mut Doubts,
    ) -> Result<Value, FormatError> {
        let wanted = self.wanted();
        if cell.is_empty() {
            return Ok(Value::Null);
        }
        if let Some(value) = numbers.typed(cell, wanted) {
            let is_number = matches!(value, Value::Int(_) | Value::Float(_) | Value::Decimal(_));
            if is_number && numbers.has_decimal_comma && cell.contains('.') && !cell.contains(',') {
                doubts.add(DoubtKind::ThousandsPoint, || {
                    format!("line {line}: {} is read as {value}", shown(cell))
                });
            }
            return Ok(value);
        }
        if wanted == ColumnType::Timestamp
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
        let cause = cell::cause(cell, wanted, numbers);
        let (cell, name, wanted) = (shown(cell), shown(&self.name), wanted.name());
        let detail = format!("{cell} in the column {name} is not of type {wanted}: {cause}");
        Err(FormatError::new(Kind::BadValue, detail).on_line(line))
    }
}

impl Misfits {
    fn add(&mut self, cell: &str, line: u64, numbers: Numbers) {
        if DETECTED
            .into_iter()
            .any(|own| numbers.is_plainly(cell, own))
        {
            self.fitting += 1;
            return;
        }
        self.others += 1;
        self.has_word |= !(cell.contains(',') && cell.starts_with(|c: char| c.is_ascii_digit()));
        self.first.get_or_insert_with(|| (line, cell.to_owned()));
    }

    fn describe(&self, name: &str, doubts: &mut Doubts) {
        if let Some((line, cell)) = &self.first
            && (self.fitting >= self.others || self.fitting > 0 && !self.has_word)
        {
            doubts.add(DoubtKind::MixedColumn, || stays_text(name, cell, *line));
        }
    }
}

impl Commas {
    fn add(&mut self, cell: &str, line: u64) {
        let is_clear = || cell.contains(',') && (cell.contains('.') || !is_grouped(cell, ','));
        match self {
            Self::RuledOut => {}
            _ if cell.bytes().all(|byte| byte.is_ascii_digit()) => {}
            _ if !WITH_COMMAS.is_plainly(cell, ColumnType::Float) => *self = Self::RuledOut,
            _ if !cell.contains([',', '.']) => {}
            Self::Absent => *self = Self::Possible(line, cell.to_owned(), is_clear()),
            Self::Possible(_, _, was_clear) => *was_clear |= is_clear(),
        }
    }
}

fn stays_text(name: &str, cell: &str, line: u64) -> String {
    let (name, cell) = (shown(name), shown(cell));
    format!(
        "the column {name} stays text because of {cell} on line {line}, unless it has a stored type"
    )
}

fn record(reader: &mut CsvReader<impl Read>) -> Option<Result<Record, FormatError>> {
    let first = reader.next()?;
    let (line, cells) = (reader.line(), reader.columns().count());
    let mut rows = Vec::with_capacity(cells + 1);
    for item in [first].into_iter().chain(reader.by_ref().take(cells)) {
        match item {
            Ok(Item::Row(row)) => rows.push(without_guards(row)),
            Ok(_) => {}
            Err(cause) => return Some(Err(cause)),
        }
    }
    Some(Ok(Record { line, rows }))
}

fn is_fatal(cause: &FormatError) -> bool {
    cause.skipped_nodes() == 0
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
