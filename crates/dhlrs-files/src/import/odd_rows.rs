//! Detects rows of a table that look like units or sums, and not like records.

use super::cell::Numbers;
use crate::note::ambiguities::{DoubtKind, Doubts};

/// The maximum length of a cell that may be a unit.
const UNIT_CHARS_MAX: usize = 12;

const SUM_WORDS: [&str; 12] = [
    "total",
    "totals",
    "subtotal",
    "grand total",
    "sum",
    "average",
    "mean",
    "summe",
    "gesamt",
    "totale",
    "somme",
    "suma",
];

/// The first row, the last row, and a tally of each column in between.
#[derive(Debug, Default)]
pub(super) struct OddRows {
    rows: u64,
    first_line: u64,
    last_line: u64,
    /// Whether the last row has a word such as `Total`.
    is_last_named: bool,
    columns: Vec<Column>,
}

#[derive(Debug, Default)]
struct Column {
    first: Cell,
    last: Cell,
    /// The sum over all rows.
    sum: f64,
    numbers: u64,
    texts: u64,
}

#[derive(Debug, Default, Clone, Copy, PartialEq)]
enum Cell {
    #[default]
    Empty,
    Number(f64),
    Bracketed,
    Short,
    Long,
}

impl OddRows {
    /// Processes the next row.
    pub(super) fn row<'a>(
        &mut self,
        line: u64,
        cells: impl Iterator<Item = &'a str>,
        numbers: Numbers,
        doubts: &mut Doubts,
    ) {
        let (mut words, mut is_named, mut has_number) = (0, false, false);
        for (at, text) in cells.map(str::trim).enumerate() {
            let cell = Cell::of(text, numbers);
            if at == self.columns.len() {
                self.columns.push(Column {
                    first: cell,
                    ..Column::default()
                });
            }
            let column = &mut self.columns[at];
            column.last = cell;
            match cell {
                Cell::Empty => {}
                Cell::Number(number) => {
                    column.sum += number;
                    column.numbers += 1;
                    has_number = true;
                }
                _ => {
                    column.texts += 1;
                    let is_numeral = text.starts_with(|c: char| c.is_ascii_digit());
                    has_number |= is_numeral;
                    words += u32::from(!is_numeral);
                    is_named |= words == 1 && is_sum_word(text);
                }
            }
        }
        if self.rows == 0 {
            self.first_line = line;
        }
        self.is_last_named = self.rows > 0 && is_named && words == 1 && has_number;
        (self.rows, self.last_line) = (self.rows + 1, line);
        if self.is_last_named {
            doubts.add(DoubtKind::SumRow, || {
                format!("line {line} looks like a row of sums")
            });
        }
    }

    /// Checks the first and the last row.
    pub(super) fn finish(&self, doubts: &mut Doubts) {
        if self.begins_with_units() {
            doubts.add(DoubtKind::UnitsRow, || {
                format!("line {} looks like a row of units", self.first_line)
            });
        }
        if !self.is_last_named && self.ends_with_sums() {
            doubts.add(DoubtKind::SumRow, || {
                format!("line {} looks like a row of sums", self.last_line)
            });
        }
    }

    fn begins_with_units(&self) -> bool {
        let firsts = || self.columns.iter().map(|column| column.first);
        let is_unit = |column: &&Column| {
            matches!(column.first, Cell::Bracketed | Cell::Short)
                && column.texts == 1
                && column.numbers > 0
        };
        let units = self.columns.iter().filter(is_unit).count();
        let is_marked =
            firsts().next() == Some(Cell::Empty) || firsts().any(|cell| cell == Cell::Bracketed);
        firsts().all(|cell| !matches!(cell, Cell::Number(_) | Cell::Long))
            && (units > 1 || units == 1 && is_marked)
    }

    fn ends_with_sums(&self) -> bool {
        let is_sum = |column: &Column| match column.last {
            Cell::Number(last) => {
                column.numbers > 2
                    && last != 0.0
                    && (column.sum - 2.0 * last).abs() <= last.abs() * 1e-9
            }
            _ => false,
        };
        let is_gap = |column: &Column| {
            column.last == Cell::Empty && column.texts + column.numbers + 1 == self.rows
        };
        // The first column often numbers the rows, and 1 + 2 = 3.
        self.columns.iter().skip(1).any(is_sum) && self.columns.iter().any(is_gap)
    }
}

impl Cell {
    fn of(text: &str, numbers: Numbers) -> Self {
        match numbers.float(text) {
            Some(number) => Self::Number(number),
            None if text.is_empty() => Self::Empty,
            None if text.chars().nth(UNIT_CHARS_MAX).is_some() => Self::Long,
            None if text.starts_with(['[', '(']) => Self::Bracketed,
            None => Self::Short,
        }
    }
}

fn is_sum_word(text: &str) -> bool {
    let word = text.trim_end_matches([':', ' ']);
    SUM_WORDS
        .iter()
        .any(|known| word.eq_ignore_ascii_case(known))
}
