//! A store executes the commands of a topic, while its node and the broker are killed.

use std::collections::BTreeMap;

use dhlrs_broker_testkit::{Kind, Setup};
use dhlrs_process_testkit::eventually;
use serde_json::{Map, Value as Json};

use super::waits::wait_until_consuming;
use super::{Rig, kills, size};
use crate::node::{Node, STORE};

/// `send.py` makes each command with a multiple of this number invalid.
const INVALID_EVERY: usize = 50;

/// Each valid command is executed once, in order for its key. Each invalid command becomes a dead letter.
pub(super) fn consume(setup: Setup) {
    let Some(mut rig) = Rig::new(setup) else {
        return;
    };
    let rounds = kills();
    let each = size("DHLRS_COMMANDS", 400, 2_000) / rounds;
    let consumed = format!("{STORE}/orders.**={}/in", rig.url);
    let published = format!("{STORE}/orders.**={}/out", rig.url);
    let arguments = ["--consume", &consumed, "--publish", &published];
    let mut node = Node::new(&rig.program, "consumer", &arguments);
    wait_until_consuming(&node);
    for round in 0..rounds {
        rig.python.send(&rig.url, "in", round * each + 1, each);
        rig.crash_one(&mut node, round);
    }
    assert_executed_once(&rig, &rig.url, rounds * each, rounds, || {
        node.ask(&["status"])
    });
    node.terminate();
}

/// Checks the topics `out` and `in-refused` at `url`, after so many commands and kills. A failure quotes `status`.
pub(super) fn assert_executed_once(
    rig: &Rig,
    url: &str,
    sent: usize,
    kills: usize,
    status: impl Fn() -> String,
) {
    let valid = (1..=sent).filter(|number| number % INVALID_EVERY != 0);
    let expected: Map<String, Json> = valid
        .clone()
        .map(|number| (format!("orders.o{}", number % 100), number.into()))
        .collect();
    let out = eventually(|| {
        let out = rig.python.fold(url, "out")?;
        if out.values == expected {
            return Ok(out);
        }
        let is_there = |(key, value): &(&String, &Json)| out.values.get(*key) == Some(*value);
        let (there, all) = (expected.iter().filter(is_there).count(), expected.len());
        Err(format!(
            "{there} of {all} values came from the last command; {}",
            status()
        ))
    });

    // Kafka hands over many commands at once. Those to one node then make one change, and a crash may repeat a record.
    let is_kafka = rig.kind == Kind::Kafka;
    let mut last: BTreeMap<&str, i64> = BTreeMap::new();
    for (key, body) in &out.records {
        let number = body.as_i64().unwrap();
        let before = last.insert(key, number).unwrap_or(0);
        let is_in_order = number > before || (number == before && is_kafka);
        assert!(is_in_order, "{key} was set to {number} after {before}");
    }
    if !is_kafka {
        assert_eq!(out.records.len(), valid.count(), "commands with an effect");
    }

    // An invalid command may be behind the last valid one.
    let invalid = sent / INVALID_EVERY;
    let refused = eventually(|| match rig.python.fold(url, "in-refused")?.records.len() {
        refused if refused >= invalid => Ok(refused),
        refused => Err(format!(
            "{refused} of {invalid} invalid commands were put aside"
        )),
    });
    assert!(
        refused <= invalid + kills,
        "{refused} commands were put aside, {invalid} were invalid"
    );
    println!("{sent} commands, {kills} kills, {refused} put aside");
}
