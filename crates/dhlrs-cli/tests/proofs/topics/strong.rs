//! A strong store consumes, publishes and forwards, while its leaders are killed.

use std::thread;

use dhlrs_broker_testkit::Setup;
use dhlrs_process_testkit::{eventually, until};
use serde_json::Value as Json;

use super::consuming::assert_executed_once;
use super::waits::{values, values_in};
use super::{Rig, kills};
use crate::members::{MEMBERS, Members};
use crate::node::{Node, STORE};

/// The commands between two kills. Each key comes twice, so that a duplicate would set one back.
const ROUND_COMMANDS: usize = 200;

pub(super) fn strong(setup: Setup) {
    let Some(rig) = Rig::new(setup) else { return };
    let (url, program, python) = (&rig.url, &rig.program, &rig.python);
    let mut target = Node::new(program, "target", &[]);
    let arguments = [
        &format!("--consume=shop/orders.**={url}/in"),
        &format!("--publish=shop/orders.**={url}/out"),
        &format!("--forward=shop/orders.**=target/main/{STORE}/orders"),
        "--connect",
        target.url(),
    ];
    let mut members = Members::found(program, &arguments);
    let urls = members.urls.clone();
    let ask = |member: usize, words: &[&str]| {
        let via = ["--via", &urls[member], "--timeout", "30s"];
        program.try_run(&[words, &via].concat(), "")
    };
    let uses_topics = |member: &usize| {
        let status = ask(*member, &["status", "--json"]).unwrap_or_default();
        let topics = &status.parse::<Json>().unwrap_or_default()["topics"];
        topics[0]["state"] == "running" && topics[1]["state"] == "running"
    };
    let leader = || {
        eventually(|| {
            (0..MEMBERS)
                .find(uses_topics)
                .ok_or("no member uses the topics")
        })
    };

    let kills = kills();
    for first in (0..kills).map(|round| round * ROUND_COMMANDS + 1) {
        let leader = leader();
        thread::scope(|scope| {
            scope.spawn(|| python.send(url, "in", first, ROUND_COMMANDS));
            until("the first command of a round is applied", || {
                let value = ask(leader, &["get", "//shop/orders.o1"]).unwrap_or_default();
                value
                    .trim()
                    .parse()
                    .is_ok_and(|number: usize| number >= first)
            });
            members.kill(leader);
        });
        members.start(leader, program);
    }
    let status = || ask(leader(), &["status"]).unwrap_or_else(|errors| errors);
    assert_executed_once(&rig, url, kills * ROUND_COMMANDS, kills, status);
    let stored = values_in(&ask(0, &["query", "//shop/orders.**", "--json"]).unwrap());
    assert_eq!(python.fold(url, "out").unwrap().values, stored);
    until("the forward has arrived", || values(&target) == stored);
    target.terminate();
}
