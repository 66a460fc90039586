//! An actor runs at one member at a time, and its state outlives that member.
//!
//! `cargo run -p dhlrs --features cluster --example actors`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::cluster::{Cluster, ClusterConfig, actor};
use serde::{Deserialize, Serialize};

#[derive(Default, Serialize, Deserialize)]
struct Counter {
    count: i64,
}

#[actor]
impl Counter {
    async fn increment(&mut self) -> i64 {
        self.count += 1;
        self.count
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Three members in one process. As three processes, each would call `Cluster::new("actors")`.
    let member = || Cluster::new(ClusterConfig::new("actors").in_memory());
    let (a, b, c) = tokio::try_join!(member(), member(), member())?;

    let counter = a.spawn_actor::<Counter>("counter-1").await?;
    assert_eq!(counter.call(|counter| counter.increment()).await?, 1);

    let counter = c.actor::<Counter>("counter-1");
    assert_eq!(counter.increment().await?, 2);

    b.host::<Counter>().await?;
    a.close().await;
    let count = counter.increment().await?;
    println!("the first host has left, and the count is {count}");
    assert_eq!(count, 3);
    Ok(())
}
