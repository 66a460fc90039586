//! A replica that has never caught up does not claim that a bag node is missing.

use std::time::Duration;

use dhlrs_bag::Edit;
use dhlrs_bag::document::{Action, Document};
use dhlrs_node::{Identity, Node, NodeBuilder, StoreOptions};
use dhlrs_process_testkit::{PATIENCE, until_async};
use dhlrs_storage::MemoryVfs;
use dhlrs_wire::RefusalKind;

use crate::mesh::{Mesh, start, store, value};

fn replica(mesh: &Mesh, name: &str) -> NodeBuilder {
    mesh.node(name).store(StoreOptions::replicated("main"))
}

/// Returns the refusal of a conditional write. `None`: it has succeeded.
async fn create(laptop: &Node, path: &str) -> Option<RefusalKind> {
    let write = store(laptop, "laptop").set(path, "light").if_missing();
    write.await.err().map(|error| error.refusal().unwrap())
}

#[tokio::test]
async fn defaults_wait_for_the_first_sync_also_after_a_restart() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let laptop = || {
        replica(&mesh, "laptop")
            .vfs(disk.clone())
            .data_dir("data")
            .identity(Identity::from_seed([1; 32]))
            .connect("memory://hub")
    };
    for _ in 0..2 {
        let node = start(laptop()).await;
        assert_eq!(create(&node, "theme").await, Some(RefusalKind::Unavailable));
        store(&node, "laptop").set("draft", 1).await.unwrap();
        node.shutdown().await;
    }

    let hub = start(replica(&mesh, "hub")).await;
    store(&hub, "hub").set("theme", "dark").await.unwrap();
    let node = start(laptop()).await;
    store(&node, "laptop")
        .sync()
        .timeout(PATIENCE)
        .await
        .unwrap();
    hub.shutdown().await;
    node.shutdown().await;

    let node = start(laptop()).await;
    assert_eq!(
        create(&node, "theme").await,
        Some(RefusalKind::PreconditionFailed)
    );
    assert_eq!(create(&node, "font").await, None);
    assert_eq!(
        value(&store(&node, "laptop"), "theme").await,
        Some("dark".into())
    );
}

#[tokio::test(start_paused = true)]
async fn a_save_with_a_null_base_waits_for_the_first_sync() {
    let mesh = Mesh::default();
    let laptop = start(replica(&mesh, "laptop").connect("memory://hub")).await;
    let (base, value) = (Document::NULL, Document::Scalar("light".into()));
    let save = Edit::document("theme".parse().unwrap(), Action::Save { base, value });
    let saved = store(&laptop, "laptop")
        .transaction(vec![save.into()])
        .await;
    assert_eq!(saved.unwrap_err().refusal(), Some(RefusalKind::Unavailable));
}

#[tokio::test(start_paused = true)]
async fn a_replica_is_complete_if_it_dials_nobody() {
    let laptop = start(replica(&Mesh::default(), "laptop")).await;
    assert_eq!(create(&laptop, "theme").await, None);
}

#[tokio::test(start_paused = true)]
async fn a_replica_is_complete_once_its_peer_has_answered_without_the_store() {
    for kind in [Mesh::node, Mesh::owner] {
        let mesh = Mesh::default();
        let _hub = start(kind(&mesh, "hub")).await;
        let laptop = start(replica(&mesh, "laptop").connect("memory://hub")).await;
        until_async("the answer", || async {
            create(&laptop, "theme").await.is_none()
        })
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_calls_in_proves_nothing() {
    let mesh = Mesh::default();
    let laptop = start(replica(&mesh, "laptop").connect("memory://hub")).await;
    let phone = start(replica(&mesh, "phone").connect("memory://laptop")).await;
    store(&phone, "phone").set("draft", 1).await.unwrap();
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(
        create(&laptop, "theme").await,
        Some(RefusalKind::Unavailable)
    );
}
