//! A shutdown delivers the accepted writes to the connected peers.

use std::io::Cursor;
use std::time::Duration;

use dhlrs_bag::Edit;
use dhlrs_node::{Node, NodeBuilder, StoreOptions};
use dhlrs_path::{Path, StoreAddress};
use dhlrs_process_testkit::PATIENCE;
use dhlrs_transport_websocket::WebSocketTransport;
use dhlrs_trigger::Flow;
use futures_util::future::join_all;
use tokio::time::Instant;

use crate::mesh::{Mesh, join, start, store, value};
use crate::warnings::{heard, listen};

fn replica(builder: NodeBuilder) -> NodeBuilder {
    builder.store(StoreOptions::replicated("main"))
}

/// Each program writes five values, and shuts down without a sync.
async fn assert_delivered(hub: &Node, programs: impl Iterator<Item = NodeBuilder>) {
    let mut nodes = Vec::new();
    for program in programs {
        let node = start(replica(program)).await;
        node.connected(PATIENCE).await.unwrap();
        nodes.push(node);
    }
    let count = nodes.len();
    join_all(nodes.into_iter().enumerate().map(async |(number, node)| {
        let here = node.store("main").await.unwrap();
        for well in 0..5 {
            here.set(format!("wells.p{number}w{well}"), well)
                .await
                .unwrap();
        }
        node.shutdown().await;
    }))
    .await;
    let wells = store(hub, "hub")
        .search("wells.*")
        .all()
        .into_types::<i64>()
        .await;
    assert_eq!(wells.unwrap().len(), 5 * count);
}

#[tokio::test(start_paused = true)]
async fn the_hub_has_the_writes_of_replicas_that_shut_down_at_once() {
    let mesh = Mesh::default();
    let hub = start(replica(mesh.node("hub"))).await;
    let programs = (0..20).map(|number| {
        let name = format!("p{number}");
        let node = Node::builder(format!("{name}/main").parse().unwrap());
        node.transport("memory", mesh.bus.endpoint(&name).unwrap())
            .connect("memory://hub")
    });
    assert_delivered(&hub, programs).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "the long form"]
async fn the_hub_has_the_writes_of_200_programs_over_sockets() {
    let node = |name: String| {
        Node::builder(name.parse().unwrap()).transport("ws", WebSocketTransport::new())
    };
    let hub = start(replica(node("hub/main".into())).listen("ws://127.0.0.1:0")).await;
    let programs =
        (0..200).map(|number| node(format!("job/p{number}")).connect(&hub.listen_urls()[0]));
    assert_delivered(&hub, programs).await;
}

#[tokio::test(start_paused = true)]
async fn a_program_that_has_not_connected_yet_delivers_its_write_and_its_file() {
    let mesh = Mesh::default();
    let hub = start(replica(mesh.node("hub"))).await;
    let laptop = start(replica(mesh.node("laptop")).connect("memory://hub")).await;
    store(&laptop, "laptop")
        .attach("photo", Cursor::new("pixels"))
        .await
        .unwrap();
    laptop.shutdown().await;
    let at_hub = store(&hub, "hub");
    assert!(at_hub.get("photo").await.unwrap().is_some());
    assert_eq!(at_hub.missing_attachments(Path::ROOT).await.unwrap(), []);
}

#[tokio::test(start_paused = true)]
async fn forwards_triggers_and_dropped_locks_reach_the_hub() {
    let mesh = Mesh::default();
    let hub = start(mesh.owner("hub")).await;
    let options = StoreOptions::owned("main").forward("orders.**", "hub/main/main/forwarded");
    let till = join(mesh.node("till").store(options), &["hub"]).await;
    let target: StoreAddress = "hub/main/main".parse().unwrap();
    let here = store(&till, "till");
    let trigger = here.on("orders.*", move |event, then| {
        then.emit(target.clone(), Edit::set(event.path().clone(), "seen"));
        Flow::Continue
    });
    trigger.await.unwrap();
    let lock = store(&till, "hub").lock("gate").await.unwrap();
    here.set("orders.o1", "paid").await.unwrap();
    drop(lock);
    till.shutdown().await;

    let at_hub = store(&hub, "hub");
    assert_eq!(value(&at_hub, "forwarded.o1").await, Some("paid".into()));
    assert_eq!(value(&at_hub, "orders.o1").await, Some("seen".into()));
    drop(at_hub.lock("gate").no_wait().await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_does_not_wait_for_an_absent_peer_and_logs_the_rest() {
    listen();
    let mesh = Mesh::default();
    let options = StoreOptions::replicated("stranded");
    let node = start(mesh.node("laptop").store(options).connect("memory://hub")).await;
    node.store("stranded")
        .await
        .unwrap()
        .set("a", 1)
        .await
        .unwrap();
    let began = Instant::now();
    node.shutdown().await;
    assert!(began.elapsed() < Duration::from_secs(1));
    assert_eq!(
        heard("before it has delivered the last writes to the replica stranded").len(),
        1
    );
}
