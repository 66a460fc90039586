//! Limits on the content of a record.

use bytes::Bytes;
use dhlrs_transport::{HEADER_BYTES_MAX, HEADERS_MAX, KEY_BYTES_MAX, Record, TransportErrorKind};

const BODY_BYTES_MAX: usize = 100;

fn with_headers(headers: &[(&str, &str)]) -> Record {
    let headers = headers.iter();
    Record {
        key: Some("orders.o1".to_owned()),
        headers: headers
            .map(|(name, value)| ((*name).to_owned().into(), (*value).to_owned().into()))
            .collect(),
        body: None,
    }
}

#[track_caller]
fn refused(record: Record, kind: TransportErrorKind, why: &str) {
    let err = record.check(BODY_BYTES_MAX).unwrap_err();
    assert_eq!(err.kind(), kind);
    assert!(err.to_string().contains(why), "{err}");
}

#[test]
fn a_record_is_refused_with_the_limit_that_it_breaks() {
    use TransportErrorKind::{BadRecord, RecordTooLarge};
    let key = |bytes| Record {
        key: Some("k".repeat(bytes)),
        ..Record::default()
    };
    key(KEY_BYTES_MAX).check(BODY_BYTES_MAX).unwrap();
    refused(
        key(KEY_BYTES_MAX + 1),
        RecordTooLarge,
        "a key of 1025 bytes, limit 1024",
    );

    let body = |bytes| Record {
        body: Some(Bytes::from(vec![0; bytes])),
        ..Record::default()
    };
    body(BODY_BYTES_MAX).check(BODY_BYTES_MAX).unwrap();
    refused(
        body(BODY_BYTES_MAX + 1),
        RecordTooLarge,
        "a body of 101 bytes, limit 100",
    );

    let long = "v".repeat(HEADER_BYTES_MAX);
    refused(
        with_headers(&[("a", &long)]),
        RecordTooLarge,
        "headers of 8193 bytes, limit 8192",
    );

    let names: Vec<String> = (0..=HEADERS_MAX)
        .map(|number| format!("h{number}"))
        .collect();
    let many: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), "")).collect();
    with_headers(&many[1..]).check(BODY_BYTES_MAX).unwrap();
    refused(with_headers(&many), BadRecord, "33 headers, limit 32");

    for name in [
        "", "Type", "ce-type", "a b", "a\r\nb", "é", "subject", "data",
    ] {
        refused(
            with_headers(&[(name, "x")]),
            BadRecord,
            "a name must have only lowercase letters",
        );
    }
    refused(
        with_headers(&[("id", "1"), ("id", "2")]),
        BadRecord,
        "is given twice",
    );
}

#[test]
fn the_key_of_an_event_is_its_subject() {
    let attributes = |record: &Record| {
        let names = record.attributes().map(|(name, _)| name.to_owned());
        names.collect::<Vec<_>>().join(" ")
    };
    let event = with_headers(&[("id", "1"), ("type", "dhlrs.set"), ("time", "now")]);
    assert_eq!(attributes(&event), "id type subject time");
    assert_eq!(attributes(&with_headers(&[("id", "1")])), "id");
    let keyless = Record { key: None, ..event };
    assert_eq!(attributes(&keyless), "id type time");
}
