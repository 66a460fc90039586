//! Jobs go to one worker at a time. The job of a worker that leaves goes to another, and a failed job is retried later.
//!
//! `cargo run -p dhlrs --features cluster --example work_queue`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use std::cell::{Cell, RefCell};

use dhlrs::cluster::QueueCounts;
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

    let jobs = c.dqueue::<Job>("thumbnails").await?;
    let (done, is_disk_busy) = (RefCell::new(Vec::new()), Cell::new(true));
    let worker = jobs.work(async |job| {
        if job.photo == "well.jpg" && is_disk_busy.take() {
            println!("c fails at {}", job.photo);
            return Err("the disk is busy");
        }
        println!("c does {}", job.photo);
        done.borrow_mut().push(job.photo);
        Ok(())
    });
    // A worker runs until its member closes.
    let close_when_done = async {
        while jobs.counts().await? != QueueCounts::default() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        c.close().await;
        Ok(())
    };
    tokio::try_join!(worker, close_when_done)?;
    let mut done = done.take();
    done.sort();
    assert_eq!(done, ["dune.jpg", "well.jpg"]);
    Ok(())
}
