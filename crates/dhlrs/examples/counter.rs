//! Three members increment a counter concurrently, and it survives the loss of one member.
//!
//! `cargo run -p dhlrs --features cluster --example counter`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::cluster::{Cluster, ClusterConfig, ClusterError};

async fn visit(cluster: &Cluster) -> Result<(), ClusterError> {
    let visits = cluster.dhashmap::<String, u64>("visits").await?;
    for _ in 0..10 {
        visits
            .compute("home", |count| Some(count.unwrap_or(0) + 1))
            .await?;
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Three members in one process. As three processes, each would call `Cluster::new("counter")`.
    let member = || Cluster::new(ClusterConfig::new("counter").in_memory());
    let (a, b, c) = tokio::try_join!(member(), member(), member())?;

    tokio::try_join!(visit(&a), visit(&b), visit(&c))?;
    a.close().await;
    visit(&b).await?;

    let visits = c
        .dhashmap::<String, u64>("visits")
        .await?
        .get("home")
        .await?;
    println!("visits: {visits:?}");
    assert_eq!(visits, Some(40));
    Ok(())
}
