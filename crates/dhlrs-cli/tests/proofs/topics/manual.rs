//! The Python programs in the guide to brokers.

use dhlrs_broker_testkit::{Kind, Setup};
use dhlrs_process_testkit::{eventually, until};

use super::Rig;
use super::waits::wait_until_consuming;
use crate::node::{Node, STORE, at};

const GUIDE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/guides/brokers.md");
const ORDER: &str = "orders.o1.status";

/// The programs read a change with its id, and write a command that the node executes.
pub(super) fn manual(setup: Setup) {
    let Some(rig) = Rig::new(setup) else { return };
    let published = format!("{STORE}/orders.**={}/manual", rig.url);
    let consumed = format!("{STORE}/orders.**={}/manual-in", rig.url);
    let arguments = ["--publish", &published, "--consume", &consumed];
    let mut node = Node::new(&rig.program, "reader", &arguments);
    node.set(ORDER, "open");
    let (writers, readers): (Vec<_>, Vec<_>) = programs(&rig)
        .into_iter()
        .partition(|program| program.contains("manual-in"));
    assert!(!readers.is_empty(), "the guide lacks a reader");
    // The guide writes to Redis with `redis-cli`, which the tests of the manual run.
    assert!(
        !writers.is_empty() || rig.kind == Kind::Redis,
        "the guide lacks a writer"
    );
    for reader in &readers {
        // The node may not have made the topic yet.
        eventually(|| match rig.python.run(reader)? {
            printed if printed.contains(ORDER) && printed.contains("open") => Ok(()),
            printed => Err(format!("a program prints `{printed}`")),
        });
    }
    wait_until_consuming(&node);
    for writer in &writers {
        rig.python.run(writer).unwrap();
        until("the command of a program has its effect", || {
            node.ask(&["get", &at(ORDER)]).trim_end() == "paid"
        });
    }
    node.terminate();
    println!("{} programs", readers.len() + writers.len());
}

/// The programs for the broker of the rig, with its address, and with the topic `manual` in place of `shop`.
fn programs(rig: &Rig) -> Vec<String> {
    let module = match rig.kind {
        Kind::Kafka => "confluent_kafka",
        other => other.name(),
    };
    let (_, address) = rig.url.split_once("://").unwrap();
    let guide = std::fs::read_to_string(GUIDE).unwrap();
    let blocks = guide.split("```python\n").skip(1);
    blocks
        .filter_map(|block| block.split("```").next())
        .filter(|block| {
            block
                .lines()
                .next()
                .is_some_and(|first| first.ends_with(module))
        })
        .map(|block| {
            block
                .replace("localhost", address)
                .replace("shop", "manual")
        })
        .collect()
}
