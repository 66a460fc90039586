//! Parses VALUE arguments. Valid JSON is parsed as JSON; anything else is a literal string.

use dhlrs::files::ColumnType;
use dhlrs_bag::formats::{JsonToken, JsonTokens, number_from_json};
use dhlrs_bag::{Bytes, LIST_ITEMS_MAX, List, Timestamp, Value, ValueErrorKind};
use dhlrs_json::document::Document;

use crate::error::{Failure, FailureKind};
use crate::values::target::shown;

/// The values of `--type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, clap::ValueEnum)]
pub enum ValueType {
    /// `null`
    Null,
    /// `true` or `false`
    Bool,
    /// A 64-bit integer
    Int,
    /// A floating-point number, `nan`, `inf` or `-inf`
    Float,
    /// A string, stored exactly as typed
    Text,
    /// Binary data, written in base64
    Bytes,
    /// A date and time in RFC 3339 format
    Timestamp,
    /// An exact number with up to 28 decimal places
    Decimal,
    /// A flat JSON list
    List,
    /// Any JSON document, with its lists and objects
    Json,
}

impl ValueType {
    /// Returns the corresponding column type, or `None` for `Json`, because a document is not a single value.
    pub(crate) const fn of_column(self) -> Option<ColumnType> {
        Some(match self {
            Self::Null => ColumnType::Null,
            Self::Bool => ColumnType::Bool,
            Self::Int => ColumnType::Int,
            Self::Float => ColumnType::Float,
            Self::Text => ColumnType::Text,
            Self::Bytes => ColumnType::Bytes,
            Self::Timestamp => ColumnType::Timestamp,
            Self::Decimal => ColumnType::Decimal,
            Self::List => ColumnType::List,
            Self::Json => return None,
        })
    }
}

/// Parses `text` as a value.
///
/// If no type is given, JSON scalars and flat lists keep their JSON meaning. Anything that is not valid JSON becomes a string,
/// for example `007`, `abc` or `[1,`.
///
/// # Errors
///
/// `BadValue` if the text does not have the requested type, or is JSON that cannot be stored as one value (an object, a nested
/// list, a number beyond 64 bits). The hint suggests a fix.
pub fn parse(text: &str, wanted: Option<ValueType>) -> Result<Value, Failure> {
    let Some(wanted) = wanted.and_then(ValueType::of_column) else {
        return untyped(text);
    };
    if let Some(value) = wanted.parse(text) {
        return Ok(value);
    }
    let hint = match wanted {
        ColumnType::Null => "write null",
        ColumnType::Bool => "write true or false",
        ColumnType::Int => "write a 64-bit integer, or use --type decimal",
        ColumnType::Float => "write a number, nan, inf or -inf",
        ColumnType::Bytes => "write base64 with padding; `base64 -w0 FILE` encodes a file",
        ColumnType::Decimal => {
            "write a number without an exponent, with up to 28 digits after the point; its digits must fit in 96 bits"
        }
        ColumnType::Timestamp => match text.parse::<Timestamp>() {
            Err(cause) if cause.kind() == ValueErrorKind::TimestampOutOfRange => {
                return Err(bad(text, format!("is {cause}")).hint("--type text keeps it unchanged"));
            }
            _ => "write RFC 3339: 2026-01-31T12:00:00Z",
        },
        _ => {
            // Parse the text again without a type: if the list is valid JSON, that returns a more specific error.
            untyped(text)?;
            "write a JSON list of scalars: '[1,\"two\",null]'"
        }
    };
    Err(bad(text, format!("is not of type {}", wanted.name())).hint(hint))
}

/// Like [`parse`], for a write that is [untyped](is_untyped). A number that may print differently is sent as its spelling.
pub(crate) fn for_set(text: &str, wanted: Option<ValueType>) -> Result<Value, Failure> {
    Ok(match parse(text, wanted)? {
        // Of the integers, only `-0` has a second spelling.
        Value::Float(_) | Value::Int(0) if wanted.is_none() && text != "0" => {
            Value::Bytes(Bytes::new(text.trim().as_bytes()))
        }
        value => value,
    })
}

/// Whether a value keeps the type of the stored one, which the output of the program does not show.
pub(crate) fn is_untyped(wanted: Option<ValueType>) -> bool {
    matches!(wanted, None | Some(ValueType::Json))
}

