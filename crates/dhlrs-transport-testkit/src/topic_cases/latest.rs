//! The newest record of each key.

use std::collections::BTreeMap;

use bytes::Bytes;
use dhlrs_transport::{Keeps, Position, ReadFrom, Reading, Record, Topic, TransportErrorKind};

use crate::TopicSite;
use crate::site::{all, rest};

type Bodies = BTreeMap<String, Bytes>;

pub async fn latest_is_the_newest_record_of_each_key(site: TopicSite) {
    let topic = site.open(Keeps::Publication).await;
    assert_eq!(fold(&*topic).await.0, Bodies::new());
    let mut expected = Bodies::new();
    let mut records = Vec::new();
    for number in 0..2_000_u64 {
        let key = format!("orders.o{}", number * number % 97);
        let body = (number % 5 > 0).then(|| Bytes::from(format!("{number}")));
        match &body {
            Some(body) => expected.insert(key.clone(), body.clone()),
            None => expected.remove(&key),
        };
        records.push(record(Some(key), body));
    }
    let mut end = topic.append(records, None).await.unwrap();
    let without_key = record(None, Some(Bytes::from_static(b"no key")));
    match topic.append(vec![without_key], None).await {
        Ok(newer) => end.advance(&newer),
        // Kafka rejects records without a key, because compaction requires keys.
        Err(err) => assert_eq!(err.kind(), TransportErrorKind::BadRecord, "{err}"),
    }
    let (found, position) = fold(&*topic).await;
    assert_eq!(found, expected);
    assert_eq!(position, Some(end.clone()));

    let more = record(
        Some("orders.new".to_owned()),
        Some(Bytes::from_static(b"1")),
    );
    topic.append(vec![more.clone()], None).await.unwrap();
    assert_eq!(all(&*topic, ReadFrom::After(end)).await, [more]);
}

fn record(key: Option<String>, body: Option<Bytes>) -> Record {
    let headers = Vec::new();
    Record { key, headers, body }
}

async fn fold(topic: &dyn Topic) -> (Bodies, Option<Position>) {
    let mut latest = topic.latest().await.unwrap();
    let (mut bodies, mut at) = (Bodies::new(), None);
    for found in rest(&mut *latest).await {
        let Reading::Record { position, record } = found else {
            panic!("a record was due, not {found:?}");
        };
        assert!(at.is_none_or(|at| at == position), "two positions");
        at = Some(position);
        let key = record.key.expect("a key");
        match record.body {
            Some(body) => bodies.insert(key, body),
            None => bodies.remove(&key),
        };
    }
    assert_eq!(latest.next().await.unwrap(), Reading::End);
    (bodies, at)
}
