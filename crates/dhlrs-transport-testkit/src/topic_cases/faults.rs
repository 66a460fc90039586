//! Cases for brokers that stop, crash, hang or lose data.

use std::time::Duration;

use dhlrs_transport::{Keeps, Look, ReadFrom, Reading, Topic, TransportErrorKind};

use crate::TopicSite;
use crate::site::{all_numbers, append, next_record, number, numbered};

use TransportErrorKind::{Closed, Unacknowledged, Unavailable};

pub async fn an_absent_broker_is_unavailable_until_it_is_back(site: TopicSite) {
    let Some(broker) = site.faults("an_absent_broker_is_unavailable_until_it_is_back") else {
        return;
    };
    let topic = site.open(Keeps::Replicas).await;
    append(&*topic, [1]).await;
    drop(topic);
    broker.stop().await;
    let unopened = site.transport.topic(&site.url, Keeps::Replicas).await;
    assert_eq!(unopened.err().unwrap().kind(), Unavailable);

    broker.start().await;
    let topic = reopened(&site).await;
    append(&*topic, [3]).await;
    assert_eq!(all_numbers(&*topic, ReadFrom::Start).await, [1, 3]);
}

pub async fn a_reader_notices_a_restart_and_reads_on(site: TopicSite) {
    let Some(broker) = site.faults("a_reader_notices_a_restart_and_reads_on") else {
        return;
    };
    let topic = site.open(Keeps::Replicas).await;
    append(&*topic, 0..10).await;
    let mut records = topic.read(ReadFrom::Start).await.unwrap();
    let mut position = None;
    for expected in 0..5 {
        let (at, record) = next_record(&mut *records).await;
        assert_eq!(number(&record), expected);
        position = Some(at);
    }
    broker.stop().await;
    broker.start().await;
    let topic = reopened(&site).await;
    append(&*topic, 10..20).await;

    // Records that were in flight may still arrive, but none that were appended after the restart.
    let mut next = 5;
    let lost = loop {
        match records.next().await {
            Ok(Reading::Record {
                position: at,
                record,
            }) => {
                assert_eq!(number(&record), next);
                next += 1;
                position = Some(at);
            }
            Ok(Reading::End) => {}
            Ok(other) => panic!("{other:?}"),
            Err(lost) => break lost,
        }
    };
    assert!(matches!(lost.kind(), Closed | Unavailable), "{lost}");
    assert!(next <= 10, "the reader went on across a restart");
    let position = position.unwrap();
    assert!(matches!(
        topic.look(&position).await.unwrap(),
        Look::Stands(_)
    ));
    let after = all_numbers(&*topic, ReadFrom::After(position)).await;
    assert!(after.iter().copied().eq(next..20), "{after:?}");
}

pub async fn what_a_killed_broker_has_lost_is_noticed(site: TopicSite) {
    let Some(broker) = site.faults("what_a_killed_broker_has_lost_is_noticed") else {
        return;
    };
    const BATCH: u64 = 20;
    let mut topic = site.open(Keeps::Replicas).await;
    let mut next = 0;
    for _ in 0..3 {
        let killed = async {
            tokio::time::sleep(Duration::from_millis(50)).await;
            broker.kill().await;
        };
        let appended = async {
            let mut last = None;
            loop {
                // An in-memory broker never yields, so yield explicitly to let the kill run.
                tokio::task::yield_now().await;
                let records = (next..next + BATCH).map(numbered).collect();
                next += BATCH;
                match topic.append(records, None).await {
                    Ok(position) => last = Some((position, next)),
                    Err(err) => {
                        let kind = err.kind();
                        assert!(matches!(kind, Closed | Unacknowledged), "{err}");
                        return last;
                    }
                }
            }
        };
        let ((), last) = tokio::join!(killed, appended);
        broker.start().await;
        topic = reopened(&site).await;
        let Some((position, acknowledged)) = last else {
            continue;
        };
        let found = all_numbers(&*topic, ReadFrom::Start).await;
        let has_all = found.contains(&(acknowledged - 1));
        let stands = matches!(topic.look(&position).await.unwrap(), Look::Stands(_));
        assert_eq!(stands, has_all, "{position}");
        assert!(found.is_sorted(), "{found:?}");
    }
}

