//! A new replica gets the whole content from a topic that a released version has written.

use std::fs;

use dhlrs_broker_testkit::Setup;
use dhlrs_process_testkit::until;
use serde_json::Value as Json;

use super::{Rig, wait_until_even};
use crate::node::{Node, STORE, at};

const RECORDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/af13269/topic");
const TOPIC: &str = "field";

/// The topic has only the events after its checkpoint. The checkpoint has one deflated chunk and one plain chunk.
pub(super) fn released(setup: Setup) {
    let Some(rig) = Rig::new(setup) else { return };
    let read = |name: &str| fs::read_to_string(format!("{RECORDED}/{name}")).unwrap();
    let feeds: Json = read("feeds.json").parse().unwrap();
    let messages = format!("{RECORDED}/messages.jsonl");
    rig.python.publish_saved(&rig.url, TOPIC, &messages);

    let root = feeds["control"]["root"].as_str().unwrap();
    let store = format!("{STORE}=replicated,root={root},topic={}/{TOPIC}", rig.url);
    let mut newcomer = Node::new(&rig.program, "newcomer", &["--store", &store]);
    until("the newcomer has the recorded state hash", || {
        feeds["state_hash"] == newcomer.state_hash()
    });
    wait_until_even(&newcomer);
    let kept = newcomer.ask(&["export", &at("kept"), "--typed"]);
    assert_eq!(kept, read("kept.json"));
    newcomer.terminate();
}
