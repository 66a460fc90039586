//! `close` finishes the work of its process.

use std::time::Duration;

use dhlrs_cluster::{Cluster, ClusterErrorKind};
use futures_util::FutureExt;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::actors::Counter;
use crate::lab::{Lab, soon, wait_ms};

#[tokio::test(start_paused = true)]
async fn jobs_that_are_held_or_just_dropped_return_in_order_and_use_no_try() {
    let mut lab = Lab::of_three().await;
    let jobs = lab[0].dqueue::<u8>("q").await.unwrap();
    for number in 0..3 {
        jobs.push(number).await.unwrap();
    }
    for at in [0, 1, 2, 0, 1, 2] {
        let (jobs, mut held) = (lab[at].dqueue::<u8>("q").await.unwrap(), Vec::new());
        for number in 0..3 {
            let job = soon(jobs.take()).await.unwrap();
            assert_eq!((*job, job.tries()), (number, 0));
            held.push(job);
        }
        held.pop();
        wait_ms(5).await;
        lab.restart(at).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_pop_that_meets_a_close_at_any_step_delivers_its_job_once() {
    let mut lab = Lab::of_three().await;
    let other = lab[1].dqueue::<u8>("q").await.unwrap();
    for (polls, is_dropped) in (1..5).flat_map(|polls| [(polls, true), (polls, false)]) {
        let jobs = lab[0].dqueue::<u8>("q").await.unwrap();
        jobs.push(polls).await.unwrap();
        let (mut pop, mut popped) = (Box::pin(jobs.pop()), None);
        for _ in 0..polls {
            wait_ms(100).await;
            popped = popped.or_else(|| pop.as_mut().now_or_never());
        }
        let pop = (!is_dropped && popped.is_none()).then_some(pop);
        lab.restart(0).await;
        if let Some(pop) = pop {
            assert_eq!(
                soon(pop).await.unwrap_err().kind(),
                ClusterErrorKind::Closed
            );
        }
        if popped.is_none() {
            assert_eq!(soon(other.pop()).await.unwrap(), polls);
        }
        assert_eq!(other.counts().await.unwrap(), Default::default());
    }
}

/// Calls an actor until the member has closed. Returns the counts that it has got.
async fn count_on(member: Cluster, actor: &str) -> Vec<(&str, i64)> {
    let mut counts = Vec::new();
    loop {
        match member.actor::<Counter>(actor).add(1, 50).await {
            Ok(count) => counts.push((actor, count)),
            Err(error) if error.kind() == ClusterErrorKind::Closed => return counts,
            Err(error) => panic!("{error:?}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_rolling_restart_under_short_calls_leaves_no_outcome_unknown() {
    const ACTORS: [&str; 4] = ["a", "b", "c", "d"];
    let (mut lab, mut callers) = (Lab::of_three().await, JoinSet::new());
    for step in 0..9 {
        if step >= 3 {
            lab.restart(step % 3).await;
        }
        let member = &lab[step % 3];
        member.host::<Counter>().await.unwrap();
        callers.extend(ACTORS.map(|actor| count_on(member.clone(), actor)));
        wait_ms(1_013).await;
    }
    tokio::join!(lab[0].close(), lab[1].close(), lab[2].close());
    let mut counts = callers.join_all().await.concat();
    counts.sort_unstable();
    for of_actor in counts.chunk_by(|one, other| one.0 == other.0) {
        assert!(
            of_actor
                .iter()
                .zip(1..)
                .all(|((_, count), expected)| *count == expected),
            "{of_actor:?}"
        );
    }
    assert!(counts.len() > 400, "{}", counts.len());
}

#[tokio::test(start_paused = true)]
async fn a_long_method_is_named_and_does_not_prolong_the_close() {
    let lab = Lab::of_three().await;
    let counter = lab[0].spawn_actor::<Counter>("c").await.unwrap();
    let close = async {
        wait_ms(500).await;
        let began = Instant::now();
        lab[0].close().await;
        assert!(began.elapsed() <= Duration::from_secs(3));
    };
    let (cut, ()) = tokio::join!(counter.add(1, 10_000), close);
    assert_eq!(
        (
            cut.unwrap_err().kind(),
            lab.reports("closing while the method add")
        ),
        (ClusterErrorKind::OutcomeUnknown, 1)
    );
}

#[tokio::test(start_paused = true)]
async fn members_that_finish_keep_the_majority_for_the_last_one() {
    let lab = Lab::of_three().await;
    let ([leader, follower, last], began) = (lab.by_role(), Instant::now());
    let late = async {
        wait_ms(10_000).await;
        lab[last].store().set("late", 1).await.unwrap();
        lab[last].finish().await;
    };
    tokio::join!(lab[leader].finish(), lab[follower].finish(), late);
    assert!(began.elapsed() < Duration::from_secs(14));
}

#[tokio::test(start_paused = true)]
async fn a_job_that_makes_each_worker_close_dies_at_last() {
    let mut lab = Lab::of_three().await;
    let jobs = lab[1].dqueue::<u8>("q").await.unwrap();
    jobs.push(7).await.unwrap();
    let options = dhlrs_cluster::QueueOptions::new().tries(2);
    for _ in 0..10 + 2 {
        let own = lab[0].dqueue_with::<u8>("q", options).await.unwrap();
        drop(soon(own.take()).await.unwrap());
        lab.restart(0).await;
    }
    assert_eq!(jobs.counts().await.unwrap().dead, 1);
}

#[tokio::test(start_paused = true)]
async fn a_panic_uses_a_try_although_the_program_closes() {
    let lab = Lab::of_three().await;
    let jobs = lab[0].dqueue::<u8>("q").await.unwrap();
    jobs.push(7).await.unwrap();
    tokio::spawn(async move { assert_ne!(*jobs.take().await.unwrap(), 7) })
        .await
        .unwrap_err();
    lab[0].close().await;
    let job = soon(lab[1].dqueue::<u8>("q").await.unwrap().take())
        .await
        .unwrap();
    assert_eq!(
        (job.tries(), job.last_error()),
        (1, Some("its worker has panicked"))
    );
}

#[tokio::test(start_paused = true)]
async fn a_panic_in_a_task_of_a_member_stops_the_member_and_says_why() {
    let mut lab = Lab::of_three().await;
    lab[0].close().await;
    lab.configure(|config| {
        config.report(|line| assert!(line.contains("stopped"), "a broken report"))
    });
    lab.start(0).await;
    let error = soon(lab[0].stopped()).await;
    assert_eq!(error.kind(), ClusterErrorKind::Closed);
    assert!(error.to_string().contains("a broken report"), "{error}");
    assert!(lab[0].store().set("x", 1).await.is_err());
    soon(lab[1].store().set("x", 1)).await.unwrap();
}
