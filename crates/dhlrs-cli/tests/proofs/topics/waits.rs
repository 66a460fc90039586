//! Waits for the topics of a node.

use dhlrs_process_testkit::eventually;
use serde_json::{Map, Value as Json};

use super::python::{Folded, Python};
use crate::node::{Node, at};

/// Waits until a topic has the values of `orders`.
#[track_caller]
pub(super) fn agree(python: &Python, node: &Node, url: &str, topic: &str) -> Folded {
    eventually(|| {
        let expected = values(node);
        let folded = python.fold(url, topic)?;
        if folded.values == expected {
            return Ok(folded);
        }
        let differs = |(key, value): &(&String, &Json)| folded.values.get(*key) != Some(*value);
        Err(format!(
            "the topic has {} values, the store {}; first difference {:?}; {}",
            folded.values.len(),
            expected.len(),
            expected.iter().find(differs),
            node.ask(&["status"])
        ))
    })
}

/// All scalars below `orders`, by path.
pub(super) fn values(node: &Node) -> Map<String, Json> {
    values_in(&node.ask(&["query", &at("orders.**"), "--json"]))
}

/// The scalars in the output of `query --json`, by path.
pub(super) fn values_in(rows: &str) -> Map<String, Json> {
    let scalar = |line: &str| {
        let row: Json = line.parse().unwrap();
        let value = row
            .get("value")
            .filter(|value| value.get("$branch").is_none())?;
        Some((row["path"].as_str().unwrap().to_owned(), value.clone()))
    };
    rows.lines().filter_map(scalar).collect()
}

/// Waits until neither the store nor its topic lacks anything.
#[track_caller]
pub(crate) fn wait_until_even(node: &Node) {
    wait_for_topic(node, |topic| {
        topic["state"] == "running"
            && topic["waiting"] == 0
            && topic["position"].as_str().is_some_and(|at| !at.is_empty())
    });
}

/// Waits for the topic of commands. The node makes it after it is ready, and a broker refuses commands before that.
#[track_caller]
pub(super) fn wait_until_consuming(node: &Node) {
    wait_for_topic(node, |topic| {
        topic["used_for"] == "consume" && topic["state"] == "running"
    });
}

#[track_caller]
fn wait_for_topic(node: &Node, is_right: impl Fn(&Json) -> bool) {
    eventually(|| {
        let topics = &node.status()["topics"];
        if topics.as_array().into_iter().flatten().any(&is_right) {
            return Ok(());
        }
        Err(format!("{} has the topics {topics}", node.name()))
    });
}
