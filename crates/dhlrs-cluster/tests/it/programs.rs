//! Members as programs and their unit tests start them, with threads of their own.

use std::time::Duration;

use dhlrs_cluster::{Cluster, ClusterConfig, ClusterErrorKind};
use dhlrs_process_testkit::{PATIENCE, poll};
use tokio::runtime::Runtime;

use crate::actors::Counter;

#[tokio::test]
async fn clusters_for_tests_share_nothing() {
    let (one, other) = tokio::try_join!(Cluster::for_test(), Cluster::for_test()).unwrap();
    one.store().set("a", 1).await.unwrap();
    assert!(other.store().get("a").await.unwrap().is_none());
    assert!(one.url().is_none() && !std::path::Path::new(".dhlrs").exists());
    let refused = Cluster::new(ClusterConfig::for_test("shop").size(3)).await;
    assert_eq!(refused.unwrap_err().kind(), ClusterErrorKind::Config);
}

#[tokio::test]
async fn the_session_is_renewed_while_the_program_blocks() {
    let cluster = Cluster::for_test().await.unwrap();
    let store = cluster.store().clone();
    let observer = std::thread::spawn(move || {
        let (runtime, mut before) = (Runtime::new().unwrap(), Duration::MAX);
        poll(PATIENCE, || {
            let tree = store.published().unwrap().0;
            let sessions = tree.root().child("_dhlrs")?.child("sessions")?;
            let session = sessions.children().next()?.path().to_string();
            let left = runtime.block_on(async { store.time_to_live(session.as_str()).await });
            let left = left.ok()??;
            (left > std::mem::replace(&mut before, left)).then_some(())
        })
    });
    assert!(observer.join().unwrap().is_some());
}

#[tokio::test]
async fn a_member_that_was_closed_or_dropped_starts_again_with_its_data() {
    let (dir, mut closed) = (tempfile::tempdir().unwrap(), Vec::new());
    for round in 0..4 {
        let config = ClusterConfig::new("shop")
            .size(1)
            .data(dir.path())
            .listen("ws://127.0.0.1:0")
            .peers([""; 0])
            .report(|_| {});
        let cluster = Cluster::new(config).await.unwrap();
        assert_eq!(
            cluster
                .store()
                .get_as("rounds")
                .await
                .unwrap()
                .unwrap_or(0_i64),
            round
        );
        cluster.store().set("rounds", round + 1).await.unwrap();
        if round % 2 == 0 {
            cluster.close().await;
            closed.push(cluster);
        }
    }
}

#[test]
fn a_member_and_its_actors_outlive_the_runtime_that_has_started_it() {
    let cluster = Runtime::new()
        .unwrap()
        .block_on(Cluster::for_test())
        .unwrap();
    let count = async { cluster.spawn_actor::<Counter>("c").await?.add(1, 0).await };
    assert_eq!(Runtime::new().unwrap().block_on(count).unwrap(), 1);
}
