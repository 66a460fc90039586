//! The calls as a Rust program makes them. The tests of `dhlrs-cli` cover the formats and the rare cases.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

mod backups;
mod batches;
mod columns;
mod expiry;
mod imports;
mod labelled;
mod lists;
mod matching;
mod round_trips;
mod settings;
mod tables;
#[cfg(feature = "yaml")]
mod yaml;

use std::io::Cursor;

use dhlrs_files::{DoubtKind, Export, FileError, FileNote, Import};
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

/// Imports a file. Returns the bag as JSON, and the kinds of the notes.
async fn imported(name: &str, text: &str) -> Result<(String, Vec<DoubtKind>), FileError> {
    let (_dir, _node, store) = start().await;
    let report = Import::new(&store, "bag")
        .file_name(name)
        .read(Cursor::new(text.to_owned()))
        .await?;
    let kinds = report.notes.iter().filter_map(|note| match note {
        FileNote::Doubt(doubt) => Some(doubt.kind),
        _ => None,
    });
    let mut json = Vec::new();
    Export::new(&store, "bag").write(&mut json).await?;
    let json: serde_json::Value = serde_json::from_slice(&json).unwrap();
    Ok((json.to_string(), kinds.collect()))
}