/// Describes how a VALUE without `--type` may be stored differently than the user expects. Returns `None` if the value
/// is stored as typed.
pub(crate) fn surprise(text: &str) -> Option<String> {
    // Skip the check for simple values: its two extra parses per line would account for a fifth of the run time of `set
    // --stdin`.
    let is_word = text.starts_with(char::is_alphabetic) && text.trim_end() == text;
    if is_word || text.parse::<u32>().is_ok() {
        return None;
    }
    let value = untyped(text).ok()?;
    let told = |why: String| Some(bad(text, why).to_string());
    if value.as_text() == Some(text) {
        let is_broken = match text.trim().as_bytes() {
            [b'[' | b'{', .., b']' | b'}'] => true,
            [b'[' | b'{', rest @ ..] => !rest.contains(&b']') && !rest.contains(&b'}'),
            [b'"', rest @ ..] => !rest.contains(&b'"') || rest.ends_with(b"\""),
            _ => false,
        };
        return told("is not valid JSON, and is stored as text".to_owned()).filter(|_| is_broken);
    }
    let mut tokens = JsonTokens::new(text.as_bytes());
    while let Ok(Some(token)) = tokens.next_token() {
        if let JsonToken::Number(typed) = token
            && let Ok(number) = number_from_json(&typed)
            && number.to_string() != typed.as_str()
        {
            return Some(
                bad(
                    &typed,
                    format!(
                        "is stored as the number {number}, unless it replaces a decimal or a text"
                    ),
                )
                .to_string(),
            );
        }
    }
    let is_spaced = text.trim() != text && !matches!(value, Value::List(_) | Value::Text(_));
    told(format!("is stored as {value}, without its spaces")).filter(|_| is_spaced)
}

fn untyped(text: &str) -> Result<Value, Failure> {
    let mut reader = JsonTokens::new(text.as_bytes());
    let mut tokens = Vec::new();
    loop {
        match reader.next_token() {
            Ok(Some(token)) => tokens.push(token),
            Ok(None) => break,
            // Text that is not valid JSON is stored as a string. Text that exceeds the JSON parser's limits needs no
            // special case, because those limits are far above the limits on a stored value.
            Err(_) => return Ok(text.into()),
        }
    }
    match tokens.as_slice() {
        [JsonToken::ListStart, items @ .., JsonToken::ListEnd] => {
            if items.len() > LIST_ITEMS_MAX {
                return Err(bad(
                    text,
                    format!("is a list of more than {LIST_ITEMS_MAX} items"),
                )
                .hint("store the items in a bag, as `dhlrs import` does with longer lists"));
            }
            let items: Vec<Value> = items
                .iter()
                .map(|item| scalar(text, item))
                .collect::<Result<_, _>>()?;
            List::new(items)
                .map(Value::List)
                .map_err(|cause| bad(text, cause.to_string()))
        }
        [token] => scalar(text, token),
        _ => Err(no_scalar(text)),
    }
}

fn scalar(whole: &str, token: &JsonToken) -> Result<Value, Failure> {
    match token {
        JsonToken::Null => Ok(Value::Null),
        JsonToken::Bool(value) => Ok(Value::Bool(*value)),
        JsonToken::Text(text) => Ok(text.clone().into()),
        JsonToken::Number(number) => number_from_json(number).map_err(|why| {
            bad(number, why.to_owned())
                .hint("use --type decimal for up to 28 digits, or --type text to keep it unchanged")
        }),
        _ => Err(no_scalar(whole)),
    }
}

fn no_scalar(text: &str) -> Failure {
    let what = if text.trim_start().starts_with('{') {
        "is a JSON object"
    } else {
        "is a list that holds a list or an object"
    };
    bad(text, what.to_owned())
        .hint("a value must be a scalar or a flat list. To store this as a bag, use --type json or `dhlrs import \
         ADDRESS -`; to store it unchanged, use --type text")
}

// Builds the error for an invalid value. Long input is truncated in the message.
fn bad(text: &str, why: String) -> Failure {
    Failure::new(FailureKind::BadValue, format!("`{}` {why}", shown(text)))
}

/// Parses a VALUE given with `--type json`.
pub(crate) fn document(text: &str) -> Result<Document, Failure> {
    Document::parse(text).map_err(|cause| {
        Failure::new(FailureKind::BadValue, cause.to_string()).hint(
            "write JSON in single quotes, or read a file: dhlrs set ADDRESS - --type json < FILE",
        )
    })
}
