//! The history that a node keeps by default, on a real disk.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use dhlrs_node::{Node, NodeBuilder, StoreLimits, StoreOptions};
use dhlrs_process_testkit::until_async;

use crate::mesh::{Mesh, start, store};

const DAY: Duration = Duration::from_secs(86_400);

/// A node whose stores take a checkpoint every 20 changes.
fn node(dir: &Path) -> NodeBuilder {
    let limits = StoreLimits {
        window_changes_max: 20,
        ..StoreLimits::default()
    };
    Mesh::default()
        .node("far")
        .store(StoreOptions::owned("main").limits(limits.clone()))
        .store(StoreOptions::mirror("copy", "far/main/main").limits(limits))
        .data_dir(dir)
}

fn files(dir: &Path, folder: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir.join("stores/main").join(folder));
    let mut paths = Vec::from_iter(entries.into_iter().flatten().map(|own| own.unwrap().path()));
    paths.sort();
    paths
}

fn checkpoints(dir: &Path, folder: &str) -> Vec<PathBuf> {
    let mut paths = files(dir, folder);
    paths.retain(|path| path.extension().is_some_and(|is| is == "checkpoint"));
    paths
}

/// Overwrites `x` until the folder has three checkpoints.
async fn fill(far: &Node, dir: &Path, folder: &str) {
    let mut count = 0;
    until_async("the log is pruned", async || {
        for _ in 0..20 {
            count += 1;
            let text = format!("{count:5000}");
            store(far, "far").set("x", text.as_str()).await.unwrap();
        }
        checkpoints(dir, folder).len() >= 3
    })
    .await;
}

fn age(paths: &[PathBuf], days: u32) {
    for path in paths {
        let file = File::options().write(true).open(path).unwrap();
        file.set_modified(SystemTime::now() - DAY * days).unwrap();
    }
}

/// Returns the revision after which the history of `main` begins, by the status.
async fn history_start(far: &Node) -> u64 {
    let mut found = None;
    until_async("the status has the history", async || {
        let stores = far.status_of(None).await.unwrap().stores;
        found = stores
            .iter()
            .find(|own| own.name == "main")
            .unwrap()
            .history;
        found.is_some()
    })
    .await;
    found.unwrap().revision
}

/// Returns the revisions in the history of `x`, ascending.
async fn revisions(far: &Node) -> Vec<u64> {
    let log = store(far, "far").change_log("x").await.unwrap();
    let changes = log.changes.iter().rev();
    changes.map(|change| change.position.revision).collect()
}

#[tokio::test]
async fn an_owned_store_keeps_a_week_and_the_status_says_where_it_begins() {
    let dir = tempfile::tempdir().unwrap();
    let far = start(node(dir.path())).await;
    fill(&far, dir.path(), "recent").await;
    let all = revisions(&far).await;
    assert_eq!(all, Vec::from_iter(1..=all.len() as u64));
    far.shutdown().await;
    assert!(!dir.path().join("stores/copy/recent").exists());

    let kept = checkpoints(dir.path(), "recent");
    age(&kept, 6);
    let far = start(node(dir.path())).await;
    assert_eq!(history_start(&far).await, 0);
    far.shutdown().await;

    age(&kept[..2], 8);
    let far = start(node(dir.path())).await;
    let first = history_start(&far).await;
    assert_eq!(checkpoints(dir.path(), "recent")[0], kept[1]);
    assert!(first > 0);
    assert_eq!(revisions(&far).await, all[first as usize..]);
}

#[tokio::test]
async fn a_start_under_a_clock_that_is_a_year_ahead_deletes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let far = start(node(dir.path())).await;
    fill(&far, dir.path(), "recent").await;
    far.shutdown().await;
    age(
        &[files(dir.path(), "recent"), checkpoints(dir.path(), "")].concat(),
        365,
    );
    let far = start(node(dir.path())).await;
    assert_eq!(history_start(&far).await, 0);
}

#[tokio::test]
async fn the_default_leaves_the_history_that_was_asked_for() {
    let dir = tempfile::tempdir().unwrap();
    let far = start(node(dir.path()).keep_history(DAY * 90)).await;
    fill(&far, dir.path(), "history").await;
    far.shutdown().await;
    // 0.1 did not save the option.
    fs::remove_file(dir.path().join("setup")).unwrap();
    let kept = files(dir.path(), "history");
    age(&kept, 30);

    let far = start(node(dir.path())).await;
    fill(&far, dir.path(), "recent").await;
    far.shutdown().await;
    let recent = checkpoints(dir.path(), "recent");
    age(&recent, 8);
    let far = start(node(dir.path())).await;
    let first = history_start(&far).await;
    assert_eq!(files(dir.path(), "history"), kept);
    assert!(!recent[0].exists());
    let listed = revisions(&far).await;
    assert_eq!(listed[0], 1);
    assert!(first > 0 && !listed.contains(&first) && listed.contains(&(first + 1)));
}

#[tokio::test]
async fn checkpoints_that_outweigh_their_log_are_not_kept() {
    let dir = tempfile::tempdir().unwrap();
    let far = start(node(dir.path())).await;
    let main = store(&far, "far");
    main.set("large", "x".repeat(200_000).as_str())
        .await
        .unwrap();
    let mut count = 0;
    until_async("the log is pruned often", async || {
        for _ in 0..20 {
            count += 1;
            main.set("x", count).await.unwrap();
        }
        files(dir.path(), "recent").len() > checkpoints(dir.path(), "recent").len() + 4
    })
    .await;
    far.shutdown().await;
    let far = start(node(dir.path())).await;
    assert_eq!(history_start(&far).await, 0);
    assert_eq!(checkpoints(dir.path(), "recent"), [] as [PathBuf; 0]);
    assert_eq!(revisions(&far).await, Vec::from_iter(2..=count as u64 + 1));
}
