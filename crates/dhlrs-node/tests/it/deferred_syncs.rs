//! Stores that acknowledge before the sync.

use dhlrs_bag::{Attributes, Edit, Value};
use dhlrs_node::{Node, NodeErrorKind, StoreOptions};
use dhlrs_path::Path;
use dhlrs_process_testkit::until_async;
use dhlrs_storage::{MemoryVfs, Survival};

use crate::mesh::{Mesh, start, store, value};

const HOUR_MS: u64 = 3_600_000;

async fn gateway(disk: &MemoryVfs) -> Node {
    let options = StoreOptions::owned("main").sync_within_ms(HOUR_MS);
    start(
        Mesh::default()
            .node("far")
            .store(options)
            .vfs(disk.clone())
            .data_dir("data"),
    )
    .await
}

fn after_power_cut(disk: &MemoryVfs) -> MemoryVfs {
    let copy = disk.duplicate();
    copy.power_loss(Survival::SyncedOnly);
    copy
}

async fn synced_level(disk: &MemoryVfs) -> Option<Value> {
    let node = gateway(&after_power_cut(disk)).await;
    value(&store(&node, "far"), "level").await
}

#[tokio::test]
async fn locks_and_consumed_commands_wait_for_the_sync() {
    let disk = MemoryVfs::new();
    let node = gateway(&disk).await;
    let here = store(&node, "far");
    here.set("level", 1).await.unwrap();
    assert_eq!(synced_level(&disk).await, None);
    let _lock = here.lock("pump").await.unwrap();
    assert_eq!(synced_level(&disk).await, Some(1.into()));

    here.set("level", 2).await.unwrap();
    let mut attributes = Attributes::new();
    attributes.insert("consumed:orders".parse().unwrap(), Value::from("7"));
    let position = Edit::SetAttributes {
        path: Path::ROOT,
        attributes,
    };
    here.transaction(vec![position.into()]).await.unwrap();
    assert_eq!(synced_level(&disk).await, Some(2.into()));
}

#[tokio::test]
async fn a_power_cut_after_a_shutdown_takes_nothing_and_keeps_the_incarnation() {
    let disk = MemoryVfs::new();
    let node = gateway(&disk).await;
    let written = store(&node, "far").set("level", 1).await.unwrap();
    node.shutdown().await;
    let node = gateway(&after_power_cut(&disk)).await;
    assert_eq!(
        node.status_of(None).await.unwrap().stores[0].revision,
        written.revision
    );
}

#[tokio::test]
async fn a_node_starts_on_a_full_disk_after_a_power_cut_and_serves_reads() {
    let disk = MemoryVfs::new();
    let first = gateway(&disk).await;
    let written = store(&first, "far").set("level", 1).await.unwrap();
    let _lock = store(&first, "far").lock("pump").await.unwrap();
    let disk = after_power_cut(&disk);
    disk.set_capacity_bytes(Some(0));
    let node = gateway(&disk).await;
    let here = store(&node, "far");
    assert!(here.set("level", 2).await.is_err());
    assert_eq!(value(&here, "level").await, Some(1.into()));
    let shown = node.status_of(None).await.unwrap().stores[0].revision;
    assert!(shown.incarnation.continues(written.revision.incarnation));

    disk.set_capacity_bytes(None);
    until_async("room", || async { here.set("flow", 3).await.is_ok() }).await;
    node.shutdown().await;
    let node = gateway(&after_power_cut(&disk)).await;
    assert_eq!(value(&store(&node, "far"), "level").await, Some(1.into()));
    let last = node.status_of(None).await.unwrap().stores[0].revision;
    assert!(last.incarnation.continues(shown.incarnation));
}

#[tokio::test]
async fn only_an_owned_store_on_disk_defers_syncs() {
    for options in [
        StoreOptions::replicated("main"),
        StoreOptions::owned("main").in_memory(),
    ] {
        let builder = Mesh::default()
            .node("far")
            .vfs(MemoryVfs::new())
            .data_dir("data");
        let started = builder.store(options.sync_within_ms(HOUR_MS)).start().await;
        assert_eq!(started.unwrap_err().kind(), NodeErrorKind::Config);
    }
}
