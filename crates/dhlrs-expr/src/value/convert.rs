//! Conversions between value types. They go through strings, and accept the formats that devices and forms commonly
//! use.

use std::collections::BTreeMap;

use dhlrs_bag::{
    Decimal, List, Text, Timestamp, Value,
    formats::{JsonToken, JsonTokens},
};

use super::{
    document::{flat, is_document},
    exact::equal_int,
};
use crate::FieldKind;

/// Converts a value to `kind`; `None` if that is impossible. Null stays Null. A document fits no kind.
pub fn convert(value: Value, kind: FieldKind) -> Option<Value> {
    if is_document(&value) {
        return None;
    }
    let value = flat(&value).unwrap_or(value);
    if value.is_null() || kind.has(&value) {
        return Some(value);
    }
    if kind == FieldKind::Number {
        return number(value.as_text()?.trim_ascii());
    }
    if kind == FieldKind::Int {
        return value
            .as_text()
            .map_or_else(|| equal_int(&value), int)
            .map(Value::Int);
    }
    let text = value.to_string();
    match kind {
        FieldKind::Bool => text.parse().ok().map(Value::Bool),
        FieldKind::Float => match text.as_str() {
            "nan" => Some(Value::Float(f64::NAN)),
            "inf" => Some(Value::Float(f64::INFINITY)),
            "-inf" => Some(Value::Float(f64::NEG_INFINITY)),
            _ => finite(&text),
        },
        FieldKind::Decimal => Decimal::from_scientific(&text).ok().map(Value::Decimal),
        FieldKind::Timestamp => timestamp(&text).map(Value::Timestamp),
        FieldKind::List => match json_value(&text)? {
            list @ Value::List(_) => Some(list),
            _ => None,
        },
        FieldKind::Text => Some(Value::from(text)),
        FieldKind::Any | FieldKind::Int | FieldKind::Number => None,
    }
}

/// Reads a string as a number, to compare it with `other`. `None`: the string is not numeric, or `other` is no number.
pub fn number_beside(text: &Value, other: &Value) -> Option<Value> {
    let text = text.as_text()?.trim_ascii();
    match other {
        // The float 0.1 is greater than the decimal 0.1.
        Value::Decimal(_) if let Ok(exact) = Decimal::from_scientific(text) => {
            Some(Value::Decimal(exact))
        }
        Value::Int(_) | Value::Float(_) | Value::Decimal(_) => number(text),
        _ => None,
    }
}

fn int(text: &str) -> Option<i64> {
    let with_point = || equal_int(&Value::Decimal(Decimal::from_scientific(text).ok()?));
    text.parse().ok().or_else(with_point)
}

// Parses a number. An integer becomes an Int, or a Decimal if it exceeds 64 bits. Any other number becomes a Float.
fn number(text: &str) -> Option<Value> {
    if let Ok(number) = text.parse() {
        return Some(Value::Int(number));
    }
    let whole = text
        .parse()
        .ok()
        .and_then(|digits| Decimal::new(digits, 0).ok());
    whole.map(Value::Decimal).or_else(|| finite(text))
}

fn finite(text: &str) -> Option<Value> {
    let number = text.parse().ok().filter(|number: &f64| number.is_finite());
    number.map(Value::Float)
}

// Parses an RFC 3339 timestamp. Also accepts the short offsets of ISO 8601, such as `+07` and `+0300`.
pub(super) fn timestamp(text: &str) -> Option<Timestamp> {
    text.parse().ok().or_else(|| {
        let sign = text.rfind(['+', '-'])?;
        let (to_hours, minutes) = text.split_at_checked(sign + "+07".len())?;
        let minutes = if minutes.is_empty() { "00" } else { minutes };
        format!("{to_hours}:{minutes}").parse().ok()
    })
}

/// Parses JSON that contains a scalar or a flat list.
pub(crate) fn json_value(text: &str) -> Option<Value> {
    let mut reader = JsonTokens::new(text.as_bytes());
    let first = reader.next_token().ok()??;
    if first != JsonToken::ListStart {
        let value = first.into_scalar()?;
        return reader.next_token().ok()?.is_none().then_some(value);
    }
    let mut items = Vec::new();
    loop {
        match reader.next_token().ok()?? {
            JsonToken::ListEnd => break,
            item => items.push(item.into_scalar()?),
        }
    }
    let is_all = reader.next_token().ok()?.is_none();
    let list = List::new(items).ok().map(Value::List);
    list.filter(|_| is_all)
}

/// Returns the scalar members of a JSON object, keyed by name. Any other input becomes a single field named `value`.
pub fn json_fields(text: &str) -> BTreeMap<Text, Value> {
    json_object(text).unwrap_or_else(|| {
        let value = json_value(text).unwrap_or_else(|| Value::from(text));
        BTreeMap::from([(Text::new("value"), value)])
    })
}

fn json_object(text: &str) -> Option<BTreeMap<Text, Value>> {
    let mut reader = JsonTokens::new(text.as_bytes());
    if reader.next_token().ok()?? != JsonToken::ObjectStart {
        return None;
    }
    let mut fields = BTreeMap::new();
    let mut name = None;
    // Nested objects and lists become Null, just like a field whose bag node has children.
    let mut depth = 1;
    while depth > 0 {
        match reader.next_token().ok()?? {
            JsonToken::ObjectStart | JsonToken::ListStart => depth += 1,
            JsonToken::ObjectEnd | JsonToken::ListEnd => depth -= 1,
            JsonToken::Key(key) if depth == 1 => name = Some(key),
            token if depth == 1 => {
                if let Some(name) = name.take() {
                    fields.insert(name, token.into_scalar().unwrap_or_default());
                }
            }
            _ => {}
        }
    }
    reader.next_token().ok()?.is_none().then_some(fields)
}

#[cfg(test)]
mod tests {
    use dhlrs_bag::Value;

    use super::convert;
    use crate::FieldKind::{self, Decimal, Int, Number, Timestamp};

    #[track_caller]
    fn converts(value: impl Into<Value>, kind: FieldKind, expected: Option<&str>) {
        let printed = convert(value.into(), kind).map(|value| value.to_string());
        assert_eq!(printed.as_deref(), expected);
    }

    #[test]
    fn numbers_convert_if_no_digit_is_lost() {
        converts(-12.0, Int, Some("-12"));
        converts(12.5, Int, None);
        converts(i64::MAX as f64, Int, None);
        converts(3e-7, Decimal, Some("0.0000003"));
        converts(3e-29, Decimal, None);
        converts(" 0031.50", Number, Some("31.5"));
        converts("+8", Number, Some("8"));
        converts("18446744073709551617", Number, Some("18446744073709551617"));
        converts("nan", Number, None);
    }

    #[test]
    fn a_time_needs_an_offset_which_may_be_short() {
        let noon = Some("2024-02-29T12:00:00Z");
        converts("2024-02-29T07:00:00.000-05", Timestamp, noon);
        converts("2024-02-29 17:45:00+0545", Timestamp, noon);
        converts("2024-02-29 12:00:00", Timestamp, None);
        converts("2024-02-29", Timestamp, None);
    }
}
