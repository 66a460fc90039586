//! The payloads of devices, and the documents that they stand for.

use std::collections::BTreeSet;

use dhlrs_bag::document::Document;
use dhlrs_bag::formats::{
    FormatErrorKind, JsonToken, JsonTokens, append_document, number_from_json, typed_value,
};
use dhlrs_bag::{BagNode, Decimal, Text, Value, marks};
use dhlrs_path::DEPTH_MAX;

/// The maximum size of a bag as the JSON of one message.
const JSON_BYTES_MAX: usize = 256 << 10;
/// The ways in which C, Arduino, Python and JavaScript print a float that JSON lacks, in lowercase and without a sign.
const NON_FINITE: [&str; 4] = ["nan", "inf", "infinity", "ovf"];

#[derive(Debug, PartialEq)]
pub(super) struct Payload {
    pub(super) document: Document,
    /// The text of a bare number. `None`: the number prints so, or the payload is no number.
    pub(super) spelling: Option<Text>,
    /// Whether the payload looks like a part of a JSON document. The document is then its text or its bytes.
    pub(super) is_broken: bool,
}

/// The reason why a text is not stored as JSON.
enum Failure {
    Syntax,
    Limit(String),
}

impl Payload {
    /// The error names a limit that the payload exceeds.
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, String> {
        let Ok(text) = str::from_utf8(bytes).map(without_terminator) else {
            return Ok(Self::unparsed(bytes, bytes.into()));
        };
        let word = text.trim_ascii();
        if matches!(word, "nan" | "-nan" | "NaN") {
            return Ok(Self::of(Document::NULL, Some(text)));
        }
        // `1234E012` is more likely the id of a card than a number.
        if word.bytes().all(|byte| byte.is_ascii_hexdigit()) && word.contains(['e', 'E']) {
            return Ok(Self::unparsed(bytes, text.into()));
        }
        let parsed = match parse_json(text) {
            Err(Failure::Syntax) if word.starts_with(['{', '[']) => parse_json(&with_nulls(text)),
            parsed => parsed,
        };
        match parsed {
            Ok(Document::Scalar(number @ Value::Float(_))) if !word.starts_with('{') => {
                let spelling = (number.to_string() != word).then_some(word);
                Ok(Self::of(Document::Scalar(number), spelling))
            }
            // A line of a log, such as `[INF]`, is no list of one number.
            Ok(Document::List(_))
                if word
                    .bytes()
                    .all(|byte| byte.is_ascii_uppercase() || b"[]".contains(&byte))
                    && word != "[]" =>
            {
                Ok(Self::unparsed(bytes, text.into()))
            }
            Ok(document) => Ok(Self::of(document, None)),
            Err(Failure::Limit(why)) if word.starts_with(['{', '[']) => {
                Err(format!("its JSON cannot be stored: {why}"))
            }
            Err(_) => Ok(Self::unparsed(bytes, text.into())),
        }
    }

    fn of(document: Document, spelling: Option<&str>) -> Self {
        Self {
            document,
            spelling: spelling.map(Text::new),
            is_broken: false,
        }
    }

    fn unparsed(bytes: &[u8], value: Value) -> Self {
        let has_key = bytes.windows(2).any(|pair| pair == b"\":");
        Self {
            is_broken: has_key || matches!(bytes.trim_ascii_start().first(), Some(b'{' | b'[')),
            ..Self::of(Document::Scalar(value), None)
        }
    }
}

/// Removes the zero bytes with which a C string ends. A binary payload keeps them.
fn without_terminator(text: &str) -> &str {
    let rest = text.trim_end_matches('\0');
    let is_binary = |letter: char| letter.is_control() && !letter.is_ascii_whitespace();
    if rest.len() == text.len() || rest.trim_ascii().is_empty() || rest.contains(is_binary) {
        return text;
    }
    rest
}

