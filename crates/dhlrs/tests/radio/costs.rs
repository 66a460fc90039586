//! The table of `cargo xtask radio`.

use std::time::Duration;

use dhlrs::reticulum::Radio;
use tokio::time::sleep;

use crate::field::{HOUR, MINUTE, Site, arrives, become_equal, cost, work_apart};

const STEPS: [&str; 6] = [
    "first connection",
    "replicated set",
    "remote set",
    "remote get",
    "merge of 2 × 100 sets",
    "idle day",
];

async fn costs(bit_per_s: u64, loss_percent: u8) -> [(Duration, u64); STEPS.len()] {
    let radio = Radio::builder().bit_per_s(bit_per_s);
    let (radio, air) = radio.loss_percent(loss_percent, 0).build();
    air.carry(async {
        let base = Site::base(&radio).await;
        sleep(MINUTE).await;
        let team = Site::team(&radio, 1).await;
        let connection = cost(&radio, async {
            drop(team.node.connected(HOUR).await.unwrap())
        })
        .await;
        // The first writes also open a feed and a session.
        team.field.set("w0.depth", 1).await.unwrap();
        team.at_base().set("valve", 0).timeout(HOUR).await.unwrap();
        arrives(&base.field, "w0.depth").await;
        sleep(2 * MINUTE).await;
        let replicated = cost(&radio, async {
            team.field.set("w1.depth", 31).await.unwrap();
            arrives(&base.field, "w1.depth").await;
        });
        let replicated = replicated.await;
        let remote = team.at_base();
        let set = cost(&radio, async {
            drop(remote.set("valve", 1).timeout(HOUR).await.unwrap())
        })
        .await;
        let get = cost(&radio, async {
            drop(remote.get("valve").timeout(HOUR).await.unwrap())
        })
        .await;
        work_apart(&base, &team).await;
        let merge = cost(&radio, become_equal(&[&base, &team])).await;
        sleep(HOUR).await;
        let idle = cost(&radio, sleep(24 * HOUR)).await;
        [connection, replicated, set, get, merge, idle]
    })
    .await
}

#[tokio::test(start_paused = true)]
#[ignore = "prints figures"]
async fn prints_the_table() {
    let mut columns = Vec::new();
    for (bit_per_s, loss_percent) in [(300, 0), (1_200, 0), (10_000, 0), (1_200, 10)] {
        columns.push(costs(bit_per_s, loss_percent).await);
    }
    println!(
        "\n| | 300 bit/s | 1,200 bit/s | 10 kbit/s | 1,200 bit/s, 10 % lost |\n|---|---|---|---|---|"
    );
    for (row, step) in STEPS.iter().enumerate() {
        let cells = columns.iter().map(|column| match column[row] {
            (took, bytes) if took >= 24 * HOUR => format!("{bytes} B"),
            (took, bytes) => format!("{bytes} B, {:.0} s", took.as_secs_f64().ceil()),
        });
        println!("| {step} | {} |", cells.collect::<Vec<_>>().join(" | "));
    }
}
