//! Futures that are dropped before they are ready.

use dhlrs_transport::{Keeps, ReadFrom, Reading};
use tokio::task::yield_now;

use crate::TopicSite;
use crate::site::{all_numbers, append, next_record, number, numbered};

pub async fn dropped_reads_lose_nothing(site: TopicSite) {
    const RECORDS: u64 = 1_000;
    let topic = site.open(Keeps::Replicas).await;
    let mut records = topic.read(ReadFrom::Start).await.unwrap();
    let writer = async {
        for first in (0..RECORDS).step_by(50) {
            append(&*topic, first..first + 50).await;
        }
    };
    let reader = async {
        let mut next = 0;
        while next < RECORDS {
            let found = tokio::select! {
                biased;
                found = records.next() => found.unwrap(),
                () = yield_now() => continue,
            };
            match found {
                Reading::Record { record, .. } => {
                    assert_eq!(number(&record), next);
                    next += 1;
                }
                Reading::End => {}
                other => panic!("{other:?}"),
            }
        }
    };
    tokio::join!(writer, reader);
}

pub async fn a_dropped_append_leaves_its_first_records(site: TopicSite) {
    const BATCH: u64 = 10;
    let topic = site.open(Keeps::Replicas).await;
    let mut acknowledged = Vec::new();
    for first in (0..100 * BATCH).step_by(10) {
        let records = (first..first + BATCH).map(numbered).collect();
        // Each successive future runs longer before it is dropped.
        let patience = async {
            for _ in 0..first / 50 {
                yield_now().await;
            }
        };
        tokio::select! {
            biased;
            end = topic.append(records, None) => {
                end.unwrap();
                acknowledged.push(first);
            }
            () = patience => {}
        }
    }
    append(&*topic, [u64::MAX]).await;
    let mut records = topic.read(ReadFrom::Start).await.unwrap();
    let mut found = Vec::new();
    while found.last() != Some(&u64::MAX) {
        found.push(number(&next_record(&mut *records).await.1));
    }
    found.pop();
    for batch in found.chunk_by(|one, next| one / BATCH == next / BATCH) {
        let first = batch[0];
        assert_eq!(first % BATCH, 0, "the first record of {batch:?} is missing");
        assert!(
            batch.iter().copied().eq(first..first + batch.len() as u64),
            "{batch:?}"
        );
        acknowledged.retain(|known| *known != first || (batch.len() as u64) < BATCH);
    }
    assert!(
        acknowledged.is_empty(),
        "acknowledged and missing: {acknowledged:?}"
    );
    // A dropped append must not arrive later.
    let again = all_numbers(&*topic, ReadFrom::Start).await;
    assert_eq!(again.len(), found.len() + 1);
}
