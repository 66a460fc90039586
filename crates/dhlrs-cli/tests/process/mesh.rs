//! Measures the guarantees of replication: bytes on the wire, and no data loss after kills.
//!
//! The full size is `DHLRS_LINE_SETS=10000 DHLRS_KILLS=1000`.

mod client;
mod killed_writer;
mod line;
mod two_writers;

use std::sync::Arc;

use dhlrs_process_testkit::eventually;
use serde_json::Value as Json;

use crate::served::{Home, Served};

/// A process with a replica of the store `field`, optionally connected to another process.
pub(crate) fn replica(name: &str, calls: Option<&str>) -> Arc<Home> {
    let mut words = vec!["--store", "field=replicated", "--gossip-interval", "500ms"];
    words.extend(["--authors-max", "10000"]);
    if let Some(url) = calls {
        words.extend(["--connect", url]);
    }
    Home::new(name, &words)
}

pub(crate) fn feeds(node: &Served) -> Json {
    serde_json::from_str(&node.run(&["--json", "feeds", "//field"])).unwrap()
}

/// Waits until all replicas are equal, and their peers report nothing in flight.
#[track_caller]
pub(crate) fn until_equal(nodes: &[&Served]) {
    eventually(|| {
        let told: Vec<Json> = nodes.iter().map(|node| feeds(node)).collect();
        let is_equal = |state: &Json| state["state_hash"] == told[0]["state_hash"];
        if told.iter().all(is_equal) && told.iter().all(is_in_step) {
            return Ok(());
        }
        Err(format!("not equal: {told:#?}"))
    });
}

fn is_in_step(state: &Json) -> bool {
    let peers = state["peers"].as_array().unwrap();
    let is_level = |peer: &Json| peer["known"] == true && peer["ahead"] == 0 && peer["behind"] == 0;
    !peers.is_empty() && peers.iter().all(is_level)
}
