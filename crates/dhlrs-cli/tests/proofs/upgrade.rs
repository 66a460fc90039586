//! Nodes of the last release are upgraded to this version, and lose no write. `cargo xtask upgrade` runs these tests.

mod backlog;
mod cluster;
mod large_stores;
mod refusals;

use dhlrs_process_testkit::{TestNode, eventually};

/// Whether a text says that a node needs the upgrade and keeps its data. `name` is the node's name, or the start of it.
fn asks_for_upgrade(text: &str, name: &str) -> bool {
    text.contains(&format!("upgrade node `{name}")) && text.contains("its data is kept")
}

/// Whether a status in JSON has a problem `other_version` that passes [`asks_for_upgrade`].
fn lists_other_version(status: &str, name: &str) -> bool {
    let status: serde_json::Value = status.parse().unwrap();
    status["problems"]
        .as_array()
        .unwrap()
        .iter()
        .any(|problem| {
            problem["kind"] == "other_version"
                && asks_for_upgrade(problem["message"].as_str().unwrap(), name)
        })
}

/// Waits until the log of a process passes [`asks_for_upgrade`].
#[track_caller]
fn await_refusal(process: &TestNode, name: &str) {
    eventually(|| {
        let log = process.log();
        if asks_for_upgrade(&log, name) {
            return Ok(());
        }
        Err(format!("the log does not ask to upgrade `{name}`: {log}"))
    });
}
