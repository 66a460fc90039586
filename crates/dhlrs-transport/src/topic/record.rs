//! One record of a topic, and its limits.

use std::borrow::Cow;
use std::fmt::Display;

use bytes::Bytes;

use crate::{TransportError, TransportErrorKind};

/// The maximum size of a record's key in bytes.
pub const KEY_BYTES_MAX: usize = 1_024;

/// The maximum number of headers per record.
pub const HEADERS_MAX: usize = 32;

/// The maximum total size of a record's header names and values, in bytes.
pub const HEADER_BYTES_MAX: usize = 8 << 10;

/// The header that explains why another program's message could not be converted to a record exactly.
const UNREADABLE: &str = "unreadable";

/// The field names reserved for the key and the body, on brokers whose messages consist only of fields.
const RESERVED: [&str; 2] = ["subject", "data"];

/// One record of a [`Topic`](crate::Topic).
///
/// The headers are CloudEvents attributes, such as `type` and `id`. Names must be unique, and consist of lowercase
/// letters and digits. On the wire, each broker uses its CloudEvents binding: `ce-type` on NATS, and `ce_type` on
/// Kafka. The attributes `subject` and `data` are stored as the key and the body, not as headers. Any other headers
/// that other programs write are ignored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// The subject of the record: a path, if a store wrote it.
    pub key: Option<String>,
    /// Names and values, in order. Most names, and some values, are equal in all records.
    pub headers: Vec<(Cow<'static, str>, Cow<'static, str>)>,
    /// The payload. `None` means that the record removes the key.
    pub body: Option<Bytes>,
}

impl Record {
    /// The value of the header `name`.
    pub fn header(&self, name: &str) -> Option<&str> {
        let found = self.headers.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_ref())
    }

    /// Marks the record as an inexact conversion of another program's message, for instance because its key was not
    /// UTF-8. Only the first reason is kept, in the header `unreadable`. A node refuses such a record as a command.
    pub fn mark_unreadable(&mut self, why: impl Into<Cow<'static, str>>) {
        if self.unreadable().is_none() {
            self.headers.push((UNREADABLE.into(), why.into()));
        }
    }

    /// Returns the reason that [`mark_unreadable`](Self::mark_unreadable) has recorded.
    pub fn unreadable(&self) -> Option<&str> {
        self.header(UNREADABLE)
    }

    /// Decodes a key or a header of this record as UTF-8. Invalid bytes become U+FFFD, and the record is marked as
    /// unreadable. `part` identifies the key or header in the recorded reason.
    pub fn text_of(&mut self, part: impl Display, bytes: Vec<u8>) -> String {
        String::from_utf8(bytes).unwrap_or_else(|error| {
            self.mark_unreadable(format!("its {part} is not UTF-8"));
            String::from_utf8_lossy(error.as_bytes()).into_owned()
        })
    }

    /// Returns whether `name` is a valid header name.
    pub fn is_header_name(name: &str) -> bool {
        let letter = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
        !name.is_empty() && name.bytes().all(letter) && !RESERVED.contains(&name)
    }

    /// Returns the headers, with the key inserted as `subject` after `type`. A record without a `type` is not a
    /// CloudEvent, so only its headers are returned.
    pub fn attributes(&self) -> impl Iterator<Item = (&str, &str)> {
        self.headers.iter().flat_map(|(name, value)| {
            let subject = self.key.as_deref().filter(|_| name == "type");
            let subject = subject.map(|key| ("subject", key));
            std::iter::once((name.as_ref(), value.as_ref())).chain(subject)
        })
    }

    /// Validates a record before it is appended. `body_bytes_max` is the topic's limit on the body size.
    ///
    /// # Errors
    ///
    /// `BadRecord` or `RecordTooLarge`, with the limit.
    pub fn check(&self, body_bytes_max: usize) -> Result<(), TransportError> {
        let too_large = |what: &str, bytes: usize, limit: usize| {
            let detail = format!("{what} of {bytes} bytes, limit {limit}");
            Err(TransportError::new(
                TransportErrorKind::RecordTooLarge,
                detail,
            ))
        };
        let key_bytes = self.key.as_ref().map_or(0, String::len);
        if key_bytes > KEY_BYTES_MAX {
            return too_large("a key", key_bytes, KEY_BYTES_MAX);
        }
        let headers = self.headers.iter();
        let header_bytes = headers.map(|(name, value)| name.len() + value.len()).sum();
        if header_bytes > HEADER_BYTES_MAX {
            return too_large("headers", header_bytes, HEADER_BYTES_MAX);
        }
        let body_bytes = self.body.as_ref().map_or(0, Bytes::len);
        if body_bytes > body_bytes_max {
            return too_large("a body", body_bytes, body_bytes_max);
        }
        if self.headers.len() > HEADERS_MAX {
            let headers = self.headers.len();
            return Err(bad(format!("{headers} headers, limit {HEADERS_MAX}")));
        }
        for (at, (name, _)) in self.headers.iter().enumerate() {
            if !Self::is_header_name(name) {
                return Err(bad(format!(
                    "header {name:?}: a name must have only lowercase letters and digits, and must \
                     not be `subject` or `data`"
                )));
            }
            let earlier = self.headers.iter().take(at);
            if earlier.into_iter().any(|(known, _)| known == name) {
                return Err(bad(format!("header {name:?} is given twice")));
            }
        }
        Ok(())
    }
}

fn bad(detail: String) -> TransportError {
    TransportError::new(TransportErrorKind::BadRecord, detail)
}
