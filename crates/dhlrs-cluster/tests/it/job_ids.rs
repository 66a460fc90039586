//! Jobs with an id of the caller.

use std::time::Duration;

use dhlrs_bag::Edit;
use dhlrs_cluster::{Cluster, ClusterErrorKind, QueueCounts, QueueOptions};
use futures_util::future::try_join_all;

use crate::lab::{Lab, soon, until};

#[tokio::test(start_paused = true)]
async fn pushes_of_all_members_queue_a_job_once_until_it_is_acknowledged() {
    let lab = Lab::of_three().await;
    let queues = try_join_all([0, 1, 2].map(|at| lab[at].dqueue::<u8>("q")))
        .await
        .unwrap();
    for id in ["bill.7", "bill.7", "", "#0", &"long".repeat(900)] {
        let pushed = try_join_all(queues.iter().map(|queue| queue.push_with_id(id, 4))).await;
        assert_eq!(pushed.unwrap().iter().filter(|is_new| **is_new).count(), 1);
        queues[0].take().await.unwrap().ack().await.unwrap();
        assert_eq!(queues[0].counts().await.unwrap(), QueueCounts::default());
        assert!(lab.labels(0, "queues.q.job_ids").is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_keeps_its_id_and_can_be_cancelled_in_each_state() {
    // As in `Lab::with`: the real clock must not overtake the paused one.
    tokio::time::sleep(Duration::from_secs(3_600)).await;
    let cluster = Cluster::for_test().await.unwrap();
    let queue = cluster
        .dqueue_with::<u8>("q", QueueOptions::new().tries(2))
        .await
        .unwrap();
    let states = ["delayed", "taken", "delayed", "taken", "dead", "ready"];
    for (steps, state) in states.into_iter().enumerate() {
        let pushed = queue.push_after_with_id("a", 1, Duration::from_secs(2));
        assert!(pushed.await.unwrap());
        let mut held = None;
        for next in &states[1..=steps] {
            match *next {
                "taken" => held = Some(soon(queue.take()).await.unwrap()),
                "ready" => {
                    let dead = queue.dead(0..1).await.unwrap();
                    assert!(queue.revive(&dead[0].id).await.unwrap());
                }
                _ => held.take().unwrap().retry("no ink").await.unwrap(),
            }
        }
        assert!(!queue.push_with_id("a", 2).await.unwrap(), "{state}");
        // The entry names the job, so that no call searches the queue.
        let (tree, _) = cluster.store().published().unwrap();
        let label = tree.get("queues.q.job_ids.a").unwrap().as_text().unwrap();
        assert!(held.is_some() || tree.get(&format!("queues.q.{state}.{label}")).is_some());
        assert!(queue.cancel("a").await.unwrap(), "{state}");
        assert!(!queue.cancel("a").await.unwrap());
        assert_eq!(queue.counts().await.unwrap(), QueueCounts::default());
        if let Some(job) = held {
            assert!(queue.push_with_id("a", 3).await.unwrap());
            assert_eq!(
                job.ack().await.unwrap_err().kind(),
                ClusterErrorKind::FenceLost
            );
            assert!(queue.cancel("a").await.unwrap());
        }
    }
}

/// Members of earlier releases make these writes.
#[tokio::test(start_paused = true)]
async fn ids_hold_when_jobs_are_moved_and_removed_without_their_entries() {
    let lab = Lab::of_three().await;
    let store = lab[1].store();
    let queue = lab[0].dqueue::<u8>("q").await.unwrap();
    for id in ["a", "b", "c", "d", "e"] {
        queue.push_with_id(id, 1).await.unwrap();
    }
    let moved = Edit::Move {
        path: "queues.q.ready.#0".parse().unwrap(),
        to: "queues.q.dead.00000000000000aa".parse().unwrap(),
        position: None,
    };
    store.transaction(vec![moved.into()]).await.unwrap();
    assert!(!queue.push_with_id("a", 2).await.unwrap());

    store.remove("queues.q.ready.#0").await.unwrap();
    assert!(!queue.cancel("b").await.unwrap());
    let pushed = tokio::try_join!(queue.push_with_id("b", 2), queue.push_with_id("b", 2));
    assert!(matches!(pushed, Ok((true, false) | (false, true))));

    store
        .set("queues.q.job_ids.mine", "other data")
        .await
        .unwrap();
    store.remove("queues.q.ready").await.unwrap();
    until("the stale entries are gone", || {
        lab.labels(0, "queues.q.job_ids") == ["a", "mine"]
    })
    .await;
    assert!(queue.cancel("a").await.unwrap());
}
