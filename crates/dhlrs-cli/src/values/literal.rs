//! VALUE on the command line: strict JSON where it is JSON, else text as typed.

use dhlrs::files::ColumnType;
use dhlrs_bag::formats::{JsonToken, JsonTokens, number_from_json};
use dhlrs_bag::{LIST_ITEMS_MAX, List, Timestamp, Value, ValueErrorKind};
use dhlrs_json::document::Document;

use crate::error::{Failure, FailureKind};

/// What `--type` can say.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, clap::ValueEnum)]
pub enum ValueType {
    /// `null`
    Null,
    /// `true` or `false`
    Bool,
    /// A whole number of 64 bits
    Int,
    /// A number with a fraction, `nan`, `inf` or `-inf`
    Float,
    /// The text as it stands
    Text,
    /// Base64
    Bytes,
    /// RFC 3339
    Timestamp,
    /// Up to 28 decimal places, which are kept
    Decimal,
    /// A flat JSON list
    List,
    /// Any JSON document, with its lists and objects
    Json,
}

impl ValueType {
    /// `None`: a document is not one value.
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

/// The value that `text` means.
///
/// Without a type, JSON null, true, false, numbers, strings and flat lists are what they say, and everything that is
/// no JSON is Text: `007`, `abc`, `[1,`.
///
/// # Errors
///
/// `BadValue` for JSON that is no value (an object, a nested list, a number beyond 64 bits) and for a text that is
/// not of the wanted type; the hint names the remedy.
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
        ColumnType::Int => "write a whole number of 64 bits, or use --type decimal",
        ColumnType::Float => "write a number, nan, inf or -inf",
        ColumnType::Bytes => "write base64 with padding; `base64 -w0 FILE` makes it",
        ColumnType::Decimal => {
            "write digits, up to 28 of them after the point, without an exponent; limit 96 bits"
        }
        ColumnType::Timestamp => match text.parse::<Timestamp>() {
            Err(cause) if cause.kind() == ValueErrorKind::TimestampOutOfRange => {
                return Err(
                    bad(text, format!("is {cause}")).hint("--type text keeps it as it stands")
                );
            }
            _ => "write RFC 3339: 2026-01-31T12:00:00Z",
        },
        _ => {
            // This names the fault of a list that is valid JSON.
            untyped(text)?;
            "write a JSON list of scalars: '[1,\"two\",null]'"
        }
    };
    Err(bad(text, format!("is not of type {}", wanted.name())).hint(hint))
}

/// How the value of a text without `--type` may differ from its writer's intent. `None`: it is what it looks like.
pub(crate) fn surprise(text: &str) -> Option<String> {
    // Parsing each line two more times would take a fifth of the time of `set --stdin`.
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
            return Some(bad(&typed, format!("is stored as the number {number}")).to_string());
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
            // No JSON, so it is text; a limit of the reader is far above what a value may be.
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
            bad(number, why.to_owned()).hint(
                "use --type decimal for up to 28 digits, or --type text to keep it as it stands",
            )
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
        .hint("a value is a scalar or a flat list: --type json or `dhlrs import ADDRESS -` makes bag nodes of it, --type text stores it as it stands")
}

// Shows the beginning of a long text only.
fn bad(text: &str, why: String) -> Failure {
    const SHOWN_CHARS_MAX: usize = 60;
    let mut shown: String = text.chars().take(SHOWN_CHARS_MAX).collect();
    if shown.len() < text.len() {
        shown.push('…');
    }
    Failure::new(FailureKind::BadValue, format!("`{shown}` {why}"))
}

/// A VALUE of `--type json`.
pub(crate) fn document(text: &str) -> Result<Document, Failure> {
    Document::parse(text).map_err(|cause| {
        Failure::new(FailureKind::BadValue, cause.to_string()).hint(
            "write JSON in single quotes, or read a file: dhlrs set ADDRESS - --type json < FILE",
        )
    })
}
