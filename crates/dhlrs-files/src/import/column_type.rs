//! The types of the columns of a table.

use dhlrs_bag::formats::{JsonToken, JsonTokens, bytes_of_base64, number_from_json};
use dhlrs_bag::{List, Value};

/// The type of a column of a table. An empty cell is null, unless the type is `Text`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ColumnType {
    /// `null`.
    Null,
    /// `true` or `false`.
    Bool,
    /// A 64-bit integer.
    Int,
    /// A number with a fraction, `nan`, `inf` or `-inf`.
    Float,
    /// The string, unchanged.
    Text,
    /// Base64.
    Bytes,
    /// RFC 3339.
    Timestamp,
    /// A number with up to 28 decimal places, which are kept.
    Decimal,
    /// A flat JSON list.
    List,
}

impl ColumnType {
    /// The type's name in messages: `float`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool => "bool",
            Self::Int => "int",
            Self::Float => "float",
            Self::Text => "text",
            Self::Bytes => "bytes",
            Self::Timestamp => "timestamp",
            Self::Decimal => "decimal",
            Self::List => "list",
        }
    }

    /// Parses a string. Returns `None` if the string is not of this type.
    #[must_use]
    pub fn parse(self, text: &str) -> Option<Value> {
        match self {
            Self::Null => (text == "null").then_some(Value::Null),
            Self::Bool => text.parse().ok().map(Value::Bool),
            Self::Int => text.parse().ok().map(Value::Int),
            Self::Float => float(text).map(Value::Float),
            Self::Text => Some(text.into()),
            Self::Bytes => bytes_of_base64(text).ok().map(Value::Bytes),
            Self::Timestamp => text.parse().ok().map(Value::Timestamp),
            Self::Decimal => text.parse().ok().map(Value::Decimal),
            Self::List => list(text).map(Value::List),
        }
    }
}

fn float(text: &str) -> Option<f64> {
    match text.to_ascii_lowercase().as_str() {
        "nan" => Some(f64::NAN),
        "inf" | "infinity" => Some(f64::INFINITY),
        "-inf" | "-infinity" => Some(f64::NEG_INFINITY),
        _ => text.parse().ok().filter(|number: &f64| number.is_finite()),
    }
}

fn list(text: &str) -> Option<List> {
    let mut tokens = JsonTokens::new(text.as_bytes());
    let JsonToken::ListStart = tokens.next_token().ok()?? else {
        return None;
    };
    let mut items = Vec::new();
    loop {
        items.push(match tokens.next_token().ok()?? {
            JsonToken::Null => Value::Null,
            JsonToken::Bool(value) => Value::Bool(value),
            JsonToken::Text(text) => text.into(),
            JsonToken::Number(number) => number_from_json(&number).ok()?,
            JsonToken::ListEnd => break,
            _ => return None,
        });
    }
    let is_at_end = tokens.next_token().ok()?.is_none();
    List::new(items).ok().filter(|_| is_at_end)
}
