//! Cases for appending, with one writer and with competing writers.

use dhlrs_transport::{Keeps, Position, ReadFrom, TransportErrorKind};

use crate::TopicSite;
use crate::site::{all_numbers, append, numbered};

pub async fn an_append_tells_where_the_topic_ends(site: TopicSite) {
    let topic = site.open(Keeps::Replicas).await;
    assert_eq!(topic.newest().await.unwrap(), Position::start());
    let second = append(&*topic, [1, 2]).await;
    assert_eq!(topic.newest().await.unwrap(), second);
    assert_eq!(append(&*topic, []).await, second);
    let third = append(&*topic, [3]).await;
    assert_eq!(all_numbers(&*topic, ReadFrom::After(second)).await, [3]);
    let none = all_numbers(&*topic, ReadFrom::After(third)).await;
    assert!(none.is_empty(), "{none:?}");
}

pub async fn a_topic_that_has_moved_on_takes_nothing(site: TopicSite) {
    if !checks_last("a_topic_that_has_moved_on_takes_nothing", &site) {
        return;
    }
    let (topic, rival) = (
        site.open(Keeps::Replicas).await,
        site.open(Keeps::Replicas).await,
    );
    let batch = |numbers: &[u64]| numbers.iter().copied().map(numbered).collect::<Vec<_>>();
    let start = Position::start();
    let first = topic.append(batch(&[1, 2]), Some(&start)).await.unwrap();
    let second = topic.append(batch(&[3, 4]), Some(&first)).await.unwrap();
    let third = rival.append(batch(&[5]), Some(&second)).await.unwrap();
    for stale in [&start, &first, &second] {
        let err = topic
            .append(batch(&[6, 7, 8]), Some(stale))
            .await
            .unwrap_err();
        assert_eq!(err.kind(), TransportErrorKind::Conflict, "{err}");
    }
    topic.append(batch(&[9]), Some(&third)).await.unwrap();
    assert_eq!(
        all_numbers(&*topic, ReadFrom::Start).await,
        [1, 2, 3, 4, 5, 9]
    );
}

pub async fn of_two_rivals_one_appends(site: TopicSite) {
    if !checks_last("of_two_rivals_one_appends", &site) {
        return;
    }
    let (one, other) = (
        site.open(Keeps::Replicas).await,
        site.open(Keeps::Replicas).await,
    );
    let batch = |first: u64| (first..first + 20).map(numbered).collect::<Vec<_>>();
    let mut last = Position::start();
    let mut expected = Vec::new();
    for round in 0..20 {
        let (low, high) = (round * 40, round * 40 + 20);
        let (low_end, high_end) = tokio::join!(
            one.append(batch(low), Some(&last)),
            other.append(batch(high), Some(&last)),
        );
        let (first, end, lost) = match (low_end, high_end) {
            (Ok(end), Err(lost)) => (low, end, lost),
            (Err(lost), Ok(end)) => (high, end, lost),
            both => panic!("one of two appends at {last} is refused, not {both:?}"),
        };
        assert_eq!(lost.kind(), TransportErrorKind::Conflict, "{lost}");
        expected.extend(first..first + 20);
        last = end;
    }
    assert_eq!(all_numbers(&*one, ReadFrom::Start).await, expected);
}

fn checks_last(case: &str, site: &TopicSite) -> bool {
    if !site.checks_last {
        eprintln!("{case} does not apply: these topics do not check `last`");
    }
    site.checks_last
}
