//! Consumers are killed in the middle of jobs.

use std::collections::BTreeSet;
use std::fs::File;
use std::time::Duration;

use dhlrs_cluster::{Cluster, ClusterErrorKind, DQueue, QueueOptions};
use dhlrs_process_testkit::{PATIENCE, repetitions};

use super::crew::{note, numbers, signal, test_with};

/// Each job with a multiple of this number kills its first consumer.
fn kill_every() -> u64 {
    repetitions(90, 300)
}

/// A busy machine ends sessions, and each such end uses a try. No job is to die of that.
async fn open(cluster: &Cluster) -> DQueue<u64> {
    let options = QueueOptions::new()
        .tries(u32::MAX)
        .delay(Duration::ZERO, Duration::ZERO);
    loop {
        if let Ok(queue) = cluster.dqueue_with("q", options).await {
            return queue;
        }
    }
}

async fn consume(cluster: &Cluster, _: usize) {
    let queue = open(cluster).await;
    loop {
        let taken = queue.take().await.unwrap();
        let job = *taken;
        if job % kill_every() == 0 && File::create_new(format!("kill-{job}")).is_ok() {
            signal(std::process::id(), "-KILL");
        }
        match taken.ack().await {
            Ok(()) => note(&format!("acknowledged {job}")),
            Err(error) if error.kind() == ClusterErrorKind::OutcomeUnknown => {
                note(&format!("unknown {job}"))
            }
            Err(_) => {}
        }
    }
}

fn jobs(total: u64) {
    test_with(consume, async |mut crew| {
        let cluster = crew.start(3).await;
        let queue = open(&cluster).await;
        let push = async {
            // `push` has no timeout of its own; this one outlasts each failure of the test.
            for job in 1..=total {
                let pushed = cluster
                    .store()
                    .set(format!("queues.q.ready.job{job}"), job as i64);
                pushed.timeout(PATIENCE).await.unwrap();
            }
        };
        let watch = async {
            loop {
                let journal = crew.journal().await;
                let (acknowledged, unknown) = (
                    numbers(&journal, "acknowledged"),
                    numbers(&journal, "unknown"),
                );
                let ended: BTreeSet<_> = acknowledged.iter().chain(&unknown).collect();
                if ended.len() as u64 == total && matches!(queue.is_empty().await, Ok(true)) {
                    return acknowledged;
                }
            }
        };
        let ((), acknowledged) = tokio::join!(push, watch);
        assert_eq!(
            acknowledged.iter().collect::<BTreeSet<_>>().len(),
            acknowledged.len(),
            "a job was acknowledged twice"
        );
        assert!(crew.deaths > 0);
    });
}

#[test]
fn none_of_three_hundred_jobs_is_lost_or_acknowledged_twice() {
    jobs(300);
}

#[test]
#[ignore = "the long form"]
fn none_of_ten_thousand_jobs_is_lost_or_acknowledged_twice() {
    jobs(10_000);
}
