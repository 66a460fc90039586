//! A patient client waits for a node that is working.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use dhlrs_trigger::Flow;

use crate::mesh::{Mesh, join, start, store};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_outlives_its_timeout_while_the_node_is_in_a_long_turn() {
    static HEARTBEATS: AtomicU32 = AtomicU32::new(0);
    let timeout = Duration::from_secs(4);
    let mesh = Mesh::default();
    let far = start(mesh.owner("far")).await;
    let count = || _ = HEARTBEATS.fetch_add(1, Ordering::SeqCst);
    let near = join(
        mesh.node("near").client(true).patience(timeout, count),
        &["far"],
    )
    .await;
    // Heartbeats are a second apart, so six of them outlast the timeout.
    let block = |_: &dhlrs_trigger::Event<'_>, _: &mut _| {
        let is_over = || HEARTBEATS.load(Ordering::SeqCst) >= 6;
        tokio::task::block_in_place(|| dhlrs_process_testkit::until("heartbeats", is_over));
        Flow::Continue
    };
    store(&far, "far").on("slow", block).await.unwrap();
    store(&near, "far")
        .set("slow", 1)
        .timeout(timeout)
        .await
        .unwrap();
    assert!(HEARTBEATS.load(Ordering::SeqCst) >= 6);
}
