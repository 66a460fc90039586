//! Leader election: one member at a time holds a lock and does a job. Fencing refuses its writes once it has lost the lock.
//!
//! `cargo run -p dhlrs --features cluster --example leader`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::cluster::{Cluster, ClusterConfig, ClusterErrorKind};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Three members in one process. As three processes, each would call `Cluster::new("leader")`.
    let member = || Cluster::new(ClusterConfig::new("leader").in_memory());
    let (a, b, c) = tokio::try_join!(member(), member(), member())?;

    let guard = a.dlock("mailer").await?.lock().await?;
    let state = a.dhashmap::<String, String>("mailer").await?;
    state.insert("sender", "a").fenced(&guard).await?;
    assert!(b.dlock("mailer").await?.try_lock().await?.is_none());
    println!("a leads, with the token {}", guard.token());

    let standby = b.dlock("mailer").await?;
    let (next, (), ()) = tokio::join!(standby.lock(), guard.lost(), a.close());
    let next = next?;
    println!("a has left; b leads, with the token {}", next.token());
    assert!(next.token() > guard.token());

    let state = c.dhashmap::<String, String>("mailer").await?;
    state.insert("sender", "b").fenced(&next).await?;
    let late = state.insert("sender", "a").fenced(&guard).await;
    assert!(late.is_err_and(|error| error.kind() == ClusterErrorKind::FenceLost));
    assert_eq!(state.get("sender").await?.as_deref(), Some("b"));
    Ok(())
}
