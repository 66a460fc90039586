//! Queues, and the return of items.

use std::time::Duration;

use dhlrs_cluster::{ClusterErrorKind, QueueCounts};
use futures_util::FutureExt;
use tokio::time::timeout;

use crate::lab::{Lab, soon, wait_ms};

#[tokio::test(start_paused = true)]
async fn items_come_in_order_and_a_dropped_one_returns_to_the_front() {
    let lab = Lab::of_three().await;
    let (one, other) = (
        lab[0].dqueue::<u8>("q").await.unwrap(),
        lab[1].dqueue::<u8>("q").await.unwrap(),
    );
    assert!(
        timeout(Duration::from_secs(60), other.take())
            .await
            .is_err()
    );
    for item in [1, 2, 2, 3] {
        one.push(item).await.unwrap();
    }
    drop(other.take().await.unwrap());
    wait_ms(100).await;
    let again = one.take().await.unwrap();
    assert_eq!((*again, again.tries(), one.len().await.unwrap()), (1, 1, 3));
    again.ack().await.unwrap();
    for item in [2, 2, 3] {
        assert_eq!(other.pop().await.unwrap(), item);
    }
    assert!(one.is_empty().await.unwrap() && lab.labels(0, "queues.q.taken").is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_fifth_return_goes_to_the_dead_and_the_queue_goes_on() {
    let lab = Lab::of_three().await;
    lab[0]
        .dqueue::<String>("q")
        .await
        .unwrap()
        .push("no number")
        .await
        .unwrap();
    let queue = lab[0].dqueue::<u8>("q").await.unwrap();
    queue.push(1).await.unwrap();
    for _ in 0..5 {
        assert_eq!(
            queue.take().await.unwrap_err().kind(),
            ClusterErrorKind::BadValue
        );
        wait_ms(100).await;
    }
    assert_eq!(
        (
            queue.pop().await.unwrap(),
            lab.labels(0, "queues.q.dead").len()
        ),
        (1, 1)
    );
}

#[tokio::test(start_paused = true)]
async fn the_item_of_a_paused_consumer_passes_on_and_is_acknowledged_once() {
    let lab = Lab::of_three().await;
    let (paused, other) = (
        lab[0].dqueue::<u8>("q").await.unwrap(),
        lab[1].dqueue::<u8>("q").await.unwrap(),
    );
    paused.push(1).await.unwrap();
    let late = paused.take().await.unwrap();
    assert!(
        timeout(Duration::from_secs(60), other.take())
            .await
            .is_err(),
        "a job may take long"
    );
    lab.stall(0);
    let taken = soon(other.take()).await.unwrap();
    lab.heal();
    lab.ready().await;
    assert_eq!(
        late.ack().await.unwrap_err().kind(),
        ClusterErrorKind::FenceLost
    );
    taken.ack().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_take_that_is_dropped_in_flight_counts_as_no_try() {
    let lab = Lab::of_three().await;
    let [_, follower, _] = lab.by_role();
    let jobs = lab[follower].dqueue::<u8>("q").await.unwrap();
    jobs.push(7).await.unwrap();
    for _ in 0..6 {
        wait_ms(3_000).await;
        lab.stall(follower);
        let taken = timeout(Duration::from_millis(50), jobs.take()).await;
        assert!(taken.is_err());
        lab.heal();
    }
    let job = soon(jobs.take()).await.unwrap();
    assert_eq!((*job, job.tries()), (7, 0));
}

#[tokio::test(start_paused = true)]
async fn a_pop_that_is_dropped_at_any_step_loses_no_item() {
    let lab = Lab::of_three().await;
    let queue = lab[0].dqueue::<(u8, String)>("q").await.unwrap();
    for polls in 1..8 {
        let item = (polls, "job".to_owned());
        queue.push(item.clone()).await.unwrap();
        let (mut pop, mut popped) = (Box::pin(queue.pop()), None);
        for _ in 0..polls {
            wait_ms(100).await;
            popped = popped.or_else(|| pop.as_mut().now_or_never());
        }
        drop(pop);
        let popped = match popped {
            Some(popped) => popped,
            None => soon(queue.pop()).await,
        };
        assert_eq!(popped.unwrap(), item);
        wait_ms(3_000).await;
        assert!(queue.is_empty().await.unwrap() && lab.labels(0, "queues.q.taken").is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn an_acknowledgement_outlasts_a_long_election() {
    for role in [0, 1] {
        let lab = Lab::of_three().await;
        let roles @ [leader, _, third] = lab.by_role();
        let queue = lab[roles[role]].dqueue::<u8>("q").await.unwrap();
        queue.push(3).await.unwrap();
        let job = queue.take().await.unwrap();
        lab.stall(leader);
        lab.stall(third);
        let election = async {
            wait_ms(6_000).await;
            lab.line(roles[role], third).heal();
        };
        let (acknowledged, ()) = tokio::join!(job.ack(), election);
        acknowledged.unwrap();
        assert_eq!(queue.counts().await.unwrap(), QueueCounts::default());
    }
}

#[tokio::test(start_paused = true)]
async fn the_worker_of_the_guide_outlasts_an_outage() {
    let lab = Lab::of_three().await;
    let queue = lab[0].dqueue::<u8>("q").await.unwrap();
    for item in [1, 2] {
        queue.push(item).await.unwrap();
    }
    let job = queue.take().await.unwrap();
    lab.stall(0);
    // The worker ignores this error, and only an error of `take` ends it.
    soon(job.ack()).await.unwrap_err();
    let outage = async {
        wait_ms(20_000).await;
        lab.heal();
    };
    let (job, ()) = tokio::join!(soon(queue.take()), outage);
    job.unwrap().ack().await.unwrap();
    soon(queue.pop()).await.unwrap();
}
