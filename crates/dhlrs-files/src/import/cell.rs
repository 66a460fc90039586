//! The typed value of a cell.

use dhlrs_bag::Value;
use dhlrs_document::{cell_text, is_grouped, with_point};

use super::column_type::ColumnType;

/// The number of digits that a float represents exactly. A longer number may be an identifier.
const FLOAT_DIGITS_MAX: usize = 15;

/// The types that a column has by default if its cells print back unchanged, in this order.
pub(super) const EXACT: [ColumnType; 2] = [ColumnType::Int, ColumnType::Decimal];

/// The types that detection tries, in this order.
pub(super) const DETECTED: [ColumnType; 4] = [
    ColumnType::Int,
    ColumnType::Float,
    ColumnType::Bool,
    ColumnType::Timestamp,
];

/// The number format of a table.
#[derive(Debug, Clone, Copy)]
pub(super) struct Numbers {
    /// Whether a comma is the decimal separator, and points group thousands.
    pub(super) has_decimal_comma: bool,
    /// Whether the decimal comma was detected, and not set by the caller.
    pub(super) is_guess: bool,
}

impl Numbers {
    /// Parses a non-empty cell. Returns `None` if the cell is not of the wanted type.
    pub(super) fn typed(self, cell: &str, wanted: ColumnType) -> Option<Value> {
        let text = match wanted {
            // Accept 12.0, which some programs write in an integer column with empty cells. Reject 12.000, because the
            // point may group thousands.
            ColumnType::Int => {
                let number = self.with_point(cell)?;
                let whole = number.strip_suffix(".0").or(number.strip_suffix(".00"));
                whole.unwrap_or(&number).to_owned()
            }
            ColumnType::Float | ColumnType::Decimal => self.with_point(cell)?,
            ColumnType::Bool => cell.to_ascii_lowercase(),
            _ => cell.to_owned(),
        };
        wanted.parse(&text)
    }

    /// Whether an export would write the typed value as this cell.
    pub(super) fn prints_back(self, cell: &str, wanted: ColumnType) -> bool {
        let value = self.typed(cell, wanted);
        value.is_some_and(|value| cell_text(&value, self.has_decimal_comma) == cell)
    }

    /// Whether a non-empty cell unambiguously has this type. `007`, `+49` and `1234e56` are
    /// strings.
    pub(super) fn is_plainly(self, cell: &str, wanted: ColumnType) -> bool {
        let is_plain = |text: String| {
            let text = text.strip_prefix('-').unwrap_or(&text);
            let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "+"));
            let significant = digits.bytes().filter(u8::is_ascii_digit).count();
            !matches!(digits.as_bytes(), [b'0', b'0'..=b'9', ..])
                && digits.starts_with(|c: char| c.is_ascii_digit())
                && !digits.ends_with('.')
                && exponent.starts_with(['+', '-'])
                && match wanted {
                    ColumnType::Int => !digits.contains('.'),
                    _ => digits.contains('.') || significant <= FLOAT_DIGITS_MAX,
                }
        };
        let is_number = matches!(wanted, ColumnType::Int | ColumnType::Float);
        (!is_number || self.with_point(cell).is_some_and(is_plain))
            && self.typed(cell, wanted).is_some()
    }

    /// Parses the number in a cell, for computing column sums.
    pub(super) fn float(self, cell: &str) -> Option<f64> {
        let number = match self.has_decimal_comma {
            true => self.with_point(cell)?.parse().ok(),
            false => cell.parse().ok(),
        };
        number.filter(|number: &f64| number.is_finite())
    }

    /// Whether the point in a number may group thousands, as in `1.250`.
    pub(super) fn may_be_grouped(self, cell: &str) -> bool {
        !self.has_decimal_comma && cell.matches('.').count() == 1 && is_grouped(cell, '.')
    }

    fn with_point(self, cell: &str) -> Option<String> {
        if !self.has_decimal_comma {
            return Some(cell.to_owned());
        }
        with_point(cell)
    }
}

/// Parses a date, or a date and a time without a zone, as a timestamp in UTC.
pub(super) fn in_utc(cell: &str) -> Option<Value> {
    let completions = ["Z", ":00Z", "T00:00:00Z"].iter();
    let mut times = completions.filter_map(|rest| format!("{cell}{rest}").parse().ok());
    times.next().map(Value::Timestamp)
}

/// Returns the likely reason why a cell does not match its column's type.
pub(super) fn cause(cell: &str, wanted: ColumnType, numbers: Numbers) -> &'static str {
    let is_numeral = cell.contains(|c: char| c.is_ascii_digit());
    match wanted {
        ColumnType::Timestamp => "write a date as 2026-01-31, and a time as 2026-01-31T12:00:00Z",
        ColumnType::Bool => "write true or false",
        ColumnType::List | ColumnType::Bytes | ColumnType::Null | ColumnType::Text => {
            "`dhlrs set --help` shows the syntax of each type"
        }
        _ if !is_numeral => {
            "leave the cell empty if it has no value, and remove rows of units or notes"
        }
        _ if numbers.has_decimal_comma && cell.contains('.') => {
            "with `Import::decimal_comma`, a point can only be a thousands separator"
        }
        _ if !numbers.has_decimal_comma && cell.contains(',') => {
            "if the comma is the decimal separator, add `Import::decimal_comma`; if it groups thousands, remove it"
        }
        ColumnType::Int => "an int must be a 64-bit integer, without a unit or spaces",
        _ => "write the number without a unit, a currency or spaces",
    }
}
