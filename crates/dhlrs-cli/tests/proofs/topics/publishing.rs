//! A store publishes its changes, while its node and the broker are killed.

use std::fs;

use dhlrs_broker_testkit::{Kind, Setup};

use super::waits::agree;
use super::{Rig, kills, size};
use crate::node::{Node, STORE, at};

/// After sets, removals, moves and imports, a program that folds the topic has the values of the store.
pub(super) fn publish(setup: Setup) {
    let Some(mut rig) = Rig::new(setup) else {
        return;
    };
    let (changes, rounds) = (size("DHLRS_CHANGES", 2_000, 20_000), kills());
    let publication = format!("{STORE}/orders.**={}/shop", rig.url);
    let mut node = Node::new(&rig.program, "publisher", &["--publish", &publication]);
    let each = changes / rounds;
    for round in 0..rounds {
        let write = |number| (format!("orders.o{}.n", number % 97), round * each + number);
        node.set_all((0..each.saturating_sub(4)).map(write));
        let order = |number: usize| at(&format!("orders.o{number}"));
        node.ask(&["rm", &order(round % 97)]);
        node.ask(&["mv", &order((round + 1) % 97), &order(1_000 + round)]);
        let orders = format!(r#"{{"t{round}":{{"a":{round},"b":"x"}},"last":{round}}}"#);
        fs::write(rig.program.folder().join("orders.json"), orders).unwrap();
        node.ask(&["import", &at("orders"), "orders.json"]);
        rig.crash_one(&mut node, round);
        if round == rounds / 2 {
            rig.remember();
        }
    }
    let folded = agree(&rig.python, &node, &rig.url, "shop");
    let (records, twice) = (folded.records.len(), folded.twice);
    assert!(
        twice == 0 || rig.kind == Kind::Kafka,
        "{twice} ids are in the topic twice"
    );

    rig.roll_back();
    agree(&rig.python, &node, &rig.url, "shop");
    node.terminate();
    println!("{changes} changes, {rounds} kills, {records} records, {twice} twice");
}
