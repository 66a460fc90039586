//! Cases for reading to the end, waiting for new records, and reading while records are deleted.

use dhlrs_transport::{Keeps, Look, ReadFrom, Reading};

use crate::TopicSite;
use crate::site::{all_numbers, append, next_record, number, numbered};

pub async fn a_reader_learns_of_the_end_and_waits_there(site: TopicSite) {
    let topic = site.open(Keeps::Replicas).await;
    let mut records = topic.read(ReadFrom::Start).await.unwrap();
    assert_eq!(records.next().await.unwrap(), Reading::End);
    for number in 0..3 {
        let (position, found) = tokio::join!(append(&*topic, [number]), records.next());
        let record = numbered(number);
        assert_eq!(found.unwrap(), Reading::Record { position, record });
        assert_eq!(records.next().await.unwrap(), Reading::End);
    }
}

pub async fn a_position_is_kept_as_text(site: TopicSite) {
    let topic = site.open(Keeps::Replicas).await;
    append(&*topic, 0..100).await;
    let mut records = topic.read(ReadFrom::Start).await.unwrap();
    for expected in 0..100 {
        let (position, record) = next_record(&mut *records).await;
        assert_eq!(number(&record), expected);
        if expected % 33 == 0 {
            let kept = position.to_string().parse().unwrap();
            assert_eq!(topic.look(&kept).await.unwrap(), Look::Stands(vec![record]));
            let after = all_numbers(&*topic, ReadFrom::After(kept)).await;
            assert!(after.into_iter().eq(expected + 1..100));
        }
    }
}

pub async fn a_trimmed_topic_shows_its_gap(site: TopicSite) {
    let topic = site.open(Keeps::Replicas).await;
    let first = append(&*topic, [0]).await;
    let mut under_way = topic.read(ReadFrom::Start).await.unwrap();
    assert_eq!(number(&next_record(&mut *under_way).await.1), 0);
    append(&*topic, 1..500).await;
    let middle = append(&*topic, [500]).await;
    let newest = append(&*topic, 501..1_000).await;

    topic.trim(&middle).await.unwrap();
    assert!(
        all_numbers(&*topic, ReadFrom::Start)
            .await
            .into_iter()
            .eq(500..1_000)
    );
    assert_eq!(topic.look(&first).await.unwrap(), Look::Stands(Vec::new()));
    let mut late = topic.read(ReadFrom::After(first)).await.unwrap();
    assert_eq!(late.next().await.unwrap(), Reading::Gap);
    let after_middle = all_numbers(&*topic, ReadFrom::After(middle)).await;
    assert!(after_middle.into_iter().eq(501..1_000));

    // The reader may have prefetched some records before the deletion.
    let mut next = 1;
    while next < 1_000 {
        match under_way.next().await.unwrap() {
            Reading::Record { record, .. } => {
                assert_eq!(number(&record), next);
                next += 1;
            }
            Reading::Gap => next = 500,
            Reading::End => {}
            other => panic!("{other:?}"),
        }
    }

    topic.trim(&newest).await.unwrap();
    assert_eq!(topic.newest().await.unwrap(), newest);
    assert_eq!(all_numbers(&*topic, ReadFrom::Start).await, [999]);
}

pub async fn a_topic_tells_that_nothing_up_to_a_position_is_left(site: TopicSite) {
    let topic = site.open(Keeps::Replicas).await;
    let first = append(&*topic, 0..5).await;
    let second = append(&*topic, [5]).await;
    assert!(topic.keeps_any(&first).await.unwrap());
    topic.trim(&second).await.unwrap();
    assert!(!topic.keeps_any(&first).await.unwrap());
    assert!(topic.keeps_any(&second).await.unwrap());
    assert_eq!(topic.partitions(), 1);
}
