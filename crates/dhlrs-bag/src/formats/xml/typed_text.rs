//! Encodes values as text with a type code, such as `1.50::N`, as in Genro's XML.

use super::characters::is_xml_text;
use crate::{
    Value,
    formats::{JsonTokens, read_json_value, type_code::decoded, value_to_json},
};

/// Returns a value's type code and string form; `None` for a Text, which is written unchanged.
pub(super) fn coded(value: &Value) -> Option<(&'static str, String)> {
    Some(match value {
        Value::Text(text) if is_xml_text(text) => return None,
        Value::Null => ("NN", String::new()),
        Value::Bool(_) => ("B", value.to_string()),
        Value::Int(_) => ("L", value.to_string()),
        Value::Float(number) if number.is_nan() => ("R", "nan".to_owned()),
        Value::Float(_) => ("R", value.to_string()),
        Value::Bytes(_) => ("RAW", value.to_string()),
        Value::Timestamp(_) => ("DHZ", value.to_string()),
        Value::Decimal(_) => ("N", value.to_string()),
        // Values that XML cannot represent are written as JSON.
        Value::Text(_) | Value::List(_) => ("JS", escaped(value_to_json(value))),
    })
}

// Escapes the two noncharacters that JSON allows but XML forbids.
pub(super) fn escaped(json: String) -> String {
    match is_xml_text(&json) {
        true => json,
        false => json
            .replace('\u{fffe}', "\\ufffe")
            .replace('\u{ffff}', "\\uffff"),
    }
}

/// Formats an attribute in the typed form. A Text is left unchanged if it would be read back as a
/// Text.
pub(super) fn attribute(value: &Value) -> String {
    match (coded(value), value.as_text()) {
        (None, Some(text)) => match attribute_value(text) {
            Ok(Value::Text(same)) if same == text => text.to_owned(),
            _ => format!("{text}::T"),
        },
        (Some((code, text)), _) => format!("{text}::{code}"),
        (None, None) => value.to_string(),
    }
}

/// Parses the value of an attribute. `Err` describes an invalid typed value.
pub(super) fn attribute_value(text: &str) -> Result<Value, String> {
    if let Some((text, code)) = text.rsplit_once("::")
        && let Some(value) = decoded(text, code)
    {
        return value.map_err(|error| error.to_string());
    }
    Ok(match spelled_in_json(text) {
        // A JSON null means that the attribute is absent. Genro omits it too.
        Some(value) => value,
        None => Value::from(text),
    })
}

// Parses a JSON number, boolean or quoted string, or a flat list of these types.
fn spelled_in_json(text: &str) -> Option<Value> {
    let first = text.trim_start().bytes().next()?;
    match first {
        b'[' => read_json_value(text).ok(),
        b'-' | b'0'..=b'9' | b't' | b'f' | b'n' | b'"' => {
            let mut tokens = JsonTokens::new(text.as_bytes());
            let token = tokens.next_token().ok()??;
            let None = tokens.next_token().ok()? else {
                return None;
            };
            token.into_scalar()
        }
        _ => None,
    }
}
