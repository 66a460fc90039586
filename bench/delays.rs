//! The processor time of an idle cluster with many delayed jobs, beside that with 1,000.
//!
//! `cargo xtask bench delays`. Three members run in this process, with their logs in memory.
#![expect(
    clippy::unwrap_used,
    reason = "a measurement that cannot go on is over"
)]
#![expect(clippy::print_stdout, reason = "the figures are what this is for")]

use dhlrs::prelude::*;
use futures_util::future::try_join_all;
use rustix::time::{ClockId, clock_gettime};
use tokio::time::sleep;

const BATCH_JOBS: u64 = 500;
const DAY_S: u64 = 24 * 60 * 60;
/// The time in which a checkpoint of the pushes ends.
const SETTLE_TIME: Duration = Duration::from_secs(5);
const IDLE_TIME: Duration = Duration::from_secs(10);

fn processor_time() -> Duration {
    clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap()
}

#[tokio::main]
async fn main() {
    let peers = dhlrs_broker_testkit::free_ports::<3>()
        .unwrap()
        .map(|port| format!("127.0.0.1:{port}"));
    let member = |_| {
        Cluster::new(
            ClusterConfig::new("bench")
                .peers(&peers)
                .in_memory()
                .report(|_| {}),
        )
    };
    let members = try_join_all(peers.iter().map(member)).await.unwrap();
    let queue = members[0].dqueue::<u64>("q").await.unwrap();
    let (mut pushed, mut floor) = (0, None);
    for jobs in [1_000, 100_000] {
        while pushed < jobs {
            let batch = (pushed..pushed + BATCH_JOBS)
                .map(|n| queue.push_after(n, Duration::from_secs(DAY_S + n * 7_919 % DAY_S)));
            try_join_all(batch).await.unwrap();
            pushed += BATCH_JOBS;
        }
        sleep(SETTLE_TIME).await;
        let before = processor_time();
        sleep(IDLE_TIME).await;
        let share = (processor_time() - before).div_duration_f64(IDLE_TIME);
        println!(
            "{jobs} delayed jobs: {:.2} % of a core, ratio {:.2}",
            share * 100.0,
            share / *floor.get_or_insert(share)
        );
    }
}
