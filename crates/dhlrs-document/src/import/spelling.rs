//! Values as the texts of a file without types.

use dhlrs_bag::Value;
use dhlrs_bag::document::Document;
use dhlrs_bag::formats::{bytes_of_base64, number_from_json, value_to_json};

use crate::error::{PlanError, PlanErrorKind};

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

/// Reads the text of the field `name` as the type of the stored value. Over a number or a time, a word such as `n/a`
/// and a code such as `007` stay text.
///
/// # Errors
///
/// `Exists` if the text is no spelling of that type, or has two readings.
pub fn retyped(
    name: &str,
    written: &str,
    stored: &Value,
    has_decimal_comma: bool,
) -> Result<Value, PlanError> {
    let text = written.trim();
    let is_code =
        matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..]) && text.parse::<u128>().is_ok();
    let (value, example) = match stored {
        Value::Null if written.is_empty() => return Ok(Value::Null),
        Value::Null | Value::Text(_) => return Ok(written.into()),
        // An export with semicolons has points, although one of its texts may look like a decimal comma.
        _ if [has_decimal_comma, false]
            .iter()
            .any(|&comma| written == cell_text(stored, comma)) =>
        {
            return Ok(stored.clone());
        }
        _ if text.is_empty() => return Ok(Value::Null),
        Value::List(_) => {
            let value = Document::parse(text).ok().and_then(Document::into_value);
            (value.filter(|list| list.as_list().is_some()), "[1,\"a\"]")
        }
        // Spreadsheets save `TRUE` and `FALSE`.
        Value::Bool(_) => (
            text.to_ascii_lowercase().parse().ok().map(Value::Bool),
            "true or false",
        ),
        Value::Bytes(_) => (bytes_of_base64(text).ok().map(Value::Bytes), "base64"),
        _ if is_code || !text.contains(char::is_numeric) => return Ok(written.into()),
        Value::Timestamp(_) => (
            text.parse().ok().map(Value::Timestamp),
            "2026-01-31T12:00:00Z",
        ),
        _ => (number(text, stored, has_decimal_comma), "1250 or 1.25"),
    };
    value.ok_or_else(|| {
        PlanErrorKind::Exists.because(format!(
            "`{name}` has the type {}, and `{text:.40}` is not clearly of that type: write it as {example}",
            stored.type_name()
        ))
    })
}

/// Reads a number with a decimal point or comma. A single separator before three digits needs the confirmation of the
/// table's format, and also of the stored type if the separator is a point.
fn number(text: &str, stored: &Value, has_decimal_comma: bool) -> Option<Value> {
    let is_int = matches!(stored, Value::Int(_));
    let is_ambiguous = if text.contains(',') {
        !has_decimal_comma && !text.contains('.') && is_grouped(text, ',')
    } else {
        text.contains('.') && is_grouped(text, '.') && has_decimal_comma != is_int
    };
    // The text may be a phone number, or a long integer that a spreadsheet has rounded.
    let is_other = text.starts_with('+') || is_int && text.contains(['e', 'E']);
    if is_ambiguous || is_other {
        return None;
    }
    let uses_commas = text.contains(',') || is_int && is_grouped(text, '.');
    let text = if uses_commas {
        with_point(text)?
    } else {
        text.to_owned()
    };
    let plain = text.strip_suffix(".0").filter(|_| is_int).unwrap_or(&text);
    let number = number_from_json(plain).ok();
    // Beside integers, a number that would lose digits as a float becomes a decimal.
    let is_exact = number.as_ref().is_some_and(|own| own.to_string() == plain);
    if matches!(stored, Value::Float(_)) || is_int && is_exact {
        return number;
    }
    text.parse().ok().map(Value::Decimal)
}

/// Respells `1.250,5` as `1250.5`. `None`: a point does not group thousands.
#[must_use]
pub fn with_point(number: &str) -> Option<String> {
    let (whole, fraction) = number.split_at(number.find(',').unwrap_or(number.len()));
    (!whole.contains('.') || is_grouped(whole, '.'))
        .then(|| whole.replace('.', "") + &fraction.replace(',', "."))
}

/// Whether each `separator` in a number may group thousands.
#[must_use]
pub fn is_grouped(number: &str, separator: char) -> bool {
    let mut groups = number.trim_start_matches(['+', '-']).split(separator);
    let first = groups.next().unwrap_or_default();
    (1..=3).contains(&first.len())
        && !first.starts_with('0')
        && groups.all(|group| group.len() == 3)
}
