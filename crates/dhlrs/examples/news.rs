//! All subscribers get the messages of a topic in one order. One that was offline resumes at any member.
//!
//! `cargo run -p dhlrs --features cluster --example news`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::cluster::{Cluster, ClusterConfig};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Three members in one process. As three processes, each would call `Cluster::new("news")`.
    let member = || Cluster::new(ClusterConfig::new("news").in_memory());
    let (a, b, c) = tokio::try_join!(member(), member(), member())?;

    let news = a.dpubsub::<String>("news").await?;
    let mut inbox = b.dpubsub::<String>("news").await?.subscribe().await?;
    news.publish("the pump is repaired").await?;
    assert_eq!(inbox.recv().await?, "the pump is repaired");

    let seen = inbox.revision();
    b.close().await;
    news.publish("the road is open").await?;

    let mut inbox = c
        .dpubsub::<String>("news")
        .await?
        .subscribe()
        .from(seen)
        .await?;
    let missed = inbox.recv().await?;
    println!("after revision {seen}: {missed}");
    assert_eq!(missed, "the road is open");
    Ok(())
}