pub async fn a_suspended_broker_goes_on_where_it_was(site: TopicSite) {
    let Some(broker) = site.faults("a_suspended_broker_goes_on_where_it_was") else {
        return;
    };
    let topic = site.open(Keeps::Replicas).await;
    append(&*topic, 0..10).await;
    let mut records = topic.read(ReadFrom::Start).await.unwrap();
    broker.pause().await;
    let ((), outcome) = tokio::join!(
        async {
            tokio::time::sleep(Duration::from_millis(200)).await;
            broker.resume().await;
        },
        topic.append((10..20).map(numbered).collect(), None),
    );
    outcome.unwrap();
    for expected in 0..20 {
        assert_eq!(number(&next_record(&mut *records).await.1), expected);
    }
}

pub async fn a_rolled_back_broker_is_noticed(site: TopicSite) {
    let Some(broker) = site.faults("a_rolled_back_broker_is_noticed") else {
        return;
    };
    let topic = site.open(Keeps::Replicas).await;
    let kept = append(&*topic, [0, 1, 2]).await;
    broker.remember().await;
    let lost = append(&*topic, [3, 4]).await;
    let mut records = topic.read(ReadFrom::Start).await.unwrap();
    while number(&next_record(&mut *records).await.1) < 4 {}
    broker.roll_back().await;
    while records.next().await.is_ok() {}
    let topic = reopened(&site).await;

    assert_eq!(
        topic.look(&kept).await.unwrap(),
        Look::Stands(vec![numbered(2)])
    );
    assert_eq!(topic.look(&lost).await.unwrap(), Look::RolledBack);
    append(&*topic, [5, 6, 7]).await;
    assert_eq!(topic.look(&lost).await.unwrap(), Look::RolledBack);
    assert_eq!(all_numbers(&*topic, ReadFrom::Later(lost)).await, [5, 6, 7]);
    assert_eq!(
        all_numbers(&*topic, ReadFrom::Start).await,
        [0, 1, 2, 5, 6, 7]
    );
}

/// Reopens the topic after a restart. This retries, because opening fails while the broker loads its data.
async fn reopened(site: &TopicSite) -> Box<dyn Topic> {
    loop {
        match site.transport.topic(&site.url, Keeps::Replicas).await {
            Ok(topic) => return topic,
            Err(err) => assert!(err.kind().is_transient(), "{err}"),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// A client that reconnected by itself would hide that the broker may have been rolled back.
pub async fn a_topic_ends_with_its_connection(site: TopicSite) {
    let Some(broker) = site.faults("a_topic_ends_with_its_connection") else {
        return;
    };
    let topic = site.open(Keeps::Replicas).await;
    append(&*topic, [1]).await;
    broker.stop().await;
    broker.start().await;
    let err = topic.append(vec![numbered(2)], None).await.unwrap_err();
    // This call may be the first to notice the lost connection.
    assert!(matches!(err.kind(), Closed | Unacknowledged), "{err}");
    for _ in 0..3 {
        let err = topic.append(vec![numbered(3)], None).await.unwrap_err();
        assert_eq!(err.kind(), Closed, "{err}");
        assert_eq!(topic.newest().await.unwrap_err().kind(), Closed);
    }
    let topic = reopened(&site).await;
    assert_eq!(all_numbers(&*topic, ReadFrom::Start).await, [1]);
}

pub async fn a_silent_broker_ends_the_topic(site: TopicSite) {
    let Some(broker) = site.faults("a_silent_broker_ends_the_topic") else {
        return;
    };
    let topic = site.open(Keeps::Replicas).await;
    let mut records = topic.read(ReadFrom::Start).await.unwrap();
    broker.pause().await;
    let (appended, read) = tokio::join!(topic.append(vec![numbered(1)], None), async {
        while records.next().await.is_ok() {}
    });
    let ((), err) = (read, appended.unwrap_err());
    assert_eq!(err.kind(), Unacknowledged, "{err}");
    assert_eq!(topic.newest().await.unwrap_err().kind(), Closed);
    let unopened = site.transport.topic(&site.url, Keeps::Replicas).await;
    assert_eq!(unopened.err().unwrap().kind(), Unavailable);
    broker.resume().await;
    append(&*reopened(&site).await, [2]).await;
}
