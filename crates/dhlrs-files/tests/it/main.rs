//! The calls as a Rust program makes them. The tests of `dhlrs-cli` cover the formats and the rare cases.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

mod backups;
mod batches;
mod imports;
mod lists;
mod matching;
mod tables;

use dhlrs_node::{Node, StoreHandle, StoreOptions};
use tempfile::TempDir;

/// A node whose data directory is `data` in a temporary directory, and its store.
async fn start() -> (TempDir, Node, StoreHandle) {
    let dir = tempfile::tempdir().unwrap();
    let builder = Node::builder("base/main".parse().unwrap())
        .data_dir(dir.path().join("data"))
        .store(StoreOptions::owned("main"));
    let node = builder.start().await.unwrap();
    let store = node.store("main").await.unwrap();
    (dir, node, store)
}
