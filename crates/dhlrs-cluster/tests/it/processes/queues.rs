//! Consumers are killed in the middle of jobs.

use std::collections::BTreeSet;

use dhlrs_cluster::{Cluster, ClusterErrorKind};
use dhlrs_process_testkit::repetitions;

use super::crew::{SESSION_TIMEOUT, note, numbers, signal, test_with};

/// Each job with a multiple of this number kills its first consumer.
fn kill_every() -> u64 {
    repetitions(90, 300)
}

async fn consume(cluster: &Cluster, _: usize) {
    let queue = loop {
        if let Ok(queue) = cluster.dqueue::<u64>("q").await {
            break queue;
        }
    };
    loop {
        let taken = queue.take().await.unwrap();
        let job = *taken;
        if job % kill_every() == 0 && taken.tries() == 0 {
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
        let queue = cluster.dqueue::<u64>("q").await.unwrap();
        let push = async {
            // `push` has no timeout of its own; this one outlasts each failure of the test.
            for job in 1..=total {
                let pushed = cluster
                    .store()
                    .set(format!("queues.q.ready.job{job}"), job as i64);
                pushed.timeout(SESSION_TIMEOUT * 80).await.unwrap();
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
