//! Queues with options: delays, tries, deadlines and dead jobs.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_cluster::{Cluster, ClusterErrorKind, DQueue, QueueCounts, QueueOptions};
use dhlrs_storage::Survival;
use futures_util::future::try_join_all;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use crate::lab::{Lab, soon, until, wait_ms};

const SECOND: Duration = Duration::from_secs(1);

async fn queue(member: &Cluster, options: QueueOptions) -> DQueue<u32> {
    member.dqueue_with("q", options).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_thousand_jobs_outlast_an_outage_and_a_rolling_restart() {
    const BAD: u32 = 13;
    let mut lab = Lab::of_three().await;
    let options = QueueOptions::new().tries(6);
    let (is_down, acknowledged) = (
        Arc::new(AtomicBool::new(false)),
        Arc::new(Mutex::new(Vec::new())),
    );
    let work = |jobs: DQueue<u32>| {
        let (is_down, acknowledged) = (is_down.clone(), acknowledged.clone());
        async move {
            while let Ok(job) = jobs.take().await {
                wait_ms(40).await;
                match *job {
                    _ if is_down.load(Ordering::Relaxed) => drop(job),
                    BAD => drop(job.retry("no such customer").await),
                    number => {
                        let done = job.ack().await.map(|()| number);
                        acknowledged.lock().unwrap().extend(done);
                    }
                }
            }
        }
    };
    let (jobs, mut workers) = (queue(&lab[0], options).await, JoinSet::new());
    try_join_all((0..1_000).map(|number| jobs.push(number)))
        .await
        .unwrap();
    for at in 0..3 {
        workers.spawn(work(queue(&lab[at], options).await));
    }
    for (pause_ms, then_down) in [(1_000, true), (5_000, false)] {
        wait_ms(pause_ms).await;
        is_down.store(then_down, Ordering::Relaxed);
    }
    for at in 0..3 {
        assert!(
            acknowledged.lock().unwrap().len() < 999,
            "the restart comes under work"
        );
        lab.restart(at).await;
        workers.spawn(work(queue(&lab[at], options).await));
    }
    until("one job is dead", || {
        lab.reports(r#"is now a dead letter: "no such customer""#) == 1
    })
    .await;

    let jobs = queue(&lab[0], options).await;
    let (counts, dead) = (
        jobs.counts().await.unwrap(),
        jobs.dead(0..10).await.unwrap(),
    );
    assert_eq!(
        (counts.ready, counts.delayed, counts.taken, counts.dead),
        (0, 0, 0, 1)
    );
    assert_eq!(
        (dead[0].job, dead[0].tries, dead[0].error.as_deref()),
        (Some(BAD), 6, Some("no such customer"))
    );
    let mut acknowledged = acknowledged.lock().unwrap();
    acknowledged.sort_unstable();
    assert_eq!(
        *acknowledged,
        Vec::from_iter((0..1_000).filter(|number| *number != BAD))
    );
}

#[tokio::test(start_paused = true)]
async fn the_delay_doubles_and_a_dead_job_can_be_revived_or_dropped() {
    let lab = Lab::of_three().await;
    let jobs = queue(
        &lab[0],
        QueueOptions::new().tries(5).delay(SECOND, SECOND * 4),
    )
    .await;
    jobs.push(7).await.unwrap();
    wait_ms(30_000).await;
    for delay_s in [0, 1, 2, 4, 4] {
        let began = Instant::now();
        let job = soon(jobs.take()).await.unwrap();
        assert_eq!((began.elapsed() + SECOND / 10).as_secs(), delay_s);
        job.retry("é".repeat(5_000)).await.unwrap();
    }
    wait_ms(2_000).await;
    assert_eq!(lab.problems(1).await, ["jobs_dead"]);
    let id = jobs.dead(0..u64::MAX).await.unwrap().remove(0).id;
    assert!(jobs.revive(&id).await.unwrap() && !jobs.revive(&id).await.unwrap());

    let job = queue(&lab[1], QueueOptions::new().tries(1))
        .await
        .take()
        .await
        .unwrap();
    assert_eq!(
        (job.tries(), job.last_error()),
        (0, Some(&*"é".repeat(512)))
    );
    job.retry("again").await.unwrap();
    assert!(
        jobs.drop_dead(&jobs.dead(0..1).await.unwrap()[0].id)
            .await
            .unwrap()
    );
    assert_eq!(jobs.counts().await.unwrap(), QueueCounts::default());
}

#[tokio::test(start_paused = true)]
async fn delayed_jobs_come_by_their_times_under_the_next_leader() {
    let mut lab = Lab::of_three().await;
    let [leader, worker, _] = lab.by_role();
    let jobs = lab[worker].dqueue::<u32>("q").await.unwrap();
    jobs.push_after(0, Duration::MAX).await.unwrap();
    for seconds in [60, 20, 40] {
        jobs.push_after(seconds, SECOND * seconds).await.unwrap();
    }
    lab.crash(leader, Survival::SyncedOnly).await;
    for seconds in [20, 40, 60] {
        assert_eq!(
            (soon(jobs.pop()).await.unwrap(), jobs.len().await.unwrap()),
            (seconds, 0)
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_options_of_a_worker_count_when_it_hangs_or_dies() {
    let lab = Lab::of_three().await;
    let jobs = queue(&lab[0], QueueOptions::new().deadline(SECOND * 5)).await;
    jobs.push(7).await.unwrap();
    let hung = jobs.take().await.unwrap();
    let last = soon(queue(&lab[1], QueueOptions::new().tries(2)).await.take())
        .await
        .unwrap();
    assert!(last.last_error().unwrap().contains("deadline"));
    assert_eq!(
        hung.ack().await.unwrap_err().kind(),
        ClusterErrorKind::FenceLost
    );
    lab.stall(1);
    until("the leader lets it die", || {
        lab.reports("is now a dead letter: \"its worker has died") == 1
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_job_lets_others_pass_and_dies_only_after_its_time() {
    let lab = Lab::of_three().await;
    let old = queue(
        &lab[0],
        QueueOptions::new().tries(1).unreadable_for(SECOND * 60),
    )
    .await;
    let new = lab[1].dqueue::<String>("q").await.unwrap();
    try_join_all([new.push("a"), new.push("b")]).await.unwrap();
    old.push(7).await.unwrap();
    assert_eq!(old.pop().await.unwrap(), 7);
    assert!(timeout(SECOND * 30, old.take()).await.is_err());
    let job = soon(new.take()).await.unwrap();
    assert_eq!((job.tries(), lab.reports("can decode it")), (0, 2));
    assert!(timeout(SECOND * 60, old.take()).await.is_err());
    let dead = old.dead(0..9).await.unwrap();
    assert!(
        matches!(&dead[..], [dead] if dead.job.is_none() && dead.error.is_some()),
        "{dead:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn more_acknowledgements_than_the_outbox_holds_wait_for_room() {
    let jobs = queue(&Cluster::for_test().await.unwrap(), QueueOptions::new()).await;
    let mut taken = Vec::new();
    for _ in 0..3 {
        try_join_all((0..500).map(|number| jobs.push(number)))
            .await
            .unwrap();
        taken.extend(try_join_all((0..500).map(|_| jobs.take())).await.unwrap());
    }
    try_join_all(taken.into_iter().map(|job| job.ack()))
        .await
        .unwrap();
    assert_eq!(jobs.counts().await.unwrap(), QueueCounts::default());
}

#[tokio::test(start_paused = true)]
async fn options_that_cannot_work_are_refused() {
    let (cluster, usual) = (Cluster::for_test().await.unwrap(), QueueOptions::new());
    for options in [
        usual.tries(0),
        usual.delay(SECOND * 2, SECOND),
        usual.deadline(Duration::ZERO),
    ] {
        assert_eq!(
            cluster
                .dqueue_with::<u8>("q", options)
                .await
                .unwrap_err()
                .kind(),
            ClusterErrorKind::Config
        );
    }
}
