//! Converts between records and NATS messages. CloudEvents attributes become headers, as in the HTTP binding.

use std::borrow::Cow;

use async_nats::{HeaderMap, HeaderName};
use bytes::Bytes;
use dhlrs_transport::Record;

use crate::subject;

const PREFIX: &str = "ce-";
/// Marks removed keys in the key-value buckets of NATS.
const OPERATION: &str = "KV-Operation";
const DELETE: &str = "DEL";
const PURGE: &str = "PURGE";

/// The maximum size of a message's headers in bytes. This covers the record's headers and key (escaping can triple
/// their size), the header names, and JetStream's own headers.
pub(crate) const OVERHEAD_BYTES_MAX: usize = 32 << 10;

pub(crate) fn headers(record: &Record) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, value) in record.attributes() {
        match known_name(name) {
            Some(name) => headers.insert(name, escape(value)),
            None => headers.insert(format!("{PREFIX}{name}"), escape(value)),
        }
    }
    if record.body.is_none() {
        headers.insert(OPERATION, DELETE);
    }
    headers
}

/// Returns the deduplication id of a record that has an id. The server drops duplicates that arrive within two minutes.
pub(crate) fn message_id(record: &Record) -> Option<String> {
    record.header("id").map(escape)
}

/// Constant names for the headers that every event has, to avoid rebuilding them.
fn known_name(attribute: &str) -> Option<HeaderName> {
    Some(HeaderName::from_static(match attribute {
        "specversion" => "ce-specversion",
        "id" => "ce-id",
        "source" => "ce-source",
        "type" => "ce-type",
        "subject" => "ce-subject",
        "time" => "ce-time",
        "datacontenttype" => "ce-datacontenttype",
        _ => return None,
    }))
}

/// Converts a message to a record. `subject` is the part of the subject after `TOPIC.`.
pub(crate) fn record(subject: &str, headers: Option<&HeaderMap>, body: Bytes) -> Record {
    let operation = headers.and_then(|headers| headers.get(OPERATION));
    let is_removal = operation.is_some_and(|found| [DELETE, PURGE].contains(&found.as_str()));
    let found = headers.into_iter().flat_map(HeaderMap::iter);
    let attributes = found.filter_map(|(name, values)| {
        // Some libraries write `Ce-Type`.
        let name = AsRef::<str>::as_ref(name).to_ascii_lowercase();
        // A CloudEvent in structured mode has only the `content-type` header.
        let name = if name == "content-type" {
            "datacontenttype"
        } else {
            name.strip_prefix(PREFIX)?
        };
        let value = values.first().filter(|_| Record::is_header_name(name))?;
        Some((name.to_owned().into(), unescape(value.as_str()).into()))
    });
    let mut attributes: Vec<(Cow<'static, str>, Cow<'static, str>)> = attributes.collect();
    // The client library does not keep the order of headers.
    attributes.sort();
    attributes.dedup_by(|one, next| one.0 == next.0);
    Record {
        key: subject::to_key(subject),
        headers: attributes,
        body: (!is_removal).then_some(body),
    }
}

fn escape(value: &str) -> String {
    let is_plain = |byte: u8| matches!(byte, b'!'..=b'~') && byte != b'"' && byte != b'%';
    if value.bytes().all(is_plain) {
        return value.to_owned();
    }
    let mut escaped = String::with_capacity(value.len());
    for c in value.chars() {
        if matches!(c, '!'..='~') && c != '"' && c != '%' {
            escaped.push(c);
            continue;
        }
        for byte in c.encode_utf8(&mut [0; 4]).bytes() {
            escaped.push_str(&format!("%{byte:02X}"));
        }
    }
    escaped
}

/// Text that is not a valid escape is kept as it is.
fn unescape(value: &str) -> String {
    let mut bytes = Vec::with_capacity(value.len());
    let mut rest = value.as_bytes();
    while let Some((&byte, after)) = rest.split_first() {
        let digits = after.split_first_chunk::<2>().filter(|_| byte == b'%');
        let found = digits.and_then(|(digits, after)| {
            let digits = std::str::from_utf8(digits).ok()?;
            // `from_str_radix` would accept "+3".
            let is_hex = digits.bytes().all(|digit| digit.is_ascii_hexdigit());
            let byte = u8::from_str_radix(digits, 16).ok().filter(|_| is_hex)?;
            Some((byte, after))
        });
        let (byte, after) = found.unwrap_or((byte, after));
        bytes.push(byte);
        rest = after;
    }
    String::from_utf8(bytes).unwrap_or_else(|_| value.to_owned())
}
