//! Jobs go to one worker at a time. The job of a worker that leaves goes to another.
//!
//! `cargo run -p dhlrs --features cluster --example work_queue`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::cluster::{Cluster, ClusterConfig};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Job {
    photo: String,
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Three members in one process. As three processes, each would call `Cluster::new("work_queue")`.
    let member = || Cluster::new(ClusterConfig::new("work_queue").in_memory());
    let (a, b, c) = tokio::try_join!(member(), member(), member())?;

    let jobs = a.dqueue::<Job>("thumbnails").await?;
    for photo in ["dune.jpg", "well.jpg"] {
        jobs.push(Job {
            photo: photo.into(),
        })
        .await?;
    }

    let unfinished = b.dqueue::<Job>("thumbnails").await?.take().await?;
    println!("b takes {}, and leaves", unfinished.photo);
    b.close().await;

    let (jobs, mut done) = (c.dqueue::<Job>("thumbnails").await?, Vec::new());
    while done.len() < 2 {
        let job = jobs.take().await?;
        println!(
            "c does {}, which was returned {} times",
            job.photo,
            job.tries()
        );
        done.push(job.photo.clone());
        job.ack().await?;
    }
    done.sort();
    assert_eq!(done, ["dune.jpg", "well.jpg"]);
    Ok(())
}
