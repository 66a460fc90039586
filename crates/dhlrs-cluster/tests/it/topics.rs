//! Topics.

use dhlrs_cluster::ClusterErrorKind;
use dhlrs_node::StoreLimits;
use futures_util::FutureExt;

use crate::lab::{Lab, soon};

async fn with_short_history() -> Lab {
    let limits = || StoreLimits {
        window_changes_max: 50,
        ..StoreLimits::default()
    };
    Lab::with(move |config| config.store(move |store| store.limits(limits()))).await
}

#[tokio::test(start_paused = true)]
async fn subscribers_get_equal_messages_each_once_and_resume_at_another_member() {
    let lab = Lab::of_three().await;
    let topic = lab[0].dpubsub::<String>("news").await.unwrap();
    topic.publish("before").await.unwrap();
    let mut inbox = lab[1]
        .dpubsub::<String>("news")
        .await
        .unwrap()
        .subscribe()
        .await
        .unwrap();
    for message in ["a", "a", "b"] {
        topic.publish(message).await.unwrap();
    }
    assert_eq!(inbox.recv().await.unwrap(), "a");
    let mut resumed = lab[2]
        .dpubsub::<String>("news")
        .await
        .unwrap()
        .subscribe()
        .from(inbox.revision())
        .await
        .unwrap();
    for inbox in [&mut inbox, &mut resumed] {
        assert_eq!(
            [inbox.recv().await.unwrap(), inbox.recv().await.unwrap()],
            ["a", "b"]
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_subscriber_learns_that_it_has_missed_messages_and_goes_on() {
    let lab = with_short_history().await;
    let topic = lab[0].dpubsub::<u32>("news").await.unwrap();
    let mut inbox = topic.subscribe().await.unwrap();
    let first = inbox.revision();
    for message in 0..400 {
        topic.publish(message).await.unwrap();
    }
    let mut got = Vec::new();
    while got.last() != Some(&Ok(399)) {
        got.push(soon(inbox.recv()).await.map_err(|error| error.kind()));
    }
    let gap = got.iter().position(Result::is_err).unwrap();
    assert_eq!(
        got[..=gap],
        (0..gap as u32)
            .map(Ok)
            .chain([Err(ClusterErrorKind::Lagged)])
            .collect::<Vec<_>>()
    );
    assert_eq!(
        topic.subscribe().from(first).await.unwrap_err().kind(),
        ClusterErrorKind::Lagged
    );
}

#[tokio::test(start_paused = true)]
async fn a_float_arrives_as_it_was_sent_or_is_refused() {
    let lab = Lab::of_three().await;
    let topic = lab[0].dpubsub::<Option<f64>>("t").await.unwrap();
    let mut inbox = topic.subscribe().await.unwrap();
    let refused = topic.publish(Some(f64::INFINITY)).await.unwrap_err();
    assert_eq!(refused.kind(), ClusterErrorKind::BadValue);
    for message in [None, Some(3.928_571_428_571_429_3)] {
        topic.publish(message).await.unwrap();
        assert_eq!(inbox.recv().await.unwrap(), message);
    }
}

#[tokio::test(start_paused = true)]
async fn the_subscriber_of_a_quiet_topic_resumes_after_many_other_writes() {
    let lab = with_short_history().await;
    let topic = lab[0].dpubsub::<u8>("news").await.unwrap();
    let mut inbox = topic.subscribe().await.unwrap();
    let of_message = topic.publish(1).await.unwrap();
    inbox.recv().await.unwrap();
    for n in 0..400 {
        lab[0].store().set("other", n).await.unwrap();
    }
    assert_eq!(inbox.revision(), of_message);
    assert!(inbox.recv().now_or_never().is_none());
    let early = topic.subscribe().from(of_message).await.unwrap();
    topic.publish(2).await.unwrap();
    for mut resumed in [
        early,
        topic.subscribe().from(inbox.revision()).await.unwrap(),
    ] {
        assert_eq!(soon(resumed.recv()).await.unwrap(), 2);
    }
}
