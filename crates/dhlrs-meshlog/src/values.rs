//! Converts between tree values and Python's JSON.

use std::fmt::Write;

use dhlrs_bag::{List, Value};

use crate::json::Json;

/// Converts part of an event to a tree value. Anything other than a plain value is stored as JSON text.
pub(crate) fn shown(json: &Json<'_>) -> Value {
    let plain = match json {
        Json::List(items) => {
            let items: Option<Vec<_>> = items.iter().map(scalar).collect();
            items.and_then(|items| List::new(items).ok().map(Value::List))
        }
        _ => scalar(json),
    };
    plain.unwrap_or_else(|| as_text(json))
}

pub(crate) fn as_text(json: &Json<'_>) -> Value {
    json.to_string().as_str().into()
}

fn scalar(json: &Json<'_>) -> Option<Value> {
    let Json::Token(token) = json else {
        return None;
    };
    match *token {
        "null" => Some(Value::Null),
        "true" => Some(true.into()),
        "false" => Some(false.into()),
        _ if token.starts_with('"') => Some(json.text()?.as_str().into()),
        _ if token.contains(['.', 'e', 'E']) => {
            let number: f64 = token.parse().ok()?;
            number.is_finite().then_some(Value::Float(number))
        }
        _ => token.parse().ok().map(Value::Int),
    }
}

/// Formats a value like Python's `json.dumps`. Returns `None` if the value is not a plain JSON value.
pub(crate) fn spelled(value: &Value) -> Option<String> {
    match value {
        Value::Null => Some("null".to_owned()),
        Value::Bool(flag) => Some(flag.to_string()),
        Value::Int(number) => Some(number.to_string()),
        Value::Float(number) if number.is_finite() => spelled_float(*number),
        Value::Text(text) => Some(spelled_text(text)),
        Value::List(list) => {
            let items: Option<Vec<_>> = list.items().iter().map(spelled).collect();
            Some(format!("[{}]", items?.join(",")))
        }
        _ => None,
    }
}

fn spelled_float(number: f64) -> Option<String> {
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e')?;
    Some(match exponent.parse::<i32>().ok()? {
        -4..16 if number.fract() == 0.0 => format!("{number:.1}"),
        -4..16 => number.to_string(),
        exponent => format!("{digits}e{exponent:+03}"),
    })
}

pub(crate) fn spelled_text(text: &str) -> String {
    let mut token = String::from('"');
    for unit in text.encode_utf16() {
        match u8::try_from(unit).map(char::from) {
            Ok('"') => token += "\\\"",
            Ok('\\') => token += "\\\\",
            Ok('\u{8}') => token += "\\b",
            Ok('\u{c}') => token += "\\f",
            Ok('\n') => token += "\\n",
            Ok('\r') => token += "\\r",
            Ok('\t') => token += "\\t",
            Ok(char @ ' '..='~') => token.push(char),
            _ => _ = write!(token, "\\u{unit:04x}"),
        }
    }
    token + "\""
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Value {
        shown(&Json::parse(text.as_bytes()).unwrap())
    }

    /// The texts are the output of Python's `json.dumps`.
    #[test]
    fn plain_values_keep_the_spelling_of_python() {
        let texts = [
            "null",
            "true",
            "-9223372036854775808",
            "1.0",
            "-0.0",
            "0.0001",
            "1e-05",
            "1e-07",
            "5e-324",
            "1e+16",
            "1.5e+300",
            "9999999999999998.0",
            "0.30000000000000004",
            r#""\u007f\u00e9\ud83d\ude00\n\"\\/\u0000""#,
            r#"[1,2.5,"a",null]"#,
            "[]",
        ];
        for text in texts {
            let value = read(text);
            assert_eq!(spelled(&value).as_deref(), Some(text), "{value:?}");
        }
    }

    #[test]
    fn other_values_show_as_their_json() {
        for text in [
            "NaN",
            "-Infinity",
            "1e999",
            "9223372036854775808",
            r#""\ud800""#,
            "[[1]]",
            "[NaN]",
            r#"{"a":1}"#,
        ] {
            assert_eq!(read(text), Value::from(text));
        }
    }
}
