//! Converts between records and Redis stream entries.

use std::fmt;

use bytes::Bytes;
use dhlrs_transport::{Place, Position, Record};
use redis::Value;

const KEY: &str = "subject";
const BODY: &str = "data";
/// The placeholder field of an empty record, because Redis rejects empty entries. It is not a header.
const NOTHING: &str = "-";
/// The maximum number of bytes of an unexpected field that are quoted when its record is marked as unreadable.
const STRAY_BYTES_MAX: usize = 512;

/// The id of an entry: the time of the server in ms, and a sequence number within that millisecond.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Id {
    pub(crate) time_ms: u64,
    pub(crate) number: u64,
}

impl Id {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (time_ms, number) = text.split_once('-')?;
        Some(Self {
            time_ms: time_ms.parse().ok()?,
            number: number.parse().ok()?,
        })
    }

    pub(crate) fn position(self) -> Position {
        if self == Self::default() {
            return Position::start();
        }
        Position::from(Place {
            partition: 0,
            offset: self.number,
            time_ms: self.time_ms,
        })
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.time_ms, self.number)
    }
}

/// Returns the alternating field names and values of a record's entry. The body is the last value.
pub(crate) fn fields(record: &Record) -> Vec<&[u8]> {
    let mut fields: Vec<&[u8]> = Vec::new();
    // `attributes` includes the key only if the record is a CloudEvent.
    let is_event = record.header("type").is_some();
    if let Some(key) = record.key.as_ref().filter(|_| !is_event) {
        fields.extend([KEY.as_bytes(), key.as_bytes()]);
    }
    for (name, value) in record.attributes() {
        fields.extend([name.as_bytes(), value.as_bytes()]);
    }
    if let Some(body) = &record.body {
        fields.extend([BODY.as_bytes(), body]);
    }
    if fields.is_empty() {
        fields.extend([NOTHING.as_bytes(), b""]);
    }
    fields
}

/// Parses the entries of an `XRANGE` response. Returns `None` if the response is malformed.
pub(crate) fn entries(answer: Value) -> Option<Vec<(Id, Record)>> {
    let entries = array(answer)?.into_iter();
    entries.map(entry).collect()
}

fn entry(entry: Value) -> Option<(Id, Record)> {
    let [id, fields] = array(entry)?.try_into().ok()?;
    let id = Id::parse(&text(bytes(id)?))?;
    let mut fields = array(fields)?.into_iter();
    let mut record = Record::default();
    let mut stray = None;
    while let (Some(name), Some(value)) = (fields.next(), fields.next()) {
        let (name, value) = (text(bytes(name)?), bytes(value)?);
        match &*name {
            KEY if record.key.is_some() => record.mark_unreadable("it has two subjects"),
            KEY => record.key = Some(record.text_of(KEY, value)),
            BODY => record.body = Some(value.into()),
            // Another program may write a field twice; the first value wins.
            _ if name == NOTHING || record.header(&name).is_some() => {}
            _ if !Record::is_header_name(&name) => stray = stray.or(Some((name, value))),
            _ => {
                let value = record.text_of(format_args!("field {name}"), value);
                // `text_of` may just have added a header of this name.
                if record.header(&name).is_none() {
                    record.headers.push((name.into(), value.into()));
                }
            }
        }
    }
    // Ignoring the unexpected field would make this record, which has no body, look like a removal.
    if let Some((name, value)) = stray.filter(|_| record.body.is_none()) {
        let mut field = format!("{name}={}", text(value));
        field.truncate(field.floor_char_boundary(STRAY_BYTES_MAX));
        record.mark_unreadable(format!("it has no field `{BODY}`; found {field} instead"));
    }
    Some((id, record))
}

/// Parses an `HSCAN` response into the cursor, and the keys with their bodies.
pub(crate) fn scanned(answer: Value) -> Option<(String, Vec<Record>)> {
    let [cursor, pairs] = array(answer)?.try_into().ok()?;
    let mut pairs = array(pairs)?.into_iter();
    let mut records = Vec::new();
    while let (Some(key), Some(body)) = (pairs.next(), pairs.next()) {
        records.push(Record {
            key: Some(text(bytes(key)?)),
            headers: Vec::new(),
            body: Some(Bytes::from(bytes(body)?)),
        });
    }
    Some((text(bytes(cursor)?), records))
}

pub(crate) fn array(value: Value) -> Option<Vec<Value>> {
    match value {
        Value::Array(values) => Some(values),
        Value::Nil => Some(Vec::new()),
        _ => None,
    }
}

pub(crate) fn bytes(value: Value) -> Option<Vec<u8>> {
    match value {
        Value::BulkString(bytes) => Some(bytes),
        Value::SimpleString(text) => Some(text.into_bytes()),
        _ => None,
    }
}

/// Decodes UTF-8. Invalid bytes, which another program may have written, become U+FFFD.
pub(crate) fn text(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes)
        .unwrap_or_else(|err| String::from_utf8_lossy(err.as_bytes()).into_owned())
}
