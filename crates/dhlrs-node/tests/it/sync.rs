//! A program waits until replicas are equal, and lets one fetch all attachments.

use std::sync::mpsc;
use std::time::Duration;

use dhlrs_node::{Node, NodeBuilder, StoreHandle, StoreOptions, SyncErrorKind, SyncObstacle};
use dhlrs_path::Path;
use dhlrs_process_testkit::PATIENCE;
use dhlrs_transport_websocket::WebSocketTransport;
use dhlrs_wire::ProblemKind;

fn builder(name: &str, options: StoreOptions) -> NodeBuilder {
    Node::builder(name.parse().unwrap())
        .transport("ws", WebSocketTransport::new())
        .store(options)
}

async fn start(builder: NodeBuilder) -> (Node, StoreHandle) {
    let node = builder.start().await.unwrap();
    let store = node.store("field").await.unwrap();
    (node, store)
}

#[tokio::test]
async fn a_replica_without_a_peer_is_not_in_sync() {
    let (_node, store) = start(builder("team/main", StoreOptions::replicated("field"))).await;
    let (sender, steps) = mpsc::sync_channel(64);
    let sync = store
        .sync()
        .timeout(Duration::from_secs(1))
        .progress(move |step| sender.send(step.obstacle.clone()).unwrap());
    assert_eq!(sync.await.unwrap_err().kind(), SyncErrorKind::NoPeer);
    assert_eq!(steps.try_recv(), Ok(SyncObstacle::NoPeer));
}

#[tokio::test]
async fn replicas_become_equal_and_only_one_with_the_option_fetches_attachments() {
    let options = || StoreOptions::replicated("field");
    let (base, at_base) = start(builder("base/main", options()).listen("ws://127.0.0.1:0")).await;
    let url = &base.listen_urls()[0];
    at_base
        .attach("photo", std::io::Cursor::new("pixels"))
        .await
        .unwrap();

    let (_team, at_team) = start(builder("team/main", options()).connect(url)).await;
    let synced = at_team.sync().timeout(PATIENCE).await.unwrap();
    assert_eq!(synced.peers, [base.name().clone()]);
    assert_eq!(synced.state_hash, at_base.feeds().await.unwrap().state_hash);

    let (archive, at_archive) =
        start(builder("archive/main", options().fetch_attachments()).connect(url)).await;
    at_archive
        .sync()
        .with_attachments()
        .timeout(PATIENCE)
        .await
        .unwrap();
    assert_eq!(
        at_archive.missing_attachments(Path::ROOT).await.unwrap(),
        []
    );
    let missing = at_team.missing_attachments(Path::ROOT).await.unwrap();
    assert_eq!(missing[0].0.as_str(), "photo");
    // The fetcher must not keep its node running.
    archive.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_file_that_stays_missing_is_a_problem_until_it_is_replaced() {
    let options = StoreOptions::replicated("field").fetch_attachments();
    let (node, store) = start(builder("base/main", options)).await;
    let node = dhlrs_node::NodeHandle::from(&node);
    let problems_after = async |seconds| {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        let report = node.report_of(None, true).await.unwrap();
        Vec::from_iter(report.problems.listed().iter().map(|problem| problem.kind))
    };
    store.set("map?size", 3).await.unwrap();
    store
        .set("map?blob", "ab".repeat(32).as_str())
        .await
        .unwrap();
    assert_eq!(problems_after(30).await, []);
    assert_eq!(problems_after(90).await, [ProblemKind::AttachmentsMissing]);
    store
        .attach("map", std::io::Cursor::new("new"))
        .await
        .unwrap();
    assert_eq!(problems_after(30).await, []);
}

#[tokio::test]
async fn a_sync_copies_the_files_that_no_peer_has_in_both_directions() {
    let options = || StoreOptions::replicated("field");
    let (base, at_base) = start(builder("base/main", options()).listen("ws://127.0.0.1:0")).await;
    let (_team, at_team) =
        start(builder("team/main", options()).connect(&base.listen_urls()[0])).await;
    for (from, to, name) in [(&at_team, &at_base, "photo"), (&at_base, &at_team, "map")] {
        let content = std::io::Cursor::new(name.repeat(200_000));
        from.attach(name, content).await.unwrap();
        let synced = from.sync().timeout(PATIENCE).await.unwrap();
        assert_eq!(synced.notes, []);
        assert_eq!(to.missing_attachments(Path::ROOT).await.unwrap(), []);
    }
}