/// Replaces each non-finite number outside the strings of a JSON text by `null`.
fn with_nulls(text: &str) -> String {
    let mut json = String::with_capacity(text.len());
    let (mut is_quoted, mut is_escaped) = (false, false);
    let is_boundary = |letter: char| !letter.is_ascii_alphanumeric() && letter != '-';
    for piece in text.split_inclusive(is_boundary) {
        let word = piece.trim_end_matches(is_boundary);
        let name = word.strip_prefix('-').unwrap_or(word);
        let is_number = !is_quoted
            && NON_FINITE
                .iter()
                .any(|known| name.eq_ignore_ascii_case(known));
        let end = &piece[word.len()..];
        json.extend([if is_number { "null" } else { word }, end]);
        is_escaped &= word.is_empty();
        is_quoted ^= end == "\"" && !is_escaped;
        is_escaped = end == "\\" && !is_escaped;
    }
    json
}

fn parse_json(text: &str) -> Result<Document, Failure> {
    let mut tokens = JsonTokens::new(text.as_bytes());
    let document = next_value(&mut tokens, 0)?;
    next_token(&mut tokens)?;
    document.ok_or(Failure::Syntax)
}

fn next_token(tokens: &mut JsonTokens<&[u8]>) -> Result<Option<JsonToken>, Failure> {
    tokens.next_token().map_err(|error| match error.kind() {
        FormatErrorKind::TooLarge | FormatErrorKind::TooDeep => Failure::Limit(error.to_string()),
        _ => Failure::Syntax,
    })
}

/// Unlike `Document::parse`, this refuses no number and no key, because a device cannot correct them. `None`: the enclosing
/// list has ended.
fn next_value(tokens: &mut JsonTokens<&[u8]>, depth: usize) -> Result<Option<Document>, Failure> {
    if depth > DEPTH_MAX {
        return Err(Failure::Limit(format!(
            "it is nested more than {DEPTH_MAX} levels deep"
        )));
    }
    Ok(Some(match next_token(tokens)? {
        Some(JsonToken::Null) => Document::NULL,
        Some(JsonToken::Bool(value)) => Document::Scalar(value.into()),
        Some(JsonToken::Text(text)) => Document::Scalar(text.into()),
        Some(JsonToken::Number(text)) => Document::Scalar(number(&text)),
        Some(JsonToken::ListStart) => {
            let items = std::iter::from_fn(|| next_value(tokens, depth + 1).transpose());
            Document::List(items.collect::<Result<_, _>>()?)
        }
        Some(JsonToken::ObjectStart) => object(tokens, depth)?,
        _ => return Ok(None),
    }))
}

fn object(tokens: &mut JsonTokens<&[u8]>, depth: usize) -> Result<Document, Failure> {
    let (mut members, mut keys) = (Vec::new(), BTreeSet::new());
    let mut repeats = 1;
    while let Some(JsonToken::Key(given)) = next_token(tokens)? {
        let mut key = given.clone();
        while !keys.insert(key.clone()) {
            repeats += 1;
            key = Text::new(&format!("{given}~{repeats}"));
        }
        members.extend(next_value(tokens, depth + 1)?.map(|member| (key, member)));
    }
    Ok(match &members[..] {
        [(key, Document::Scalar(member))] if let Ok(Some(value)) = typed_value(key, member) => {
            Document::Scalar(value)
        }
        _ => Document::Object(members.into()),
    })
}

/// Returns an integer or a float if that keeps all digits, else a decimal, else the text.
fn number(text: &str) -> Value {
    let exact = number_from_json(text).ok().filter(|value| match value {
        Value::Float(float) => keeps_digits(*float, text),
        _ => true,
    });
    let decimal = || Decimal::from_scientific(text).ok().map(Value::Decimal);
    exact.or_else(decimal).unwrap_or_else(|| text.into())
}

/// Whether a float can print the significant digits of `text`.
fn keeps_digits(float: f64, text: &str) -> bool {
    if float.is_normal() && text.len() <= f64::DIGITS as usize {
        return true;
    }
    let digits = |text: &str| {
        let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
        mantissa
            .replace(['-', '.'], "")
            .trim_matches('0')
            .to_owned()
    };
    let given = digits(text);
    let decimals = given.len().saturating_sub(1);
    [format!("{float:e}"), format!("{float:.decimals$e}")]
        .iter()
        .any(|printed| digits(printed) == given)
}

