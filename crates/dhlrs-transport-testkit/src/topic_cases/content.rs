//! Cases for the content of records.

use bytes::Bytes;
use dhlrs_transport::{
    HEADER_BYTES_MAX, KEY_BYTES_MAX, Keeps, ReadFrom, Record, TransportErrorKind,
};

use crate::TopicSite;
use crate::frames::noise;
use crate::site::all;

/// Test keys: canonical paths, and strings that no store would write.
const KEYS: &[&str] = &[
    "orders.o1.status",
    r"v1\.5.a\=b.x\*y.\#3.50\~.a\/b.c\\d.q\?r\&s",
    "with space.tab\tand\r\nlines",
    "größe.名前.🦀",
    "",
    ".",
    "a..b.",
    "=",
    "==",
    "=2E.=zz.==2E",
    "*",
    ">",
    "a.>",
    "$JS.API",
    r"\",
    r"\\.\a",
    "#3.a=b",
    "\0",
    "%41",
];

const VALUES: &[&str] = &[
    "",
    " both ends ",
    "a\r\nce-type: other",
    "größe 🦀",
    "100%25",
    "\"quoted\"",
    "\u{7f}\0",
];

pub async fn records_come_back_as_they_were_appended(site: TopicSite) {
    let topic = site.open(Keeps::Replicas).await;
    let mut records = Vec::new();
    for key in KEYS.iter().map(|key| Some((*key).to_owned())).chain([None]) {
        for body in [None, Some(Bytes::new()), Some(noise(7, 300).into())] {
            let headers = Vec::new();
            records.push(Record {
                key: key.clone(),
                headers,
                body,
            });
        }
    }
    for event in [true, false] {
        let mut headers = Vec::new();
        for (number, value) in VALUES.iter().enumerate() {
            headers.push((format!("h{number}").into(), (*value).into()));
        }
        if event {
            headers.push(("type".into(), "dhlrs.replica".into()));
        }
        for key in [None, Some(KEYS[1].to_owned()), Some("größe 1%".to_owned())] {
            let headers = headers.clone();
            records.push(Record {
                key,
                headers,
                body: None,
            });
        }
    }
    topic.append(records.clone(), None).await.unwrap();
    let found = all(&*topic, ReadFrom::Start).await;
    for (found, appended) in found.iter().zip(&records) {
        // NATS does not keep the order of headers.
        let mut found = found.clone();
        found.headers.sort();
        assert_eq!(&found, appended);
    }
    assert_eq!(found.len(), records.len());
}

pub async fn a_record_at_every_limit_passes(site: TopicSite) {
    let topic = site.open(Keeps::Replicas).await;
    let body = Some(Bytes::from(noise(1, topic.body_bytes_max())));
    // Use the bytes that expand the most when escaped.
    let key = Some("é".repeat(KEY_BYTES_MAX / 2));
    let value = "é".repeat((HEADER_BYTES_MAX - 4) / 2);
    let headers = vec![("type".into(), value.into())];
    let record = Record { key, headers, body };
    topic.append(vec![record.clone()], None).await.unwrap();
    assert!(all(&*topic, ReadFrom::Start).await == [record]);
}

pub async fn a_bad_record_is_refused_with_all_beside_it(site: TopicSite) {
    let topic = site.open(Keeps::Replicas).await;
    let body_bytes = topic.body_bytes_max() + 1;
    let large = Record {
        body: Some(Bytes::from(vec![0; body_bytes])),
        ..Record::default()
    };
    let odd = Record {
        headers: vec![("Bad\r\nName".into(), "".into())],
        ..Record::default()
    };
    for (bad, kind) in [
        (large, TransportErrorKind::RecordTooLarge),
        (odd, TransportErrorKind::BadRecord),
    ] {
        let records = vec![Record::default(), bad];
        let err = topic.append(records, None).await.unwrap_err();
        assert_eq!(err.kind(), kind, "{err}");
    }
    assert_eq!(all(&*topic, ReadFrom::Start).await, []);
}
