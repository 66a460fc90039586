//! The hash by which documents are compared. Stored labels derive from it, so it must never change.

use dhlrs_bag::Value;
use dhlrs_bag::document::Document;
use dhlrs_bag::formats::value_to_json;

pub(crate) type Digest = [u8; 32];

/// Ignores the differences that some writers cannot preserve: the order of keys, `1.0` and `1`, and a decimal, a time
/// or bytes and their text.
pub(crate) fn digest(document: &Document) -> Digest {
    keyed_digest("", document)
}

pub(crate) fn keyed_digest(key: &str, document: &Document) -> Digest {
    let mut bytes = Vec::with_capacity(128);
    write_text(b'k', key, &mut bytes);
    write(document, &mut bytes);
    *blake3::hash(&bytes).as_bytes()
}

fn write(document: &Document, bytes: &mut Vec<u8>) {
    match document {
        Document::Scalar(Value::Text(text)) => write_text(b't', text.as_str(), bytes),
        Document::Scalar(value @ (Value::Decimal(_) | Value::Timestamp(_) | Value::Bytes(_))) => {
            write_text(b't', &value.to_string(), bytes)
        }
        Document::Scalar(value) => {
            write_text(b'v', value_to_json(value).trim_end_matches(".0"), bytes)
        }
        Document::List(items) => {
            bytes.push(b'[');
            items.iter().for_each(|item| write(item, bytes));
            bytes.push(b']');
        }
        Document::Object(members) => {
            let mut sorted = Vec::from_iter(members);
            sorted.sort_unstable_by_key(|(key, _)| key.as_str());
            bytes.push(b'{');
            for (key, member) in sorted {
                write_text(b'k', key.as_str(), bytes);
                write(member, bytes);
            }
            bytes.push(b'}');
        }
    }
}

fn write_text(tag: u8, text: &str, bytes: &mut Vec<u8>) {
    bytes.push(tag);
    bytes.extend((text.len() as u32).to_le_bytes());
    bytes.extend(text.as_bytes());
}
