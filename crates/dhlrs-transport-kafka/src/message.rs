//! Converts between records and Kafka messages, using CloudEvents binary mode.

use std::borrow::Cow;

use dhlrs_transport::Record;

use crate::client::{Message, Outgoing};

const PREFIX: &str = "ce_";
/// The only attribute whose header name is not derived from the attribute name.
const CONTENT_TYPE: (&str, &str) = ("datacontenttype", "content-type");

pub(crate) fn message(record: &Record) -> Outgoing<'_> {
    Outgoing {
        key: record.key.as_deref().map(str::as_bytes),
        headers: record
            .attributes()
            .map(|(name, value)| (header_name(name), value.as_bytes()))
            .collect(),
        body: record.body.as_deref(),
    }
}

/// The headers that every event has use constant names, to avoid rebuilding them.
fn header_name(attribute: &str) -> Cow<'static, str> {
    Cow::Borrowed(match attribute {
        "datacontenttype" => CONTENT_TYPE.1,
        "specversion" => "ce_specversion",
        "id" => "ce_id",
        "source" => "ce_source",
        "type" => "ce_type",
        "subject" => "ce_subject",
        "time" => "ce_time",
        other => return Cow::Owned(format!("{PREFIX}{other}")),
    })
}

/// Converts a message to a record. The record is marked as unreadable if its key or an attribute is not valid text.
pub(crate) fn record(message: Message) -> Record {
    let mut record = Record {
        body: message.body,
        ..Record::default()
    };
    record.key = message.key.map(|key| record.text_of("key", key));
    for (spelled, value) in message.headers {
        let name = match spelled.strip_prefix(PREFIX) {
            Some(name) if Record::is_header_name(name) => name,
            None if spelled == CONTENT_TYPE.1 => CONTENT_TYPE.0,
            _ => continue,
        };
        let value = record.text_of(format_args!("header {spelled}"), value);
        if record.header(name).is_none() {
            record.headers.push((name.to_owned().into(), value.into()));
        }
    }
    record
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(name: &str, value: &[u8]) -> (String, Vec<u8>) {
        (name.to_owned(), value.to_vec())
    }

    #[test]
    fn headers_are_spelled_as_cloudevents_say() {
        let event = Record {
            key: Some("orders.o1".to_owned()),
            headers: vec![
                ("type".into(), "dhlrs.set".into()),
                ("datacontenttype".into(), "application/json".into()),
            ],
            body: Some("1".into()),
        };
        let sent = message(&event);
        let headers = sent.headers.iter();
        let received = Message {
            key: sent.key.map(<[u8]>::to_vec),
            headers: headers.map(|(name, value)| header(name, value)).collect(),
            body: event.body.clone(),
        };
        let expected = [
            header("ce_type", b"dhlrs.set"),
            header("ce_subject", b"orders.o1"),
            header("content-type", b"application/json"),
        ];
        assert_eq!(received.headers, expected);
        assert_eq!(record(received), event);
    }

    #[test]
    fn bytes_that_are_no_text_make_a_record_unreadable() {
        let found = record(Message {
            key: Some(b"a\xff".to_vec()),
            headers: vec![
                header("ce_id", b"1"),
                header("ce_id", b"2"),
                header("ce_type", b"\xff"),
                header("ce_Odd Name", b"1"),
                header("trace", b"1"),
            ],
            body: None,
        });
        assert_eq!(found.key.as_deref(), Some("a\u{fffd}"));
        let headers = [
            ("unreadable", "its key is not UTF-8"),
            ("id", "1"),
            ("type", "\u{fffd}"),
        ];
        assert_eq!(
            found.headers,
            headers.map(|(name, value)| (name.into(), value.into()))
        );
    }
}
