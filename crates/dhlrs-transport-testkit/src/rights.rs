//! The broker operations that a node needs, for testing users with minimal permissions.

use bytes::Bytes;
use dhlrs_transport::{Look, ReadFrom, Reading, Record, Topic};

use crate::Pair;
use crate::frames::{next_number, numbered};

/// Uses a new topic in each way that a node does. Panics if the user lacks a permission.
pub async fn uses_all_rights(topic: &dyn Topic) {
    let record = Record {
        key: Some("a".to_owned()),
        headers: Vec::new(),
        body: Some(Bytes::from_static(b"1")),
    };
    for _ in 0..2 {
        let end = topic.append(vec![record.clone()], None).await.unwrap();
        topic.trim(&end).await.unwrap();
        let found = topic.look(&end).await.unwrap();
        let is_there = |found: &Look| matches!(found, Look::Stands(records) if records.len() == 1);
        assert!(is_there(&found), "{found:?}");
    }
    for mut records in [
        topic.read(ReadFrom::Start).await.unwrap(),
        topic.latest().await.unwrap(),
    ] {
        let reading = records.next().await.unwrap();
        assert!(matches!(reading, Reading::Record { .. }), "{reading:?}");
        // Read to the end: the reader makes an additional request when no more records arrive.
        assert!(matches!(records.next().await.unwrap(), Reading::End));
    }
}

/// Listens, connects, and sends a frame in each direction. Panics if the user lacks a permission.
pub async fn links_both_ways(pair: Pair) {
    let (_site, (near, far)) = pair.connected().await;
    for (number, from, to) in [(1, &near, &far), (2, &far, &near)] {
        let _receipt = from.send(numbered(number, 100_000)).await.unwrap();
        assert_eq!(next_number(&**to).await, number);
    }
}
