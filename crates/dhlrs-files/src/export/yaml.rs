//! Writes YAML in block style, which the parsers of YAML 1.1 and 1.2 read alike.

use dhlrs_bag::Value;
use dhlrs_bag::document::Document;
use dhlrs_bag::formats::text_to_json;

/// YAML limits a key that its value follows on the same line.
const KEY_BYTES_MAX: usize = 1_000;

/// The words that some parser does not read as strings.
const KEYWORDS: [&str; 9] = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"];

/// The error says why YAML cannot hold the document.
pub(super) fn text(document: &Document) -> Result<String, String> {
    if matches!(document, Document::Scalar(_)) {
        return Err("a YAML file needs an object or a list, not a single value".to_owned());
    }
    let mut out = String::new();
    write(document, "", &mut out)?;
    Ok(out)
}

/// Continues a line that is already indented. The depth of a document bounds the recursion.
fn write(document: &Document, indent: &str, out: &mut String) -> Result<(), String> {
    let inner = format!("{indent}  ");
    match document {
        Document::Scalar(value) => *out += &format!("{}\n", scalar(value)),
        Document::List(items) if items.is_empty() => *out += "[]\n",
        Document::Object(members) if members.is_empty() => *out += "{}\n",
        Document::List(items) => {
            for (at, item) in items.iter().enumerate() {
                *out += &format!("{}- ", if at == 0 { "" } else { indent });
                write(item, &inner, out)?;
            }
        }
        Document::Object(members) => {
            for (at, (key, member)) in members.iter().enumerate() {
                let key = string(key);
                if key.len() > KEY_BYTES_MAX {
                    return Err(format!(
                        "YAML cannot hold a key of over {KEY_BYTES_MAX} bytes"
                    ));
                }
                *out += &format!("{}{key}:", if at == 0 { "" } else { indent });
                *out += &if is_block(member) {
                    format!("\n{inner}")
                } else {
                    " ".to_owned()
                };
                write(member, &inner, out)?;
            }
        }
    }
    Ok(())
}

fn is_block(document: &Document) -> bool {
    match document {
        Document::Scalar(_) => false,
        Document::List(items) => !items.is_empty(),
        Document::Object(members) => !members.is_empty(),
    }
}

fn scalar(value: &Value) -> String {
    let text = value.to_string();
    match value {
        Value::Float(number) if number.is_nan() => ".nan".to_owned(),
        Value::Float(number) if number.is_infinite() => text.replace("inf", ".inf"),
        // YAML 1.1 requires a point, and a sign in the exponent.
        Value::Float(_) if let Some((digits, power)) = text.split_once('e') => {
            let point = if digits.contains('.') { "" } else { ".0" };
            let sign = if power.starts_with('-') { "" } else { "+" };
            format!("{digits}{point}e{sign}{power}")
        }
        Value::Timestamp(_) => format!("!!timestamp {text}"),
        Value::Bytes(_) => format!("!!binary \"{text}\""),
        Value::Text(_) | Value::Decimal(_) => string(&text),
        _ => text,
    }
}

fn string(text: &str) -> String {
    let is_plain = text.starts_with(char::is_alphabetic)
        && text
            .chars()
            .all(|c| c.is_alphanumeric() || " _-./".contains(c))
        && !text.ends_with(' ')
        && !KEYWORDS.iter().any(|word| text.eq_ignore_ascii_case(word));
    if is_plain {
        return text.to_owned();
    }
    // JSON allows these characters in a string, but YAML forbids them or reads them as line breaks.
    let escaped = |c: char| match c {
        '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => {
            format!("\\u{:04x}", u32::from(c))
        }
        _ => c.to_string(),
    };
    text_to_json(text).chars().map(escaped).collect()
}
