//! An orderly stop writes a checkpoint, and the next start loses nothing by beginning there.

use std::path::{Path, PathBuf};

use dhlrs_node::{FunctionError, NodeBuilder, StoreHandle, StoreOptions, WatchEvent};
use dhlrs_process_testkit::until_async;
use dhlrs_storage::{MemoryVfs, Vfs};

use crate::mesh::{Mesh, soon, start, store, value};
use crate::warnings::{heard, listen};

/// The number of writes that make a log long enough for a checkpoint.
const WRITES: u64 = 24;

fn files(disk: &MemoryVfs, store: &str, extension: &str) -> Vec<PathBuf> {
    let dir = Path::new("data/stores").join(store);
    let entries = disk.list(&dir).unwrap().into_iter();
    let mut paths = Vec::from_iter(entries.map(|entry| dir.join(entry.name)));
    paths.retain(|path| path.extension().is_some_and(|own| own == extension));
    paths.sort();
    paths
}

fn damage(disk: &MemoryVfs, file: &Path) {
    let mut bytes = disk.read(file).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    disk.overwrite(file, bytes).unwrap();
}

async fn write_much(store: &StoreHandle, round: u64) {
    for number in round * WRITES..(round + 1) * WRITES {
        store
            .set("out.x", vec![number as u8; 50_000])
            .await
            .unwrap();
    }
}

async fn assert_resumes(store: &StoreHandle, revisions: u64) {
    let mut watch = store.watch("out").from(1).await.unwrap();
    for number in 1..=revisions {
        let Some(WatchEvent::Changes(told)) = soon(watch.next()).await else {
            panic!("revision {number} is missing");
        };
        assert_eq!(told.revision.number, number);
    }
}

#[tokio::test]
async fn each_stop_replaces_the_checkpoint_and_keeps_watches_and_history() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let mut earlier = Vec::new();
    for round in 0..3 {
        let node = start(mesh.durable("far", &disk)).await;
        write_much(&store(&node, "far"), round).await;
        node.shutdown().await;
        let checkpoints = files(&disk, "main", "checkpoint");
        assert!(
            checkpoints.len() == 1 && checkpoints != earlier,
            "{checkpoints:?}"
        );
        earlier = checkpoints;
    }
    let node = start(mesh.durable("far", &disk)).await;
    let here = store(&node, "far");
    assert_resumes(&here, 3 * WRITES).await;
    let history = here.change_log("out.x").limit(1_000).await.unwrap();
    assert_eq!(history.changes.len() as u64, 3 * WRITES);
    node.shutdown().await;
    assert_eq!(files(&disk, "main", "checkpoint"), earlier);
}

#[tokio::test]
async fn a_start_needs_only_one_of_the_checkpoint_and_the_log_before_it() {
    for extension in ["log", "checkpoint"] {
        let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
        for round in 0..2 {
            let node = start(mesh.durable("far", &disk)).await;
            write_much(&store(&node, "far"), round).await;
            node.shutdown().await;
        }
        // The last file of the log is empty.
        let files = files(&disk, "main", extension);
        damage(&disk, &files[files.len().saturating_sub(2)]);
        let node = start(mesh.durable("far", &disk)).await;
        assert_resumes(&store(&node, "far"), 2 * WRITES).await;
    }
}

#[tokio::test]
async fn a_backlog_outlasts_the_checkpoint_of_a_stop() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let from = || {
        let options = StoreOptions::owned("main").forward("out.**", "to/main/main/in");
        mesh.node("from")
            .store(options)
            .vfs(disk.clone())
            .data_dir("data")
    };
    for round in 0..2 {
        let node = start(from()).await;
        write_much(&store(&node, "from"), round).await;
        store(&node, "from")
            .set("out.round", round as i64)
            .await
            .unwrap();
        node.shutdown().await;
        assert_eq!(files(&disk, "main", "checkpoint").len(), 1);
    }
    let to = start(mesh.owner("to")).await;
    let _from = start(from().connect("memory://to")).await;
    let target = store(&to, "to");
    until_async("the last change", || async {
        value(&target, "in.round").await == Some(1.into())
    })
    .await;
    assert_eq!(target.published().unwrap().1.number, 2 * (WRITES + 1));
}

#[tokio::test]
async fn rules_miss_no_revision_of_a_source_that_starts_from_its_checkpoint() {
    const RULES: &str = r#"
        fact Well(level: number) at "stopped/wells.{well}"
        rule "tell" per w when w: Well(level < 2) then call sms(well: w.well)
    "#;
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let office = || -> NodeBuilder {
        let node = mesh.node("office").vfs(disk.clone()).data_dir("data");
        node.store(StoreOptions::owned("stopped"))
            .store(StoreOptions::rules("alarms", RULES))
            .function("sms", |_| async {
                Ok::<_, FunctionError>("sent".to_owned())
            })
    };
    listen();
    for round in 0..2 {
        let node = start(office()).await;
        let (wells, alarms) = (
            node.store("stopped").await.unwrap(),
            node.store("alarms").await.unwrap(),
        );
        wells.set(format!("wells.w{round}.level"), 1).await.unwrap();
        until_async("the call", || async {
            alarms
                .get(format!("fired.tell.#{round}"))
                .await
                .unwrap()
                .is_some()
        })
        .await;
        write_much(&wells, round).await;
        node.shutdown().await;
        assert_eq!(files(&disk, "stopped", "checkpoint").len(), 1);
    }
    assert_eq!(heard("of stopped"), [""; 0]);
}
