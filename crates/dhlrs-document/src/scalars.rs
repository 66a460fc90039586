//! Keeps the type of a stored value, if its writer has no way to state that type.

use std::mem::discriminant;

use dhlrs_bag::document::Document;
use dhlrs_bag::formats::{bytes_of_base64, number_from_json, value_to_json};
use dhlrs_bag::{Bag, List, VALUE_BYTES_MAX, Value};
use dhlrs_path::Path;

use crate::error::{PlanError, invalid};
use crate::item_matcher::sources;

/// Converts a value to the type of the stored one, if it is a spelling of that type. JavaScript writes 21.0 as 21, and
/// plain JSON and Rust strings hold decimals, times and bytes as text.
pub(crate) fn with_stored_type(value: &Value, stored: Option<&Value>, is_typed: bool) -> Value {
    let converted = match (value, stored) {
        (Value::Text(text), Some(Value::Decimal(_))) => {
            let decimal = text.as_str().parse().ok().map(Value::Decimal);
            decimal.filter(|decimal| decimal.to_string() == text.as_str())
        }
        (Value::Text(text), Some(Value::Timestamp(_))) => {
            text.as_str().parse().ok().map(Value::Timestamp)
        }
        (Value::Text(text), Some(stored @ Value::Float(number))) if !number.is_finite() => {
            (stored.to_string() == text.as_str()).then(|| stored.clone())
        }
        // Many words are valid base64, so only the stored bytes themselves are recognised.
        (Value::Text(text), Some(bytes @ Value::Bytes(_))) => {
            let tagged = format!(r#"{{"$b64":"{}"}}"#, text.as_str());
            (value_to_json(bytes) == tagged).then(|| bytes.clone())
        }
        _ if is_typed => None,
        (Value::Int(number), Some(Value::Float(_))) => {
            let is_exact = number.unsigned_abs() < 1 << f64::MANTISSA_DIGITS;
            is_exact.then_some(Value::Float(*number as f64))
        }
        (Value::Int(_) | Value::Float(_), Some(stored @ Value::Decimal(_))) => {
            as_decimal(&value.to_string(), stored)
        }
        _ => None,
    };
    converted.unwrap_or_else(|| value.clone())
}

/// Returns the stored value or attribute at a path.
pub(crate) fn stored_scalar<'a>(tree: &'a Bag, path: &Path<'_>) -> Option<&'a Value> {
    let node = tree.stored_node(&path.without_query())?;
    match path.query() {
        None => node.stored_value(),
        Some(query) => node.attribute(&query.names().next()?),
    }
}

/// Converts a single value of a writer that has stated no type. `None`: the value stays as it is.
pub(crate) fn untyped(value: &Value, stored: Option<&Value>) -> Option<Value> {
    match (value, stored?) {
        (Value::Text(text), Value::Bytes(_)) => bytes_of_base64(text).ok().map(Value::Bytes),
        (_, Value::Decimal(_) | Value::Timestamp(_)) => {
            Some(with_stored_type(value, stored, false))
        }
        _ => None,
    }
}

/// Like [`untyped`], for a plain edit. There bytes are the spelling of a number, which a decimal or a text can keep.
pub(crate) fn untyped_plain(
    value: &Value,
    stored: Option<&Value>,
) -> Result<Option<Value>, PlanError> {
    let text = stored.and_then(Value::as_text);
    let keeps_text = text.is_some_and(looks_like_scalar);
    let spelling = match value {
        Value::Bytes(spelling) => String::from_utf8_lossy(spelling.as_slice()),
        Value::Int(_) | Value::Bool(_) if keeps_text => value.to_string().into(),
        _ => return Ok(untyped(value, stored)),
    };
    if keeps_text {
        return Ok(Some(Value::from(&*spelling)));
    }
    if matches!(stored, Some(Value::Decimal(_))) && !spelling.contains(['e', 'E']) {
        return Ok(Some(Value::Decimal(spelling.parse().map_err(invalid)?)));
    }
    let number = number_from_json(&spelling).map_err(invalid)?;
    if text.is_some() && number.to_string() != spelling {
        return Err(invalid(format!(
            "`{spelling}` would replace a text by the number {number}: choose with `--type text` or `--type {}`",
            number.type_name()
        )));
    }
    Ok(Some(untyped(&number, stored).unwrap_or(number)))
}

/// Whether a text looks like a boolean or a number, such as `1.10`, `007` or `+4930`.
fn looks_like_scalar(text: &str) -> bool {
    let has_digit = text.bytes().any(|byte| byte.is_ascii_digit());
    text.parse::<bool>().is_ok() || has_digit && text.parse::<f64>().is_ok()
}

/// A number that equals the stored decimal keeps its zeros.
fn as_decimal(number: &str, stored: &Value) -> Option<Value> {
    let decimal = Value::Decimal(number.parse().ok()?);
    let shortest = |value: &Value| {
        let text = value.to_string();
        if text.contains('.') {
            return text.trim_end_matches('0').trim_end_matches('.').to_owned();
        }
        text
    };
    if shortest(&decimal) == shortest(stored) {
        return Some(stored.clone());
    }
    Some(decimal)
}

/// Converts a list of scalars to one value. `None`: it has other items, or is too large.
///
/// If all stored items have one type, each item takes that type. Otherwise only an unchanged item keeps its type.
pub(crate) fn flat_list(items: &[Document], stored: &[Value], is_typed: bool) -> Option<Value> {
    let values = items.iter().map(|item| match item {
        Document::Scalar(value) => Some(value),
        _ => None,
    });
    let values: Vec<_> = values.collect::<Option<_>>()?;
    let is_uniform = stored
        .windows(2)
        .all(|pair| discriminant(&pair[0]) == discriminant(&pair[1]));
    let origins = if is_uniform {
        vec![Some(0); items.len()]
    } else {
        let old = Vec::from_iter(stored.iter().map(Document::of_value));
        sources(&Vec::from_iter(&old), items)
    };
    let values = values.into_iter().zip(origins).map(|(value, origin)| {
        with_stored_type(value, origin.and_then(|at| stored.get(at)), is_typed)
    });
    let list = Value::List(List::new(values.collect()).ok()?);
    (list.encoded_bytes() <= VALUE_BYTES_MAX).then_some(list)
}