/// Returns the payload that stands for a bag node. The error says why there is none.
pub(super) fn of_node(node: BagNode<'_>) -> Result<Vec<u8>, String> {
    let mut json = Vec::new();
    let payload = match node.value().filter(|_| node.resolver().is_none()) {
        Some(Value::Text(text)) => text.as_bytes().to_vec(),
        Some(Value::Bytes(bytes)) => bytes.as_slice().to_vec(),
        _ if marks::file_hash(node).is_some() => {
            return Err("a file cannot be a message".to_owned());
        }
        _ if append_document(node, &mut json, JSON_BYTES_MAX) => {
            plain_json(&String::from_utf8_lossy(&json)).into()
        }
        _ => return Err("it exceeds 256 KiB as JSON, or has a resolver".to_owned()),
    };
    if payload.is_empty() {
        return Err(
            "an empty text would clear the topic: store another value, or remove the record"
                .to_owned(),
        );
    }
    Ok(payload)
}

/// Removes the types from JSON, because devices do not know them.
pub(super) fn plain_json(json: &str) -> String {
    untagged(&untagged(json, r#"{"$dec":""#, ""), r#"{"$dt":""#, "\"")
}

/// Replaces each typed value that begins with `tag` by its text between `quote`s. No JSON string contains a tag, because
/// its quotes are escaped.
fn untagged(json: &str, tag: &str, quote: &str) -> String {
    let mut parts = json.split(tag);
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('"') {
            Some((text, rest)) if rest.starts_with('}') => {
                plain.extend([quote, text, quote, &rest[1..]]);
            }
            _ => plain.extend([tag, part]),
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_stored_as(payload: &str, json: &str) {
        let parsed = Payload::parse(payload.as_bytes()).unwrap();
        assert_eq!(parsed.document, Document::parse(json).unwrap(), "{payload}");
    }

    #[test]
    fn a_number_is_a_float_unless_digits_would_be_lost() {
        is_stored_as(
            "[21.50,0.0,1e-05,0.10000000000000001,21.300000000000000711]",
            "[21.5,0.0,0.00001,0.1,21.3]",
        );
        is_stored_as(
            "[89490200001234567890]",
            r#"[{"$dec":"89490200001234567890"}]"#,
        );
        is_stored_as(
            "[12345678901234567.89]",
            r#"[{"$dec":"12345678901234567.89"}]"#,
        );
        is_stored_as("[1e999,1e-999]", r#"["1e999","1e-999"]"#);
    }

    #[test]
    fn a_bare_word_keeps_its_spelling() {
        for text in [
            "12E45678",
            "1234E012",
            "007",
            "1,5",
            "INF",
            "[INF]",
            "[INFO] up",
            "{x}",
            " ",
        ] {
            is_stored_as(text, &format!("{text:?}"));
        }
        for (text, spelling) in [
            ("2.10", Some("2.10")),
            ("2.1", None),
            ("nan", Some("nan")),
            ("7", None),
        ] {
            let parsed = Payload::parse(text.as_bytes()).unwrap();
            assert_eq!(parsed.spelling.as_deref(), spelling);
        }
    }

    #[test]
    fn a_non_finite_number_is_null_only_outside_a_string() {
        is_stored_as(
            r#"{"a":nan,"nan":[-Infinity, -nan,ovf,1e-5],"b\\":NaN,"c":"\" nan \n inf"}"#,
            r#"{"a":null,"nan":[null,null,null,1e-5],"b\\":null,"c":"\" nan \n inf"}"#,
        );
    }

    #[test]
    fn each_key_keeps_its_value() {
        is_stored_as(r#"{"":1,"t":2,"t":3}"#, r#"{"":1,"t":2,"t~2":3}"#);
    }

    #[test]
    fn only_a_text_loses_its_closing_zero_byte() {
        is_stored_as("{\"t\":1}\0", r#"{"t":1}"#);
        is_stored_as("ON\0", r#""ON""#);
        is_stored_as("\u{1}\0", r#""\u0001\u0000""#);
        is_stored_as("\0", r#""\u0000""#);
    }

    #[test]
    fn a_cut_document_is_broken() {
        for payload in [
            &b"{"[..],
            br#" { "t":"#,
            b"[1,2,",
            br#"t":1}"#,
            b"{\"unit\":\"\xb0C\"}",
        ] {
            assert!(Payload::parse(payload).unwrap().is_broken, "{payload:?}");
        }
    }
}
