//! Queues, and the return of items.

use std::time::Duration;

use dhlrs_cluster::{Cluster, ClusterErrorKind, QueueCounts, QueueOptions};
use futures_util::FutureExt;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use crate::lab::{Lab, soon, until, wait_ms};

#[tokio::test(start_paused = true)]
async fn items_come_in_order_and_without_delays_a_dropped_one_returns_to_the_front() {
    let lab = Lab::of_three().await;
    let options = QueueOptions::new().delay(Duration::ZERO, Duration::ZERO);
    let (one, other) = (
        lab[0].dqueue::<u8>("q").await.unwrap(),
        lab[1].dqueue_with::<u8>("q", options).await.unwrap(),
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
async fn by_default_a_failing_job_waits_longer_each_time_and_an_unreadable_one_is_passed_over() {
    let cluster = Cluster::for_test().await.unwrap();
    let texts = cluster.dqueue::<String>("q").await.unwrap();
    texts.push("no number").await.unwrap();
    let queue = cluster.dqueue::<u8>("q").await.unwrap();
    queue.push(1).await.unwrap();
    let began = Instant::now();
    for (tries, due_s) in [0, 1, 3, 7, 15, 31, 63].into_iter().enumerate() {
        let job = soon(queue.take()).await.unwrap();
        assert_eq!((*job, job.tries() as usize), (1, tries));
        assert!(began.elapsed().as_secs() >= due_s, "{tries}");
        job.retry("the server is away").await.unwrap();
    }
    assert_eq!(queue.counts().await.unwrap().dead, 0);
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
async fn a_worker_retries_errors_and_panics_and_ends_with_its_cluster() {
    let cluster = Cluster::for_test().await.unwrap();
    let queue = cluster.dqueue::<String>("q").await.unwrap();
    for job in ["error", "panic", "fine"] {
        queue.push(job).await.unwrap();
    }
    let (jobs, (done, mut is_done)) = (queue.clone(), mpsc::channel(3));
    let worker = tokio::spawn(async move {
        let mut seen = Vec::new();
        let done = &done;
        let handler = |job: String| {
            let is_new = !seen.contains(&job);
            seen.push(job.clone());
            async move {
                match job.as_str() {
                    "error" if is_new => Err("the server is away"),
                    "panic" if is_new => panic!("a bug in the handler"),
                    _ => done.send(()).await.map_err(|_| "the test has ended"),
                }
            }
        };
        jobs.work(handler).await.map(|()| seen)
    });
    for _ in 0..3 {
        soon(is_done.recv()).await.unwrap();
    }
    wait_ms(60_000).await;
    assert_eq!(queue.counts().await.unwrap(), QueueCounts::default());
    cluster.close().await;
    let mut seen = soon(worker).await.unwrap().unwrap();
    seen[3..].sort();
    assert_eq!(seen, ["error", "panic", "fine", "error", "panic"]);
    queue.work(async |_| Err("it must not run")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn closing_lets_a_short_job_finish_and_requeues_a_long_one_without_a_failure() {
    let lab = Lab::with(|config| config.drain_timeout(Duration::from_secs(10))).await;
    let queue = lab[0].dqueue::<u64>("q").await.unwrap();
    for job_ms in [3_000, 600_000, 1] {
        queue.push(job_ms).await.unwrap();
    }
    let work = || {
        queue.work(async |job_ms| {
            wait_ms(job_ms).await;
            Ok::<(), String>(())
        })
    };
    let close = async {
        until("two jobs run", || {
            lab.labels(0, "queues.q.taken").len() == 2
        })
        .await;
        wait_ms(100).await;
        lab[0].close().await;
    };
    let (one, other, ()) = soon(async { tokio::join!(work(), work(), close) }).await;
    one.and(other).unwrap();
    let rest = lab[1].dqueue::<u64>("q").await.unwrap();
    for job_ms in [600_000, 1] {
        let job = soon(rest.take()).await.unwrap();
        assert_eq!((*job, job.tries()), (job_ms, 0));
        job.ack().await.unwrap();
    }
    assert_eq!(rest.counts().await.unwrap(), QueueCounts::default());
}

#[tokio::test(start_paused = true)]
async fn a_worker_outlasts_an_outage() {
    let lab = Lab::of_three().await;
    let queue = lab[0].dqueue::<u8>("q").await.unwrap();
    for item in [1, 2] {
        queue.push(item).await.unwrap();
    }
    let mut seen = Vec::new();
    let worker = queue.work(|item| {
        if seen.is_empty() {
            lab.stall(0);
        }
        seen.push(item);
        async { Ok::<(), String>(()) }
    });
    let outage = async {
        wait_ms(80_000).await;
        lab.heal();
        wait_ms(30_000).await;
        assert_eq!(queue.counts().await.unwrap(), QueueCounts::default());
        lab[0].close().await;
    };
    tokio::join!(worker, outage).0.unwrap();
    assert_eq!(seen, [1, 2, 1]);
    assert_eq!(lab.reports("may run again"), 1);
}
