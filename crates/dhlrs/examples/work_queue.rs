//! Jobs go to one worker at a time. The job of a worker that leaves goes to another, and a failed job is retried later.
//!
//! `cargo run -p dhlrs --features cluster --example work_queue`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::prelude::*;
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

    let options = QueueOptions::new().tries(10);
    let jobs = a.dqueue_with::<Job>("thumbnails", options).await?;
    for photo in ["dune.jpg", "well.jpg"] {
        jobs.push(Job {
            photo: photo.into(),
        })
        .await?;
    }

    let unfinished = b
        .dqueue_with::<Job>("thumbnails", options)
        .await?
        .take()
        .await?;
    println!("b takes {}, and leaves", unfinished.photo);
    b.close().await;

    let (jobs, mut done) = (
        c.dqueue_with::<Job>("thumbnails", options).await?,
        Vec::new(),
    );
    while done.len() < 2 {
        let job = jobs.take().await?;
        if job.photo == "well.jpg" && job.tries() == 0 {
            job.retry("the disk is busy").await?;
            continue;
        }
        println!("c does {} after {} failed tries", job.photo, job.tries());
        done.push(job.photo.clone());
        job.ack().await?;
    }
    done.sort();
    assert_eq!(done, ["dune.jpg", "well.jpg"]);
    Ok(())
}
